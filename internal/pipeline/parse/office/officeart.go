package office

import (
	"iter"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// artRecord is an OfficeArt record ([MS-ODRAW]) or a PowerPoint record. Both have the same header.
type artRecord struct {
	kind, instance int
	container      bool
	body           core.Octets
}

const (
	artSpgrContainer = 0xF003
	artSpContainer   = 0xF004
	artFSP           = 0xF00A
	artFOPT          = 0xF00B
	artClientTextbox = 0xF00D
	artChildAnchor   = 0xF00F
	artClientAnchor  = 0xF010
	artClientData    = 0xF011
	artTertiaryFOPT  = 0xF122

	// Property ids.
	propGtextUnicode    = 0xC0
	propTableProperties = 0x39F
)

func artRecordAt(o core.Octets, at int) artRecord {
	size := o.I32(at + 4)
	return artRecord{
		kind:      o.U16(at + 2),
		instance:  o.U16(at) >> 4,
		container: o.U8(at)&0xF == 0xF,
		body:      o.Part(at+8, size),
	}
}

func (r artRecord) children() iter.Seq[artRecord] {
	return func(yield func(artRecord) bool) {
		for at := 0; at+8 <= len(r.body); {
			child := artRecordAt(r.body, at)
			if !yield(child) {
				return
			}
			at += 8 + len(child.body)
		}
	}
}

// child follows a path of record types, taking the first match at each step. It returns the zero record if
// there is none.
func (r artRecord) child(kinds ...int) artRecord {
	if len(kinds) == 0 {
		return r
	}
	for c := range r.children() {
		if c.kind == kinds[0] {
			return c.child(kinds[1:]...)
		}
	}
	return artRecord{}
}

// below visits the descendants of r, down to the given depth.
func (r artRecord) below(depth int, visit func(artRecord)) {
	for c := range r.children() {
		visit(c)
		if c.container && depth > 1 {
			c.below(depth-1, visit)
		}
	}
}

// option reads a property from a property table (OfficeArtFOPT). It returns its value and, for a complex
// property, its data.
func (r artRecord) option(id int) (int, core.Octets) {
	const complexOption = 0x8000
	more := r.body.From(6 * r.instance)
	for i := range min(r.instance, len(r.body)/6) {
		key, value := r.body.U16(6*i), r.body.I32(6*i+2)
		var data core.Octets
		if key&complexOption != 0 {
			data, more = more.Part(0, value), more.From(value)
		}
		if key&0x3FFF == id {
			return value, data
		}
	}
	return 0, nil
}

// wordArt returns the text of a WordArt shape.
func (r artRecord) wordArt() string {
	_, text := r.child(artFOPT).option(propGtextUnicode)
	return core.CutAtNUL(text.Wide())
}
