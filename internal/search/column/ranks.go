package column

import (
	"cmp"
	"math/bits"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/topk"
)

// MaxSortFields is how many ranks of 16 bits fit into one integer.
const MaxSortFields = 4

// SortField is one field of a sort order.
type SortField struct {
	Field      filter.Field
	Descending bool
}

// Ranking orders documents by fields, then by descending score, and then by their place in Ties.
type Ranking struct {
	Fields []SortField              // at most [MaxSortFields]
	Score  func(doc uint32) float32 // nil: scores play no part
	Ties   []uint32                 // a distinct number for each document
	Groups Groups                   // only the first document of each counts; may be nil
}

// Ranked is a document with its place in a block.
type Ranked struct {
	Doc   uint32
	Score float32

	ranks uint64 // in each field, the first in the highest bits
	tie   uint32
}

func compareRanked(a, b Ranked) int {
	switch {
	case a.ranks != b.ranks:
		return cmp.Compare(a.ranks, b.ranks)
	case a.Score != b.Score:
		return cmp.Compare(b.Score, a.Score)
	}
	return cmp.Compare(a.tie, b.tie)
}

// First returns the first n selected documents of each block, in order. It compares only integers. To merge the
// blocks, compare the documents' [Reader.SortKeys].
func (r Reader) First(selected []uint64, by Ranking, n int) (runs [][]Ranked) {
	for block, words := range blocks(selected) {
		var columns [][]uint16
		for _, f := range by.Fields {
			if ranks := r.ranksOf(block, f); ranks != nil {
				columns = append(columns, ranks)
			}
		}

		runs = append(runs, firstOfBlock(block, words, columns, by, n))
	}
	return runs
}

// selector keeps the first documents, see [topk.Selector].
type selector interface {
	Add(r Ranked)
	Bound() *Ranked
	Sorted() []Ranked
}

func (by Ranking) newSelector(n int) selector {
	if by.Groups != nil {
		return firstOfGroups{topk.NewDistinct(n, compareRanked), by.Groups}
	}
	return topk.New(n, compareRanked)
}

func firstOfBlock(block int, selected []uint64, columns [][]uint16, by Ranking, n int) []Ranked {
	top := by.newSelector(n)
	var bound *Ranked
	for i, word := range selected {
		for ; word != 0; word &= word - 1 {
			inBlock := 64*i + bits.TrailingZeros64(word)

			var ranks uint64
			for _, column := range columns {
				ranks = ranks<<16 | uint64(column[inBlock])
			}
			if bound != nil && ranks > bound.ranks {
				continue // most documents end here, before their score is computed
			}

			doc := uint32(block*blockSize + inBlock)
			next := Ranked{Doc: doc, ranks: ranks, tie: by.Ties[doc]}
			if by.Score != nil {
				next.Score = by.Score(doc)
			}
			top.Add(next)
			bound = top.Bound()
		}
	}
	return top.Sorted()
}

// ranksOf returns the rank of each document of a block in the order of a field. Equal values share a rank. It
// returns nil if no document has the field.
func (r Reader) ranksOf(block int, by SortField) []uint16 {
	if by.Field.Kind == filter.KindMetadata && r.keysOf(block)[by.Field.Key] == nil {
		return nil
	}

	key := partKey{kind: partRanks, block: block, field: by.Field, descending: by.Descending}
	return load(r.Table, key, func() ([]uint16, int) {
		ranks := r.rankBlock(block, by)
		return ranks, 2 * len(ranks)
	})
}

func (r Reader) rankBlock(block int, by SortField) []uint16 {
	order := Order{Descending: by.Descending}

	// Values repeat, so each is parsed and sorted once.
	var (
		keys     []SortKey
		ordinals = make(map[Value]uint16)
		column   = make([]uint16, 0, min(blockSize, r.Documents-block*blockSize))
		d        filter.Document
	)
	for doc := range r.documentsOf(block) {
		r.Read(uint32(block*blockSize)+uint32(doc), &d)
		text, typ := sortValue(&d, by.Field)

		ordinal, known := ordinals[Value{Text: text, Type: typ}]
		if !known {
			ordinal = uint16(len(keys))
			ordinals[Value{Text: text, Type: typ}] = ordinal
			keys = append(keys, order.KeyOf(text, typ, 0))
		}
		column = append(column, ordinal)
	}

	sorted, rankOf := order.sort(keys), make([]uint16, len(keys))
	for at := 1; at < len(sorted); at++ {
		previous, this := sorted[at-1], sorted[at]
		rankOf[this] = rankOf[previous]
		if order.Compare(keys[previous], keys[this]) != 0 {
			rankOf[this]++
		}
	}

	for doc, ordinal := range column {
		column[doc] = rankOf[ordinal]
	}
	return column
}

// sortValue returns the value of a field, or empty text if the document has none.
func sortValue(d *filter.Document, f filter.Field) (string, kb.ValueType) {
	if text, typ, ok := d.Value(f); ok {
		return text, typ
	}
	return "", kb.ValueText
}

// Orders compares documents by several fields. It is not safe for concurrent use.
type Orders struct {
	fields []SortField
	orders []Order
}

// NewOrders returns the comparison by fields.
func NewOrders(fields []SortField) Orders {
	orders := make([]Order, len(fields))
	for i, f := range fields {
		orders[i].Descending = f.Descending
	}
	return Orders{fields, orders}
}

// Compare compares the keys of two documents, of which there is one for each field.
func (o Orders) Compare(a, b []SortKey) int {
	for i := range o.orders {
		if order := o.orders[i].Compare(a[i], b[i]); order != 0 {
			return order
		}
	}
	return 0
}

// SortKeys returns the key of a document in each field of an order.
func (r Reader) SortKeys(doc uint32, by Orders) []SortKey {
	if len(by.fields) == 0 {
		return nil
	}

	var d filter.Document
	r.Read(doc, &d)

	keys := make([]SortKey, len(by.fields))
	for i, f := range by.fields {
		text, typ := sortValue(&d, f.Field)
		keys[i] = by.orders[i].KeyOf(text, typ, 0)
	}
	return keys
}
