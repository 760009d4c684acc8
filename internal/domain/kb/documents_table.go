package kb

import (
	"cmp"
	"hash/maphash"
	"math"
	"reflect"
	"slices"
	"sort"
	"time"

	"granary.dev/granary/internal/domain/hashtrie"
)

// maxLinearScan is the number of documents up to which a table has no index.
const maxLinearScan = 8

// The default [TableThresholds].
const (
	pageRows   = 512
	largeTable = 4096
	packAfter  = 8
)

// TableThresholds decide how documents are laid out in memory and in snapshots, and change no result. Low ones make a
// handful of documents take the paths of thousands.
type TableThresholds struct {
	// PageRows is the number of documents on a page, at least 2.
	PageRows int
	// Large is the number of documents from which they are packed, and snapshots are stored page by page.
	Large int
	// PackAfter is how many packable documents a page collects before it is rewritten.
	PackAfter int
}

// SetTableThresholds applies thresholds to all further changes. Nil selects the defaults.
func (k *KB) SetTableThresholds(t *TableThresholds) { k.Documents.table.custom = t }

func (t *table) thresholds() TableThresholds {
	if t.custom != nil {
		return *t.custom
	}
	return TableThresholds{PageRows: pageRows, Large: largeTable, PackAfter: packAfter}
}

// table stores documents in order of creation. It is copy-on-write, page by page, so a [View] costs nothing.
type table struct {
	pages []*page        // none is empty
	keys  *hashtrie.Trie // lookup keys → CreatedSeq; nil while there are few documents
	size  int
	epoch int64 // pages of earlier epochs belong to views
	owned bool  // no view has the list of pages

	custom *TableThresholds // nil: the defaults
}

// page holds consecutive documents.
type page struct {
	rows    []row
	open    []*Document // the documents that are not packed, in any order
	groups  []group     // of the packed documents
	records string

	earliest expiryBasis // of all its documents
	shown    int64       // no later revision has created one of its documents, or changed what searches see of it

	epoch   int64
	changed int64 // no later revision has changed the page, except by a [generationSwitch]
	saved   int64 // revision of the first snapshot with this content, or 0; views do not read it
}

// row locates a document. If it is packed, its record is at records[at:][:size]. Otherwise it is open[at].
type row struct {
	seq   int64
	at    uint32
	size  uint16 // 0: not packed
	group uint16
}

// group is the packed documents of a page that have one shape and one access rule.
type group struct {
	shape *Document
	rule  *AccessRule
	bound *AccessRule // as in [Document]
	Totals
}

// Totals sums up some documents.
type Totals struct {
	Documents   int
	SourceBytes int64
	Chunks      int64     // that searches see
	Updated     time.Time // the last change, perhaps of a document that has left since
}

func (t *Totals) add(d *Document, by int) {
	t.Documents += by
	t.SourceBytes += int64(by) * d.Source.Size
	t.Chunks += int64(by) * d.liveChunks()
	if d.Updated.After(t.Updated) {
		t.Updated = d.Updated
	}
}

// borrow returns a view that is valid until the next change.
func (t *table) borrow() View { return View{pages: t.pages, keys: t.keys, last: math.MaxInt64} }

func (t *table) share() View {
	t.epoch, t.owned = t.epoch+1, false
	return t.borrow()
}

// own makes the list of pages safe to change.
func (t *table) own() {
	if !t.owned {
		t.pages, t.owned = slices.Clone(t.pages), true
	}
}

// put replaces old with now at a revision. old is nil for the newest document, and now for one that is removed.
func (t *table) put(old, now *Document, revision int64) {
	t.own()
	seq, limits := cmp.Or(old, now).CreatedSeq, t.thresholds()
	at := min(pageAt(t.pages, seq), len(t.pages)-1)
	if old == nil && (at < 0 || len(t.pages[at].rows) >= limits.PageRows) {
		at, t.pages = at+1, append(t.pages, &page{epoch: t.epoch})
	}
	p := t.ownPage(at)
	p.changed, t.size = revision, t.size-len(p.rows)
	p.put(p.rowAt(seq), old, now)
	if now != nil {
		p.shown = max(p.shown, now.Shown, seq)
	} else if len(p.rows)%(limits.PageRows/2) == 1 && p.records != "" {
		p.pack() // frees the records of deleted documents
	}
	t.size += len(p.rows)
	if len(p.rows) == 0 {
		t.pages = slices.Delete(t.pages, at, at+1)
	} else if p.updateEarliest(old, now); t.size >= limits.Large && now.isPackable() && p.needsPacking(limits) {
		p.pack()
	}
	t.moveKeys(old, now, seq)

	if old == nil && t.size == limits.Large {
		t.packAll(limits)
	}
}

