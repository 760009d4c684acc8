package search

import (
	"fmt"
	"slices"
)

// A Shard is the stored form of a part of a large index: a segment, which needs no analysis or inversion to be
// searched. It has one of two forms.
//
// Since format 9, it is a root and files of blocks, which are read in place ([Shard.WriteBlocks]).
//
// Before that, and during the rollback window of an upgrade, it is a head and pages, which a load copies into memory.
// The head has the documents with their descriptions, the terms and the posting lists. Each page has the vectors of some
// consecutive documents. That form has no vector codes, so a search compares all vectors until a merge has built them.
//
// A Shard is not safe for concurrent use.
type Shard struct {
	ShardLabel

	part     segView
	models   []string // by document, see [ShardDocument]
	pageEnds []uint32 // page i has the documents before pageEnds[i], from the end of the previous page on
}

// ShardLabel is what the owner of an index stores with a shard, to decide later whether the shard is current.
type ShardLabel struct {
	Owner      string // names the index that the shard belongs to
	Generation string // names the rules by which the owner chose and described the documents
	Revision   int64  // at which it did so
}

// ShardDocument identifies the content of a document in a shard.
type ShardDocument struct {
	ID      string
	Attempt string
	Model   string // of its vectors; "": it has none
}

// CutShard copies some documents into a shard, whose pages have about pageBytes of vectors each. It omits the
// documents that v lacks or has in another attempt. Errors wrap [ErrVersion] or [ErrUnreadable].
func (v *View) CutShard(docs []ShardDocument, pageBytes int) (*Shard, error) {
	if v.HasLegacyTerms() {
		return nil, fmt.Errorf("%w: the index has the terms of an earlier analyzer", ErrVersion)
	}

	s := shardOf(v.only(docs), docs)
	if err := v.Err(); err != nil {
		return nil, err
	}

	s.paginate(pageBytes)
	return s, nil
}

// only returns the segments that have some of the documents, with all their other documents marked as dead.
func (v *View) only(docs []ShardDocument) (parts []segView) {
	kept := make([]bitmap, len(v.segs))
	last := 0 // consecutive documents are mostly in one segment
	for _, d := range docs {
		for i := range v.segs {
			at := (last + i) % len(v.segs)
			s := &v.segs[at]
			doc, found := s.seg.find(d.ID)
			if !found || s.deadDocs.has(doc) || s.seg.docs[doc].attempt != d.Attempt {
				continue
			}

			if kept[at] == nil {
				kept[at] = newBitmap(len(s.seg.docs))
			}
			kept[at].set(doc)
			last = at
			break
		}
	}

	for at, keep := range kept {
		if keep == nil {
			continue
		}
		part := segView{seg: v.segs[at].seg}
		for doc := range uint32(len(part.seg.docs)) {
			if !keep.has(doc) {
				part.markDead(doc)
			}
		}
		parts = append(parts, part)
	}
	return parts
}

// markDead marks a live document as dead. No view may share the bitmaps of v.
func (v *segView) markDead(doc uint32) {
	if v.deadDocs == nil {
		v.deadDocs = newBitmap(len(v.seg.docs))
		v.deadChunks = newBitmap(v.seg.Chunks())
	}

	from, to := v.seg.docStart[doc], v.seg.docStart[doc+1]
	v.deadDocs.set(doc)
	v.deadChunks.setRange(from, to)
	v.dead += int(to - from)
	v.deadCount++
}

// shardOf merges the live documents of parts into a shard without pages. docs has their models.
func shardOf(parts []segView, docs []ShardDocument) *Shard {
	m := newMerger(parts, new(reservation))
	s := m.shardWithoutVectors(docs)

	m.omitCodes = true
	m.mergeVectors(neverStop)
	return s
}

func (m *merger) shardWithoutVectors(docs []ShardDocument) *Shard {
	m.mergeDocuments()
	m.mergeTerms(neverStop)

	// The name index is built from the descriptions. That of a source may already have the words of a later rename.
	seg := m.out
	seg.descs = newDescriptions(m.descs)
	seg.names = newNameIndex(seg.nameKeys())
	seg.orderByID()
	seg.countLanguages()

	s := &Shard{part: segView{seg: seg}, models: make([]string, len(seg.docs))}
	for _, d := range docs {
		if doc, found := seg.find(d.ID); found {
			s.models[doc] = d.Model
		}
	}
	return s
}

