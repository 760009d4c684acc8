package search

import "granary.dev/granary/internal/domain/kb"

// columns holds the dictionary-encoded values of each field that a segment's documents have.
type columns map[FacetField]*column

// column has one cell for each value of each document, so a rare key takes little memory.
type column struct {
	values []columnValue // distinct
	cells  []cell        // by document
}

type columnValue struct {
	text   string
	typ    kb.ValueType
	inList bool
	repeat bool // an earlier item of the list has the same text, perhaps with another type
}

type cell struct{ doc, value uint32 }

// columns returns the columns of the segment's current metadata.
func (s *Segment) columns() columns { return s.browse.columns.get(s.buildColumns) }

func (s *Segment) buildColumns() (columns, int64) {
	types, languages, byKey := new(columnBuilder), new(columnBuilder), make(map[string]*columnBuilder)
	for i := range s.docs {
		doc := uint32(i)
		if t := s.docs[i].mediaType; t != "" {
			types.add(doc, columnValue{text: t, typ: kb.ValueText})
		}
		if l := s.docs[i].language; l != "" {
			languages.add(doc, columnValue{text: l, typ: kb.ValueText})
		}
		for _, e := range s.descs[i].Load().metadata {
			b := byKey[e.key]
			if b == nil {
				b = new(columnBuilder)
				byKey[e.key] = b
			}
			for text, typ := range kb.MetadataValues(e.value, e.typ) {
				b.add(doc, columnValue{text: text, typ: typ, inList: e.typ == kb.ValueList})
			}
		}
	}
	out := columns{{field: fieldType}: types.finish(), {field: fieldLanguage}: languages.finish()}
	for key, b := range byKey {
		out[FacetField{fieldMetadata, key}] = b.finish()
	}
	var size int
	for _, c := range out {
		size += 96 + 24*len(c.values) + 8*len(c.cells)
	}
	return out, int64(size)
}

type columnBuilder struct {
	column
	ordinals map[columnValue]uint32
}

// add gives a document a value. Filters see a repeated one, but it is not counted.
func (b *columnBuilder) add(doc uint32, v columnValue) {
	for i := len(b.cells) - 1; i >= 0 && b.cells[i].doc == doc; i-- {
		if b.values[b.cells[i].value].text == v.text {
			v.repeat = true
		}
	}
	ordinal, known := b.ordinals[v]
	if !known {
		if b.ordinals == nil {
			b.ordinals = make(map[columnValue]uint32)
		}
		ordinal = uint32(len(b.values))
		b.ordinals[v], b.values = ordinal, append(b.values, v)
	}
	b.cells = append(b.cells, cell{doc, ordinal})
}

func (b *columnBuilder) finish() *column {
	return &column{values: shrinkToFit(b.values), cells: shrinkToFit(b.cells)}
}

// selectInto adds to out the candidates that have a matching value. c may be nil.
func (c *column) selectInto(out, candidates bitmap, match func(columnValue) bool) {
	if c == nil {
		return
	}
	matches := make([]uint64, len(c.values)) // 0 or 1: the loop below has no branch to mispredict
	for i, v := range c.values {
		if match(v) {
			matches[i] = 1
		}
	}
	for _, x := range c.cells {
		out[x.doc>>6] |= matches[x.value] << (x.doc & 63) & candidates[x.doc>>6]
	}
}

// countValues returns how many selected documents have each value.
func (c *column) countValues(selected bitmap) []int32 {
	counts := make([]int32, len(c.values))
	for _, x := range c.cells {
		counts[x.value] += int32(selected[x.doc>>6] >> (x.doc & 63) & 1)
	}
	return counts
}

// countDocuments returns how many selected documents have any value.
func (c *column) countDocuments(selected bitmap) (n int) {
	for i, x := range c.cells {
		if i == 0 || c.cells[i-1].doc != x.doc {
			n += int(selected[x.doc>>6] >> (x.doc & 63) & 1)
		}
	}
	return n
}