// ownPage returns a page that is safe to change. The caller has called [table.own].
func (t *table) ownPage(at int) *page {
	if t.pages[at].epoch != t.epoch {
		t.pages[at] = t.pages[at].clone()
		t.pages[at].epoch = t.epoch
	}
	return t.pages[at]
}

// packAll packs the pages that were filled while the table was small. They may never change again, and decoding
// their documents would be most of each activation.
func (t *table) packAll(limits TableThresholds) {
	for at, p := range t.pages {
		if p.needsPacking(limits) {
			t.ownPage(at).pack()
		}
	}
}

// clone returns an unsaved page with the same documents, which is safe to change.
func (p *page) clone() *page {
	return &page{
		rows:     slices.Clone(p.rows),
		open:     slices.Clone(p.open),
		groups:   slices.Clone(p.groups),
		records:  p.records,
		earliest: p.earliest,
		shown:    p.shown,
	}
}

// pageAt returns the index of the page with the first document created at or after seq.
func pageAt(pages []*page, seq int64) int {
	return sort.Search(len(pages), func(i int) bool { return pages[i].lastSeq() >= seq })
}

func (p *page) lastSeq() int64 { return p.rows[len(p.rows)-1].seq }

// rowAt returns the index of the first document created at or after seq.
func (p *page) rowAt(seq int64) int {
	return sort.Search(len(p.rows), func(i int) bool { return p.rows[i].seq >= seq })
}

func (p *page) put(i int, old, now *Document) {
	switch {
	case old == nil:
		p.rows = append(p.rows, row{})
	case p.rows[i].size > 0:
		p.groups[p.rows[i].group].add(old, -1)
	case now != nil:
		p.open[p.rows[i].at] = now
		return
	default: // the last open document takes the free place
		last := len(p.open) - 1
		p.open[p.rows[i].at], p.rows[p.rowAt(p.open[last].CreatedSeq)].at = p.open[last], p.rows[i].at
		p.open = slices.Delete(p.open, last, last+1)
	}
	if now == nil {
		p.rows = slices.Delete(p.rows, i, i+1)
		return
	}
	p.rows[i], p.open = row{seq: now.CreatedSeq, at: uint32(len(p.open))}, append(p.open, now)
}

// needsPacking waits until most open documents are packable, since a batch completes them one after another.
func (p *page) needsPacking(limits TableThresholds) bool {
	packable, pending := 0, 0
	for _, d := range p.open {
		if d.isPackable() {
			packable++
		} else if d.State.Pending() {
			pending++
		}
	}
	return packable >= max(limits.PackAfter, pending)
}

// pack rewrites the page with all its packable documents packed, and without unused records and groups.
func (p *page) pack() {
	was, records, moved := *p, make([]byte, 0, len(p.records)+256*len(p.open)), make([]uint16, len(p.groups))
	p.open, p.groups = nil, nil
	for i, g := range was.groups {
		if g.Documents > 0 {
			moved[i], p.groups = uint16(len(p.groups)), append(p.groups, g)
		}
	}
	var s scratch
	for i, r := range p.rows {
		at := len(records)
		if r.size > 0 {
			records = append(records, was.record(r)...)
			p.rows[i].at, p.rows[i].group = uint32(at), moved[r.group]
			continue
		}
		d := was.open[r.at]
		if d.isPackable() {
			records = d.appendRecord(records)
		}
		if size := len(records) - at; size > 0 && size <= math.MaxUint16 {
			p.rows[i] = row{seq: r.seq, at: uint32(at), size: uint16(size), group: p.joinGroup(d, &s)}
		} else {
			records, p.rows[i].at, p.open = records[:at], uint32(len(p.open)), append(p.open, d)
		}
	}
	p.records = string(records)
}

