package shard

import (
	"encoding/binary"
	"math"
	"slices"
)

// Document is what a search index holds of one version of a document, without the attributes that can change.
type Document struct {
	ID, Attempt string
	Model       string // of its vectors; "": it has none
	Name        string // when NameWords were made
	Title       string
	Outline     string
	MediaType   string
	Language    string
	Created     int64
	NameWords   []uint64 // hashes
	Chunks      []Chunk
}

// Chunk is one chunk of a document.
type Chunk struct {
	Length   uint16 // in terms
	Page     uint32
	Postings []Posting // by ascending term
	Vectors  []Vector
}

// Posting says how often a chunk contains a term of the [Head]: at least once.
type Posting struct{ Term, Frequency uint32 }

// Vector is a quantized vector, with a byte for each dimension.
type Vector struct {
	Space     uint8
	Scale     float32
	High, Low []byte // Low is nil or as long as High
}

// A stored page is the texts of all its documents, after their length, and then a record for each document. Numbers
// are varints. So a reader needs one allocation for all strings. Compression would gain little: vectors and term
// numbers are nearly random.

// texts visits the texts of a record in their stored order, each with the value that it probably has.
func (d *Document) texts(previous *Document, visit func(field *string, likely string)) {
	visit(&d.ID, "")
	visit(&d.Attempt, "")
	visit(&d.Model, previous.Model)
	visit(&d.Name, d.ID)
	visit(&d.Title, d.Name)
	visit(&d.Outline, "")
	visit(&d.MediaType, previous.MediaType)
	visit(&d.Language, previous.Language)
}

// PageWriter encodes a page. The zero value is an empty page.
type PageWriter struct {
	texts, records []byte
	previous       Document
}

// Bytes returns the stored form.
func (w *PageWriter) Bytes() []byte {
	return slices.Concat(appendNumber(nil, len(w.texts)), w.texts, w.records)
}

// Add appends a document.
func (w *PageWriter) Add(d *Document) {
	out := w.records
	d.texts(&w.previous, func(field *string, likely string) {
		if *field == likely {
			out = append(out, 0)
		} else {
			out, w.texts = appendNumber(out, len(*field)+1), append(w.texts, *field...)
		}
	})
	out = appendNumber(binary.AppendUvarint(out, uint64(d.Created^w.previous.Created)), len(d.NameWords))
	for _, hash := range d.NameWords {
		out = binary.AppendUvarint(out, hash)
	}
	out = appendNumber(out, len(d.Chunks))
	for i := range d.Chunks {
		out = d.Chunks[i].append(out)
	}
	w.records, w.previous = out, *d
}

// append writes a posting as the distance from the previous term, with a low bit that says whether a frequency follows.
func (c *Chunk) append(out []byte) []byte {
	out = appendNumber(appendNumber(appendNumber(out, uint32(c.Length)), c.Page), len(c.Postings))
	term := uint32(0)
	for _, p := range c.Postings {
		if gap := (p.Term - term) << 1; p.Frequency == 1 {
			out = appendNumber(out, gap)
		} else {
			out = appendNumber(appendNumber(out, gap|1), p.Frequency)
		}
		term = p.Term
	}
	out = appendNumber(out, len(c.Vectors))
	for _, v := range c.Vectors {
		out = appendNumber(appendNumber(out, uint32(v.Space)), math.Float32bits(v.Scale))
		out = appendText(appendText(out, v.High), v.Low)
	}
	return out
}

// ReadPage visits the documents of a stored page. Of a document, only the strings stay valid after visit returns.
func ReadPage(data []byte, visit func(*Document)) error {
	r := &reader{data: data}
	texts := r.text()
	readText := func(field *string, likely string) {
		switch n := uint64(r.uint32()); {
		case n == 0:
			*field = likely
		case n-1 > uint64(len(texts)):
			r.fail()
		default:
			*field, texts = texts[:n-1], texts[n-1:]
		}
	}
	for d := new(Document); len(r.data) > 0; {
		d.texts(d, readText)
		d.Created ^= int64(r.uint64())
		d.NameWords = resize(d.NameWords, r.count())
		for i := range d.NameWords {
			d.NameWords[i] = r.uint64()
		}
		d.Chunks = resize(d.Chunks, r.count())
		for i := range d.Chunks {
			d.Chunks[i].read(r)
		}
		if !r.failed {
			visit(d)
		}
	}
	if r.failed {
		return ErrCorrupt
	}
	return nil
}

func (c *Chunk) read(r *reader) {
	c.Length, c.Page, c.Postings = uint16(r.uint32()), r.uint32(), resize(c.Postings, r.count())
	term := uint32(0)
	for i := range c.Postings {
		var gap uint32
		if d := r.data; len(d) > 1 &&
			d[0]&d[1] < 0x80 { // one byte or two, without a branch that the CPU cannot predict
			second := uint32(d[0] >> 7)
			gap, r.data = uint32(d[0]&0x7f)|uint32(d[1])<<7&-second, d[1+second:]
		} else {
			gap = r.uint32()
		}
		term += gap >> 1
		if c.Postings[i] = (Posting{term, 1}); gap&1 != 0 {
			c.Postings[i].Frequency = max(1, r.uint32())
		}
	}
	c.Vectors = resize(c.Vectors, r.count())
	for i := range c.Vectors {
		v := Vector{
			Space: uint8(r.uint32()),
			Scale: math.Float32frombits(r.uint32()),
			High:  r.bytes(r.count()),
			Low:   r.bytes(r.count()),
		}
		if len(v.Low) == 0 {
			v.Low = nil
		} else if len(v.Low) != len(v.High) {
			r.fail()
		}
		c.Vectors[i] = v
	}
}

// resize returns n elements, in the memory of buffer if it is large enough.
func resize[T any](buffer []T, n int) []T { return slices.Grow(buffer[:0], n)[:n] }