// paginate ends a page with the document that brings it to pageBytes. A shard without vectors has no page.
func (s *Shard) paginate(pageBytes int) {
	seg := s.part.seg
	bytes := 0
	for doc := range uint32(len(seg.docs)) {
		for i := range seg.vectors {
			from, to := seg.rowsOf(&seg.vectors[i], doc, doc+1)
			bytes += (to - from) * seg.vectors[i].stride()
		}

		isLast := int(doc) == len(seg.docs)-1
		if bytes > 0 && (bytes >= pageBytes || isLast) {
			s.pageEnds = append(s.pageEnds, doc+1)
			bytes = 0
		}
	}
}

// rowsOf returns the rows that the documents [first, end) have in a set.
func (s *Segment) rowsOf(set *vectorSet, first, end uint32) (from, to int) {
	from, _ = set.row(s.docStart[first])
	to, _ = set.row(s.docStart[end])
	return from, to
}

// Pages returns the number of pages.
func (s *Shard) Pages() int { return len(s.pageEnds) }

// Documents yields the documents with their numbers, including those that were dropped.
func (s *Shard) Documents(yield func(int, ShardDocument) bool) {
	docs := s.part.seg.docs
	for i := range docs {
		if !yield(i, ShardDocument{ID: docs[i].id, Attempt: docs[i].attempt, Model: s.models[i]}) {
			return
		}
	}
}

// Drop keeps an outdated document out of the index that the shard is added to.
func (s *Shard) Drop(doc int) {
	if !s.part.deadDocs.has(uint32(doc)) {
		s.part.markDead(uint32(doc))
	}
}

// Describe updates the description of a document.
func (s *Shard) Describe(doc int, now Description) {
	if seg := s.part.seg; !seg.descs[doc].Load().equals(now) {
		seg.setDescription(uint32(doc), newDescription(now))
	}
}

// PagesOf returns the pages that have vectors of some documents, in order, and whether the shard has any of them.
func (s *Shard) PagesOf(ids []string) (pages []int, found bool) {
	for _, id := range ids {
		doc, ok := s.part.seg.find(id)
		if !ok {
			continue
		}

		found = true
		if page, _ := slices.BinarySearch(s.pageEnds, doc+1); page < len(s.pageEnds) {
			pages = append(pages, page)
		}
	}
	slices.Sort(pages)
	return slices.Compact(pages), found
}

// HasOnly reports whether the shard has no documents besides these.
func (s *Shard) HasOnly(ids []string) bool {
	listed := make(map[uint32]bool, len(ids))
	for _, id := range ids {
		if doc, found := s.part.seg.find(id); found {
			listed[doc] = true
		}
	}
	return len(listed) == len(s.part.seg.docs)
}

// Without returns a shard that has nothing of some documents, and drops them from s. Only its head and the pages
// that [Shard.PagesOf] names differ from those of s. Those pages must have been read; the others need not.
func (s *Shard) Without(ids []string) *Shard {
	s.DropAll(ids)

	ends := slices.Clone(s.pageEnds)
	for doc := range s.Documents {
		if !s.part.deadDocs.has(uint32(doc)) {
			continue
		}
		for page, end := range s.pageEnds {
			if uint32(doc) < end {
				ends[page]--
			}
		}
	}

	next := shardOf([]segView{s.part}, s.remaining())
	next.ShardLabel = s.ShardLabel
	next.pageEnds = ends
	return next
}

// PostingBytes returns the size of the view's posting lists, which are most of a shard's head.
func (v *View) PostingBytes() (n int64) {
	for i := range v.segs {
		n += int64(v.segs[i].seg.terms.postingBytes())
	}
	return n
}

// ChunksOfDocumentsOver counts the chunks of the live documents that have more than limit.
func (v *View) ChunksOfDocumentsOver(limit int) (n int) {
	for i := range v.segs {
		s := &v.segs[i]
		for doc := range uint32(len(s.seg.docs)) {
			if chunks := s.seg.chunksOf(doc); chunks > limit && !s.deadDocs.has(doc) {
				n += chunks
			}
		}
	}
	return n
}