// joinGroup counts a document in its group, and returns the group's index.
func (p *page) joinGroup(d *Document, s *scratch) uint16 {
	var same, other *Document // the last shapes that were compared
	shape := d.shape(s)
	for i := range p.groups {
		g := &p.groups[i]
		if same == nil && g.shape != other {
			other = g.shape
			if other.Batch == shape.Batch && other.Content.Language == shape.Content.Language &&
				reflect.DeepEqual(other, shape) {
				same = other
			}
		}
		if g.shape == same && g.rule == d.access && g.bound == d.bound {
			g.add(d, 1)
			return uint16(i)
		}
	}
	g := group{shape: same, rule: d.access, bound: d.bound}
	g.add(d, 1)
	if same == nil {
		g.shape = d.shape(nil)
	}
	p.groups = append(p.groups, g)
	return uint16(len(p.groups) - 1)
}

func (p *page) record(r row) string { return p.records[r.at:][:r.size] }

// document returns the document of a row. See [scratch.decode] for into.
func (p *page) document(r row, into *scratch) *Document {
	if r.size == 0 {
		return p.open[r.at]
	}
	g := &p.groups[r.group]
	d := into.decode(g.shape, p.record(r))
	d.Rule, d.access, d.bound = g.rule.id(), g.rule, g.bound
	return d
}

// sample returns [Group.Sample], which may be stored in *into.
func (g *group) sample(into **Document) *Document {
	if g.rule == nil && g.bound == nil {
		return g.shape
	}
	if *into == nil {
		*into = new(Document)
	}
	d := *into
	*d = *g.shape
	d.Rule, d.access, d.bound = g.rule.id(), g.rule, g.bound
	return d
}

// The kinds of keys by which documents are looked up.
const (
	keyID = iota
	keyHash
	keyOrigin
	keyKinds
)

var keySeeds = [keyKinds]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed(), maphash.MakeSeed()}

func hashKey(kind int, key string) uint64 { return maphash.String(keySeeds[kind], key) }

// lookupKeys returns the keys by kind. A document that is being deleted has only its id. It accepts nil.
func (d *Document) lookupKeys() [keyKinds]string {
	switch {
	case d == nil:
		return [keyKinds]string{}
	case d.State == StateDeleting:
		return [keyKinds]string{d.ID}
	}
	return [keyKinds]string{d.ID, d.Source.SHA256, d.Origin}
}

func (p *page) lookupKeys(r row) [keyKinds]string {
	if r.size == 0 {
		return p.open[r.at].lookupKeys()
	}
	c := recordCoder{in: p.record(r)}
	return [keyKinds]string{c.readText(""), c.readText(""), c.readText("")}
}

// lookupKey is lookupKeys for one kind. The id costs no allocation.
func (p *page) lookupKey(r row, kind int) string {
	if r.size > 0 && kind == keyID {
		return (&recordCoder{in: p.record(r)}).readText("")
	}
	return p.lookupKeys(r)[kind]
}

// moveKeys updates the index after old changed to now.
func (t *table) moveKeys(old, now *Document, seq int64) {
	if t.keys == nil {
		t.indexKeys()
		return
	}
	was := old.lookupKeys()
	for kind, key := range now.lookupKeys() {
		if key != was[kind] && was[kind] != "" {
			t.keys = new(t.keys.Remove(hashtrie.NewEntry(hashKey(kind, was[kind]), seq)))
		}
		if key != was[kind] && key != "" {
			t.keys = new(t.keys.Add(hashtrie.NewEntry(hashKey(kind, key), seq)))
		}
	}
}

// indexKeys builds the index, if the table needs one.
func (t *table) indexKeys() {
	if t.size <= maxLinearScan {
		return
	}
	entries := make([]hashtrie.Entry, 0, 2*t.size)
	for p, r := range t.borrow().rows {
		for kind, key := range p.lookupKeys(r) {
			if key != "" {
				entries = append(entries, hashtrie.NewEntry(hashKey(kind, key), r.seq))
			}
		}
	}
	t.keys = new(hashtrie.Build(entries))
}
