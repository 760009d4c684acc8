package kb

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"granary.dev/granary/internal/domain/hashtrie"
)

// View is the documents of a knowledge base at one revision. It is immutable, so any goroutine may read it.
//
// A large knowledge base decodes a document each time that it is read. So two pointers to one document may differ,
// and visiting all documents takes seconds: on the mailbox, use [View.Where] or [View.Groups].
type View struct {
	pages       []*page
	keys        *hashtrie.Trie
	first, last int64 // bounds of CreatedSeq
}

// ViewOf returns a view of documents with distinct ids and CreatedSeq.
func ViewOf(docs iter.Seq[*Document]) View {
	var t table
	for _, d := range slices.SortedFunc(docs, func(a, b *Document) int {
		return cmp.Compare(a.CreatedSeq, b.CreatedSeq)
	}) {
		t.put(nil, d, math.MaxInt64)
	}
	return t.borrow()
}

func viewOfPages(pages ...*page) View { return View{pages: pages, last: math.MaxInt64} }

// Between returns the documents whose CreatedSeq is from first to last.
func (v View) Between(first, last int64) View {
	v.first, v.last = max(v.first, first), min(v.last, last)
	v.pages = v.pages[pageAt(v.pages, v.first):]
	v.pages = v.pages[:min(len(v.pages), pageAt(v.pages, v.last)+1)]
	return v
}

// ChangedAfter returns a view that has at least the documents which changed after a revision.
func (v View) ChangedAfter(revision int64) View {
	v.pages = slices.DeleteFunc(slices.Clone(v.pages), func(p *page) bool { return p.changed <= revision })
	return v
}

// ShownAfter returns a view that has at least the documents whose [Document.Shown] is after a revision.
func (v View) ShownAfter(revision int64) View {
	v.pages = slices.DeleteFunc(slices.Clone(v.pages), func(p *page) bool { return p.shown <= revision })
	return v
}

// rowsIn returns the rows of a page that are within the view's bounds.
func (v View) rowsIn(p *page) []row {
	from, to := 0, len(p.rows)
	if p.rows[0].seq < v.first {
		from = p.rowAt(v.first)
	}
	if p.lastSeq() > v.last {
		to = p.rowAt(v.last + 1)
	}
	return p.rows[from:max(from, to)]
}

func (v View) rows(yield func(*page, row) bool) {
	for _, p := range v.pages {
		for _, r := range v.rowsIn(p) {
			if !yield(p, r) {
				return
			}
		}
	}
}

// Len counts the documents, including those that are being deleted.
func (v View) Len() (n int) {
	for _, p := range v.pages {
		n += len(v.rowsIn(p))
	}
	return n
}

// All visits the documents in order of creation.
func (v View) All(yield func(*Document) bool) {
	v.rows(func(p *page, r row) bool { return yield(p.document(r, nil)) })
}

// Scan is like [View.All] and several times faster. Of a document, only the strings stay valid after yield returns.
func (v View) Scan(yield func(*Document) bool) {
	s := new(scratch)
	v.rows(func(p *page, r row) bool { return yield(p.document(r, s)) })
}

// ScanBackward is [View.Scan] with the newest document first.
func (v View) ScanBackward(yield func(*Document) bool) {
	s := new(scratch)
	for _, p := range slices.Backward(v.pages) {
		for _, r := range slices.Backward(v.rowsIn(p)) {
			if !yield(p.document(r, s)) {
				return
			}
		}
	}
}

// Except visits the documents whose CreatedSeq is not in a sorted list.
func (v View) Except(created []int64) iter.Seq[*Document] {
	return func(yield func(*Document) bool) {
		rest := created
		v.rows(func(p *page, r row) bool {
			for len(rest) > 0 && rest[0] < r.seq {
				rest = rest[1:]
			}
			return len(rest) > 0 && rest[0] == r.seq || yield(p.document(r, nil))
		})
	}
}

// RemovedSince visits the documents of an earlier view that v no longer has.
func (v View) RemovedSince(earlier View) iter.Seq[*Document] {
	created := make([]int64, 0, v.Len())
	for _, r := range v.rows {
		created = append(created, r.seq)
	}
	return earlier.Except(created)
}

// Group is some documents that are alike.
type Group struct {
	// Sample has what they share: state, error, access rule, connector, batch, archive, media types, languages, and the
	// models of each generation. It also shows whether they have searchable chunks, a tenant file, an expiry of their own,
	// previous versions or guards, and [Document.IsIndexed]. Do not keep it, or read its other fields.
	Sample *Document
	Totals
}

// Stored is the sum of [Document.Stored].
func (g Group) Stored() int64 {
	return Source{Size: g.SourceBytes, File: g.Sample.Source.File}.Stored() + g.Sample.formerBytes()
}

func groupOf(d *Document) Group {
	g := Group{Sample: d}
	g.add(d, 1)
	return g
}

func (g Group) negated() Group {
	g.Documents, g.SourceBytes, g.Chunks = -g.Documents, -g.SourceBytes, -g.Chunks
	return g
}

