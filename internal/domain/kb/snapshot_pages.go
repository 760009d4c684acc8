package kb

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A paged snapshot is pagedMark and the JSON of the image, which names a part for each page of documents. A page keeps
// its name until it changes, so a snapshot writes only the pages that changed. It requires [FormatFourth].
//
// A part has three sections, the first two after their length: a packed image with the open documents and the
// shapes, the groups and rows (see [page.layout]), and the records.
const pagedMark = "\x00kb2"

var errPage = errors.New("its rows, groups and records do not fit together")

// Part is a piece of a snapshot that is stored by itself. Its name identifies its content.
type Part struct {
	Name   string
	Encode func() ([]byte, error)
}

// PartRevision returns the revision of the first snapshot that had a part.
func PartRevision(name string) int64 {
	revision, _, _ := strings.Cut(name, "-")
	n, _ := strconv.ParseInt(revision, 10, 64)
	return n
}

// IsPaged reports whether snapshots should be made by [KB.FreezePaged]. Once true, it stays so, because only a paged
// snapshot deletes obsolete parts.
func (k *KB) IsPaged() bool {
	return k.paged || k.Documents.Len() >= k.Documents.table.thresholds().Large
}

// FreezePaged is Freeze in the paged form. All events must be committed before it is saved. swept is for
// [KB.WasSwept].
func (k *KB) FreezePaged(swept bool) (encode func() ([]byte, error), parts []Part) {
	im := k.image()
	k.paged, im.Swept, parts = true, swept, []Part{}
	for _, p := range k.Documents.View().pages {
		p.saved = cmp.Or(p.saved, k.revision)
		name := fmt.Sprintf("%d-%d-%d", p.saved, p.rows[0].seq, p.lastSeq())
		im.Pages, parts = append(im.Pages, name), append(parts, Part{name, p.encode})
	}
	return func() ([]byte, error) {
		head, err := im.encode()
		return append([]byte(pagedMark), head...), err
	}, parts
}

// WasSwept reports whether the store was known to hold no garbage when a snapshot was made, and no event has followed.
func (k *KB) WasSwept() bool { return k.sweptAt > 0 && k.sweptAt == k.revision }

func (p *page) encode() ([]byte, error) {
	p = p.compacted()
	docs := slices.Clone(p.open)
	for _, g := range p.groups {
		if !slices.Contains(docs[len(p.open):], g.shape) {
			docs = append(docs, g.shape)
		}
	}
	head, err := image{Documents: docs}.pack()
	c := recordCoder{writing: true}
	p.layout(&c, docs, nil)
	return append(appendRecord(appendRecord(nil, head), c.out), p.records...), err
}

// compacted returns the page without the records and shapes that documents left behind when they changed. Those may
// describe a document that is being erased.
func (p *page) compacted() *page {
	used := 0
	for _, r := range p.rows {
		used += int(r.size)
	}
	if used == len(p.records) {
		return p
	}

	c := p.clone()
	c.changed = p.changed
	c.pack()
	return c
}

// layout writes or reads the groups, the rows and their summary. docs are the open documents and the shapes. Only reading needs ac.
func (p *page) layout(c *recordCoder, docs []*Document, ac *Access) {
	codeNumber(c, &p.changed, 0)
	open, groups, rows := c.count(len(p.open)), c.count(len(p.groups)), c.count(len(p.rows))
	if !c.writing {
		p.open, p.groups, p.rows = slices.Clone(docs[:min(open, len(docs))]), make([]group, groups), make([]row, rows)
	}
	for i := range p.groups {
		g := &p.groups[i]
		shape, rule := uint64(c.varint(int64(slices.Index(docs, g.shape)))), g.rule.id()
		c.text(&rule, "")
		codeNumber(c, &g.Documents, 0)
		codeNumber(c, &g.SourceBytes, 0)
		codeNumber(c, &g.Chunks, 0)
		c.time(&g.Updated, time.Time{})
		if !c.writing && shape < uint64(len(docs)) {
			if g.shape = docs[shape]; rule != "" && g.Documents > 0 {
				g.rule = ac.ensureState().use(&AccessRule{ID: rule}).rule
			}
		}
	}
	var last row
	for i, r := range p.rows {
		last = row{
			seq:   last.seq + c.varint(r.seq-last.seq),
			at:    uint32(c.varint(int64(r.at))),
			size:  uint16(c.varint(int64(r.size))),
			group: uint16(c.varint(int64(r.group))),
		}
		if !c.writing {
			p.rows[i] = last
		}
	}
	codeNumber(c, &p.shown, p.changed)
	c.time(&p.earliest.created, time.Time{})
	c.time(&p.earliest.versionAt, p.earliest.created)
	c.time(&p.earliest.expireAt, time.Time{})
}

// isValid reports whether a page that was read can be used without a panic, and follows a CreatedSeq.
func (p *page) isValid(after int64) bool {
	for _, r := range p.rows {
		if r.seq <= after || r.size == 0 && (int(r.at) >= len(p.open) || p.open[r.at].CreatedSeq != r.seq) ||
			r.size > 0 && (int(r.group) >= len(p.groups) || int(r.at)+int(r.size) > len(p.records)) {
			return false
		}
		after = r.seq
	}
	return len(p.rows) > 0 && !slices.ContainsFunc(p.groups, func(g group) bool { return !g.shape.isPackable() }) &&
		!slices.ContainsFunc(p.open, func(d *Document) bool { return d.State > StateDeleting })
}

// restorePages fills the empty table from the parts of a snapshot.
func (k *KB) restorePages(names []string, read func(name string) ([]byte, error)) error {
	t := &k.Documents.table
	for _, name := range names {
		data, err := read(name)
		if err == nil {
			err = k.restorePage(data, PartRevision(name))
		}
		if err != nil {
			return fmt.Errorf("kb: part %s of the snapshot: %w", name, err)
		}
	}
	t.share() // a change must copy the page, which resets saved
	t.indexKeys()
	for d := range k.Documents.Where(func(d *Document) bool { return !d.IsIndexed() }) {
		k.Documents.countUnindexed(d, 1)
	}
	return nil
}

func (k *KB) restorePage(data []byte, saved int64) error {
	head, data := cutRecord(data)
	layout, records := cutRecord(data)
	var im image
	if err := im.decode(head); err != nil || slices.Contains(im.Documents, nil) {
		return cmp.Or(err, errPage)
	}
	t, p, after := &k.Documents.table, &page{records: string(records), saved: saved}, int64(0)
	if len(t.pages) > 0 {
		after = t.pages[len(t.pages)-1].lastSeq()
	}
	p.layout(&recordCoder{in: string(layout)}, im.Documents, &k.Access)
	if !p.isValid(after) {
		return errPage
	}
	k.Access.link(p.open)
	if p.earliest.valid = !p.earliest.created.IsZero(); !p.earliest.valid {
		p.scanEarliest(expiryBasis{})
	}
	for g := range viewOfPages(p).Groups {
		k.Documents.count(g, p.rows[0].seq)
		k.Access.count(g.Sample, g.Documents)
		k.Versions.account(nil, g.Sample)
	}
	t.pages, t.size = append(t.pages, p), t.size+len(p.rows)
	return nil
}
