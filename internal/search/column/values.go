package column

import (
	"math/bits"
	"slices"
	"sort"
	"strings"
	"sync"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
)

// Value is a value of a field, or an item of a list. See [filter.Document.Value] for its text.
type Value struct {
	Text   string
	Type   kb.ValueType
	InList bool
	repeat bool // an earlier item of the list counts as the same value, see [filter.FoldValue]
}

// values is the inverted index of one field in one block.
type values struct {
	distinct []Value  // sorted by [filter.Position]
	classes  []int    // where each class of positions ends in distinct
	starts   []uint32 // value i has the documents docs[starts[i]:starts[i+1]]
	docs     []uint16
	present  []uint16 // the documents with any value
	forward  *forward // may be nil

	keysOnce sync.Once
	keys     []facetKey // see [values.facetKeys]
}

// valuesOf returns a column. It is empty if no document of the block has the field.
func (r Reader) valuesOf(block int, f filter.Field) *values {
	if f.Kind == filter.KindMetadata && r.keysOf(block)[f.Key] == nil {
		return new(values)
	}
	return load(r.Table, partKey{kind: partValues, block: block, field: f}, func() (*values, int) {
		docs, b := r.documentsOf(block), builder{ordinals: make(map[Value]uint32)}
		if f.Kind == filter.KindMetadata {
			docs = slices.Values(r.keysOf(block)[f.Key])
		}
		var d filter.Document
		for doc := range docs {
			r.Read(uint32(block*blockSize)+uint32(doc), &d)
			if text, typ, ok := d.Value(f); ok {
				items, isList := kb.FieldValues(f.Key, text, typ)
				for text, typ := range items {
					b.add(doc, Value{Text: text, Type: typ, InList: isList})
				}
			}
		}
		c := b.finish(f)
		c.forward = newForward(c, min(blockSize, r.Documents-block*blockSize))
		return c, 256 + 56*len(c.distinct) + 2*(len(c.docs)+len(c.present)) + c.forward.bytes()
	})
}

type builder struct {
	ordinals map[Value]uint32
	values   []Value
	counts   []uint32
	cells    []cell   // by document
	listed   []string // the folded items of the current list
}

type cell struct {
	doc   uint16
	value uint32
}

// add gives a document a value. Filters see a repeated one, but it is not counted.
func (b *builder) add(doc uint16, v Value) {
	if v.InList {
		if len(b.cells) > 0 && b.cells[len(b.cells)-1].doc != doc {
			b.listed = b.listed[:0]
		}
		folded := filter.FoldValue(v.Text)
		v.repeat = slices.Contains(b.listed, folded)
		b.listed = append(b.listed, folded)
	}

	ordinal, known := b.ordinals[v]
	if !known {
		ordinal = uint32(len(b.values))
		b.ordinals[v], b.values, b.counts = ordinal, append(b.values, v), append(b.counts, 0)
	}
	b.counts[ordinal]++
	b.cells = append(b.cells, cell{doc, ordinal})
}

func (b *builder) finish(f filter.Field) *values {
	n := len(b.values)
	positions, order, next := make([]filter.Position, n), make([]int, n), make([]uint32, n)
	for i, v := range b.values {
		positions[i], order[i] = filter.PositionOf(f, v.Text, v.Type), i
	}
	slices.SortFunc(order, func(i, j int) int { return positions[i].Compare(positions[j]) })
	c := &values{distinct: make([]Value, n), starts: make([]uint32, n+1), docs: make([]uint16, len(b.cells))}
	for at, i := range order {
		c.distinct[at], next[i], c.starts[at+1] = b.values[i], c.starts[at], c.starts[at]+b.counts[i]
		if at+1 == n || positions[order[at+1]].Class() != positions[i].Class() {
			c.classes = append(c.classes, at+1)
		}
	}
	for i, x := range b.cells {
		c.docs[next[x.value]] = x.doc
		next[x.value]++
		if i == 0 || b.cells[i-1].doc != x.doc {
			c.present = append(c.present, x.doc)
		}
	}
	return c
}

// Select returns the candidates that match a condition, as a new set. The condition must not refer to pages.
func (r Reader) Select(candidates []uint64, condition filter.Node) []uint64 {
	out := make([]uint64, len(candidates))
	for block, words := range blocks(candidates) {
		r.selectInto(out[block*blockSize/64:][:len(words)], words, block, condition)
	}
	return out
}

// selectInto adds to out the candidates of a block that match a condition.
func (r Reader) selectInto(out, candidates []uint64, block int, condition filter.Node) {
	matching := func(candidates []uint64, n filter.Node) []uint64 {
		set := make([]uint64, len(out))
		r.selectInto(set, candidates, block, n)
		return set
	}
	switch n := condition.(type) {
	case filter.AllOf:
		for _, part := range n[:len(n)-1] {
			candidates = matching(candidates, part)
		}
		r.selectInto(out, candidates, block, n[len(n)-1])
	case filter.AnyOf:
		for _, part := range n {
			r.selectInto(out, candidates, block, part)
		}
	case filter.Not:
		for i, word := range matching(candidates, n.Node) {
			out[i] |= candidates[i] &^ word
		}
	case filter.HasKey:
		addAmong(out, candidates, r.keysOf(block)[string(n)])
	case *filter.NestedText:
		nested := make([]uint64, len(out))
		for key, docs := range r.keysOf(block) {
			if strings.HasPrefix(key, n.Prefix) {
				addAmong(nested, candidates, docs)
			}
		}
		r.testEach(out, nested, block, condition)
	case filter.ValueCondition:
		if f, ok := n.Column(); ok {
			r.valuesOf(block, f).selectInto(out, candidates, f, n)
			return
		}
		r.testEach(out, candidates, block, condition)
	default:
		r.testEach(out, candidates, block, condition)
	}
}

func (r Reader) testEach(out, candidates []uint64, block int, condition filter.Node) {
	var d filter.Document
	for i, word := range candidates {
		for word &^= out[i]; word != 0; word &= word - 1 {
			r.Read(uint32(block*blockSize+64*i+bits.TrailingZeros64(word)), &d)
			if condition.Match(&d, 0) {
				out[i] |= word & -word
			}
		}
	}
}

func (c *values) selectInto(out, candidates []uint64, f filter.Field, condition filter.ValueCondition) {
	addIfFirstMatches := func(from, to int) {
		if from < to && condition.MatchValue(c.distinct[from].Text, c.distinct[from].Type, c.distinct[from].InList) {
			addAmong(out, candidates, c.docs[c.starts[from]:c.starts[to]])
		}
	}
	from := 0
	for _, to := range c.classes {
		firstAt := func(side int) int {
			return from + sort.Search(to-from, func(i int) bool {
				return condition.Locate(filter.PositionOf(f, c.distinct[from+i].Text, c.distinct[from+i].Type)) >= side
			})
		}
		low, high := firstAt(0), firstAt(1)
		addIfFirstMatches(from, low)
		for i := low; i < high; i++ {
			addIfFirstMatches(i, i+1)
		}
		addIfFirstMatches(high, to)
		from = to
	}
}

func addAmong(out, candidates []uint64, docs []uint16) {
	for _, doc := range docs {
		out[doc>>6] |= 1 << (doc & 63) & candidates[doc>>6]
	}
}
