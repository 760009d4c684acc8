package redaction

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"sort"
	"strconv"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/storeapi"
)

// The journal index finds the events of a document, so that an erasure need not decrypt the whole journal. The
// document's own history cannot: it has only the last events, and none of a reindex.
//
// The index is a cache, and whatever it lacks is read from the journal. A page covers a fixed range of revisions, up to
// the Seq with which it is stored. It is a sorted list of big-endian uint32 entries: the upper 24 bits of an ID's CRC-32,
// and the number of a segment that describes that ID. A collision only costs the read of a segment.
const (
	segmentEvents = 64
	pageSegments  = 1 << 8
	pageEvents    = pageSegments * segmentEvents

	segmentMask = pageSegments - 1
	entrySize   = 4

	// minSavedEvents is the growth of a page from which writing it costs less than reading those events again.
	minSavedEvents = 256
)

// IndexInterval is the number of events after which a grain should call [Redactor.UpdateIndex]. It bounds what an
// erasure has to scan.
const IndexInterval = pageEvents / 4

// indexPage is the stored form of a page, which is searched without decoding it.
type indexPage []byte

func (p indexPage) size() int          { return len(p) / entrySize }
func (p indexPage) entry(i int) uint32 { return binary.BigEndian.Uint32(p[i*entrySize:]) }

// markSegments sets the segments that may describe the ID with a hash.
func (p indexPage) markSegments(hash uint32, segments *[pageSegments]bool) {
	first := sort.Search(p.size(), func(i int) bool { return p.entry(i) >= hash })
	for i := first; i < p.size() && p.entry(i)&^segmentMask == hash; i++ {
		segments[p.entry(i)&segmentMask] = true
	}
}

// with returns a page that also has some more entries.
func (p indexPage) with(entries []uint32) (merged indexPage) {
	for i := range p.size() {
		entries = append(entries, p.entry(i))
	}
	slices.Sort(entries)

	for _, entry := range slices.Compact(entries) {
		merged = binary.BigEndian.AppendUint32(merged, entry)
	}
	return merged
}

func hashID(id string) uint32 { return crc32.ChecksumIEEE([]byte(id)) &^ segmentMask }

// pages yields the revisions of each page that overlaps the span. The last one ends with the span.
func (s span) pages(yield func(span) bool) {
	for after := s.after - s.after%pageEvents; after < s.last; after += pageEvents {
		if !yield(span{after, min(after+pageEvents, s.last)}) {
			return
		}
	}
}

// UpdateIndex indexes the committed events in (after, last].
func (r Redactor) UpdateIndex(ctx context.Context, fence storeapi.Fence, after, last int64) error {
	for revisions := range (span{after, last}).pages {
		if _, err := r.loadPage(ctx, fence, revisions); err != nil {
			return err
		}
	}
	return nil
}

// locate returns the parts of a span that may describe some documents or files, in order.
func (r Redactor) locate(ctx context.Context, fence storeapi.Fence, in span, deleted Deletions) ([]span, error) {
	hashes := make([]uint32, 0, len(deleted))
	for id := range deleted {
		hashes = append(hashes, hashID(id))
	}

	var found []span
	for revisions := range in.pages {
		page, err := r.loadPage(ctx, fence, revisions)
		if err != nil {
			return nil, err
		}

		var segments [pageSegments]bool
		for _, hash := range hashes {
			page.markSegments(hash, &segments)
		}

		for i, isMarked := range segments {
			if isMarked {
				found = appendSegment(found, revisions.after+int64(i)*segmentEvents)
			}
		}
	}
	return found, nil
}

// appendSegment joins adjacent segments, so that they are read together.
func appendSegment(spans []span, after int64) []span {
	if n := len(spans); n > 0 && spans[n-1].last == after {
		spans[n-1].last += segmentEvents
		return spans
	}
	return append(spans, span{after, after + segmentEvents})
}

// loadPage returns a page that covers at least some revisions. It extends the stored one if necessary.
func (r Redactor) loadPage(ctx context.Context, fence storeapi.Fence, revisions span) (indexPage, error) {
	name := grain.JournalIndexPrefix + strconv.FormatInt(revisions.after/pageEvents, 10)
	stored, err := r.Index.LoadSnapshot(ctx, fence.Identity.Shard(name))
	switch {
	case errors.Is(err, storeapi.ErrNotFound), errors.Is(err, storeapi.ErrCorrupt):
		stored = storeapi.Snapshot{Seq: revisions.after}
	case err != nil:
		return nil, err
	case stored.Seq >= revisions.last:
		return stored.State, nil
	}

	var entries []uint32
	err = r.scan(ctx, fence.Identity, span{stored.Seq, revisions.last}, func(e storeapi.Event) {
		if hasDescription(e) {
			segment := (e.Seq - revisions.after - 1) / segmentEvents
			entries = append(entries, hashID(event.Subject(e.Data))|uint32(segment))
		}
	})
	if err != nil {
		return nil, err
	}
	page := indexPage(stored.State).with(entries)

	isComplete := revisions.last-revisions.after == pageEvents
	if isComplete || revisions.last-stored.Seq >= minSavedEvents {
		err = r.Index.SaveSnapshot(ctx, fence, storeapi.Snapshot{Seq: revisions.last, Part: name, State: page})
	}
	return page, err
}