// Groups visits all documents by group, in any order, without decoding them. It is not for the result of Between.
func (v View) Groups(yield func(Group) bool) {
	var sample *Document
	for _, p := range v.pages {
		for i := range p.groups {
			if g := &p.groups[i]; g.Documents > 0 && !yield(Group{g.sample(&sample), g.Totals}) {
				return
			}
		}
		for _, d := range p.open {
			if !yield(groupOf(d)) {
				return
			}
		}
	}
}

// Count counts the documents whose [Group.Sample] matches.
func (v View) Count(match func(sample *Document) bool) (n int) {
	for g := range v.Groups {
		if match(g.Sample) {
			n += g.Documents
		}
	}
	return n
}

// Where visits the documents whose [Group.Sample] matches, in order of creation. It decodes no others.
func (v View) Where(match func(sample *Document) bool) iter.Seq[*Document] {
	return func(yield func(*Document) bool) {
		var sample *Document
		var matches []bool
		for _, p := range v.pages {
			matches = matches[:0]
			for i := range p.groups {
				matches = append(matches, p.groups[i].Documents > 0 && match(p.groups[i].sample(&sample)))
			}
			if !slices.Contains(matches, true) && !slices.ContainsFunc(p.open, match) {
				continue
			}
			for _, r := range v.rowsIn(p) {
				if (r.size > 0 && matches[r.group] || r.size == 0 && match(p.open[r.at])) &&
					!yield(p.document(r, nil)) {
					return
				}
			}
		}
	}
}

// withKey visits the rows that have a lookup key, oldest first.
func (v View) withKey(kind int, key string, yield func(*page, row) bool) {
	if key == "" {
		return
	}
	verify := func(p *page, r row) bool { return p.lookupKey(r, kind) != key || yield(p, r) }
	if v.keys == nil {
		v.rows(verify)
		return
	}
	var buffer [4]int64
	for _, seq := range v.keys.Find(hashKey(kind, key), buffer[:]) {
		if at := pageAt(v.pages, seq); at < len(v.pages) && v.first <= seq && seq <= v.last {
			if p := v.pages[at]; p.rows[0].seq <= seq && !verify(p, p.rows[p.rowAt(seq)]) {
				return
			}
		}
	}
}

// find returns the oldest document with a lookup key, or nil.
func (v View) find(kind int, key string) (d *Document) {
	v.withKey(kind, key, func(p *page, r row) bool {
		d = p.document(r, nil)
		return false
	})
	return d
}

// Get returns a document, or nil.
func (v View) Get(id string) *Document { return v.find(keyID, id) }

// At returns the document with a CreatedSeq, or nil.
func (v View) At(created int64) *Document {
	for d := range v.Between(created, created).All {
		return d
	}
	return nil
}

// Cursor looks up many documents without allocating, fastest in order of creation. Its results are those of [View.Scan].
type Cursor struct {
	view    View
	page    *page
	next    []row // the rest of page
	located row   // of page
	scratch scratch
	sample  *Document
}

// Cursor returns a cursor for one goroutine.
func (v View) Cursor() *Cursor { return &Cursor{view: v} }

func (c *Cursor) seek(id string) (found row, ok bool) {
	if len(c.next) == 0 || c.page.lookupKey(c.next[0], keyID) != id {
		c.next = nil
		c.view.withKey(keyID, id, func(p *page, r row) bool {
			c.page, c.next = p, View{first: r.seq, last: c.view.last}.rowsIn(p)
			return false
		})
	}
	if len(c.next) == 0 {
		return found, false
	}
	found, c.next = c.next[0], c.next[1:]
	return found, true
}

// Get returns a document, or nil.
func (c *Cursor) Get(id string) *Document {
	if r, ok := c.seek(id); ok {
		return c.page.document(r, &c.scratch)
	}
	return nil
}

// Locate finds a document without decoding it. It returns its CreatedSeq, and a revision after which only a switch of
// generations can have changed it.
func (c *Cursor) Locate(id string) (created, changed int64, found bool) {
	if c.located, found = c.seek(id); !found {
		return 0, 0, false
	}
	return c.located.seq, c.page.changed, true
}

// Current returns the document that [Cursor.Locate] has just found.
func (c *Cursor) Current() *Document { return c.page.document(c.located, &c.scratch) }

// Sample returns the [Group.Sample] of a document, or nil.
func (c *Cursor) Sample(id string) *Document {
	switch r, ok := c.seek(id); {
	case !ok:
		return nil
	case r.size == 0:
		return c.page.open[r.at]
	default:
		return c.page.groups[r.group].sample(&c.sample)
	}
}

// mayDifferFrom is [View.ShownAfter], with the documents whose newest version may not be the searchable one.
func (v View) mayDifferFrom(revision int64) View {
	v.pages = slices.DeleteFunc(slices.Clone(v.pages), func(p *page) bool {
		return p.shown <= revision && viewOfPages(p).Count(func(d *Document) bool { return d.State != StateReady }) == 0
	})
	return v
}
