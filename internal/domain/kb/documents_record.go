package kb

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
	"time"
)

// A packed document is split in two. Its shape has the fields that many documents share, such as the state, the
// model and the connector. Its record has the others, in about 200 bytes without a pointer.

// individual lists the fields of a record. The order is a stored format, see pagedMark. It starts with the lookup
// keys. A field that is not listed is part of the shape.
func (d *Document) individual(c *recordCoder) {
	c.text(&d.ID, "")
	c.digest(&d.Source.SHA256)
	c.text(&d.Origin, "")
	c.text(&d.Name, d.ID)
	c.metadata(d)
	c.text(&d.Source.Blob, "")
	c.text(&d.Source.File, "")
	c.text(&d.Source.URL, d.Origin)
	c.text(&d.Source.ETag, "")
	c.text(&d.Source.LastModified, "")
	c.text(&d.Attempt, "")
	codeNumber(c, &d.Source.Size, 0)
	codeNumber(c, &d.Version, 0)
	codeNumber(c, &d.Chunked, 0)
	d.Content.individual(c, &Content{})
	c.time(&d.Created, time.Time{})
	c.time(&d.VersionAt, d.Created)
	c.time(&d.Updated, d.Created)
	c.time(&d.ExpireAt, time.Time{})
	c.time(&d.Date, time.Time{})
	codeNumber(c, &d.CreatedSeq, 0)
	codeNumber(c, &d.UpdatedSeq, d.CreatedSeq)
	codeNumber(c, &d.Shown, d.UpdatedSeq)
	c.numbers(&d.Earlier, d.CreatedSeq)
	for _, l := range [...]*Live{d.Live, d.Next, d.Former} {
		if l != nil {
			codeNumber(c, &l.Version, d.Version)
			codeNumber(c, &l.Chunks, d.Chunked)
			c.text(&l.Attempt, d.Attempt)
			c.text(&l.Blob, d.Source.Blob)
			c.text(&l.File, d.Source.File)
			l.individual(c, &d.Content)
		}
	}
	if d.Item != nil {
		c.text(&d.Item.Fingerprint, "")
		c.text(&d.Item.Link, "")
		if !c.writing || d.Item.Location != "" { // records of format 5 end before it
			c.text(&d.Item.Location, "")
		}
	}
}

func (t *Content) individual(c *recordCoder, like *Content) {
	c.text(&t.Title, like.Title)
	codeNumber(c, &t.Pages, like.Pages)
	c.time(&t.Date, like.Date)
}

// isPackable is false for a document that is about to change, or has parts that are known by their address.
// It accepts nil.
func (d *Document) isPackable() bool {
	return d != nil && d.State.Terminal() && d.Past == nil && d.Guards == nil && d.Derived == nil &&
		d.Verification == nil
}

// appendRecord appends the document's record.
func (d *Document) appendRecord(out []byte) []byte {
	c := recordCoder{writing: true, out: out}
	d.individual(&c)
	return c.out
}

// shape returns the document as [Group.Sample] describes it, but without its access rule.
func (d *Document) shape(into *scratch) *Document {
	s := into.decode(d, "")
	s.Rule, s.access, s.bound = "", nil, nil
	if archive := d.Archive(); archive != "" {
		s.Origin = MemberOrigin(archive, "")
	}
	if d.Source.File != "" {
		s.Source.File = "-"
	}
	if !d.ExpireAt.IsZero() {
		s.ExpireAt = time.Unix(1, 0).UTC()
	}
	if d.Live != nil {
		if s.Live.Chunks = min(d.Live.Chunks, 1); !d.IsIndexed() {
			s.Live.Version = -1
		}
	}
	return s
}

// scratch is the memory of one decoded document.
type scratch struct {
	doc      Document
	live     Live
	metadata map[string]string
	types    ValueTypes
	earlier  []int64
}

// decode joins a shape and a record. The result is valid until s is used again. If s is nil, it is valid for ever,
// and does not keep the record's page in memory.
func (s *scratch) decode(shape *Document, record string) *Document {
	if s == nil {
		s, record = new(scratch), strings.Clone(record)
	}
	d := &s.doc
	if *d = *shape; d.Live != nil {
		s.live, d.Live = *shape.Live, &s.live
	}
	d.Next, d.Former, d.Item = copyOf(d.Next), copyOf(d.Former), copyOf(d.Item)
	d.individual(&recordCoder{in: record, scratch: s})
	return d
}

func copyOf[T any](v *T) *T {
	if v == nil {
		return nil
	}
	return new(*v)
}

// recordCoder writes or reads a record. A field that equals its likely value takes one byte. Past the end of its
// input, it reads those values.
type recordCoder struct {
	writing bool
	out     []byte
	in      string
	scratch *scratch
}

// varint writes n or reads a number, and returns it.
func (c *recordCoder) varint(n int64) int64 {
	if c.writing {
		c.out = binary.AppendVarint(c.out, n)
		return n
	}
	var zigzag uint64
	for i := range len(c.in) {
		zigzag |= uint64(c.in[i]&0x7f) << (7 * i)
		if c.in[i] < 0x80 {
			c.in = c.in[i+1:]
			break
		}
	}
	return int64(zigzag>>1) ^ -int64(zigzag&1)
}

// count is varint for a number of elements, each of which takes at least a byte.
func (c *recordCoder) count(n int) int {
	if n = int(c.varint(int64(n))); c.writing {
		return n
	}
	return max(0, min(n, len(c.in)))
}

func codeNumber[T int | int64](c *recordCoder, field *T, like T) {
	if n := c.varint(int64(*field - like)); !c.writing {
		*field = like + T(n)
	}
}

func (c *recordCoder) text(field *string, like string) {
	switch {
	case !c.writing:
		*field = c.readText(like)
	case *field == like:
		c.varint(0)
	default:
		c.varint(int64(len(*field)) + 1)
		c.out = append(c.out, *field...)
	}
}

// digest is text for a hash. It stores one in lower-case hexadecimal as its bytes, after their negated number.
func (c *recordCoder) digest(field *string) {
	if c.writing && *field != "" {
		if raw, err := hex.DecodeString(*field); err == nil && !strings.ContainsAny(*field, "ABCDEF") {
			c.varint(-int64(len(raw)))
			c.out = append(c.out, raw...)
			return
		}
	}
	c.text(field, "")
}

// skipDigest reads past a hash without allocating it.
func (c *recordCoder) skipDigest() {
	n := c.varint(0)
	if size := max(n-1, -n); size <= int64(len(c.in)) {
		c.in = c.in[size:]
	}
}

func (c *recordCoder) readText(like string) (text string) {
	n := c.varint(0) - 1
	if size := -n - 1; size > 0 && size <= int64(len(c.in)) {
		text, c.in = string(hex.AppendEncode(make([]byte, 0, 64), []byte(c.in[:size]))), c.in[size:]
		return text
	}
	if n < 0 || n > int64(len(c.in)) {
		return like
	}
	text, c.in = c.in[:n], c.in[n:]
	return text
}

func (c *recordCoder) time(field *time.Time, like time.Time) {
	var nanos int64 // plus one
	if c.writing && !field.Equal(like) {
		nanos = int64(field.Nanosecond()) + 1
	}
	if nanos = c.varint(nanos); nanos != 0 {
		like = time.Unix(like.Unix()+c.varint(field.Unix()-like.Unix()), nanos-1).UTC()
	}
	if !c.writing {
		*field = like
	}
}

func (c *recordCoder) numbers(list *[]int64, like int64) {
	if n := c.count(len(*list)); !c.writing {
		if *list = nil; n > 0 {
			c.scratch.earlier = slices.Grow(c.scratch.earlier[:0], n)
			*list = c.scratch.earlier[:n:n]
		}
	}
	for i := range *list {
		codeNumber(c, &(*list)[i], like)
	}
}

func (c *recordCoder) metadata(d *Document) {
	n := c.count(len(d.Metadata))
	if c.writing {
		for key, value := range d.Metadata {
			c.text(&key, "")
			c.text(&value, "")
			c.varint(int64(d.Types[key]))
		}
		return
	}
	d.Metadata, d.Types = nil, nil
	clear(c.scratch.metadata)
	clear(c.scratch.types)
	for range n {
		key := c.readText("")
		d.Metadata = setEntry(&c.scratch.metadata, key, c.readText(""))
		if typ := ValueType(c.varint(0)); typ != 0 {
			d.Types = setEntry(&c.scratch.types, key, typ)
		}
	}
}

func setEntry[M ~map[string]V, V any](m *M, key string, value V) M {
	if *m == nil {
		*m = make(M)
	}
	(*m)[key] = value
	return *m
}
