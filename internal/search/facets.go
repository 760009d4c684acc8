package search

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/column"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/topk"
)

// MaxFacetFields is how many fields one count covers.
const MaxFacetFields = 64

// ParseFacetField parses a field that documents can be counted by: type, language, date or metadata.KEY.
func ParseFacetField(name string) (filter.Field, bool) {
	f, ok := filter.ParseField(name)
	return f, ok &&
		(f.Kind == filter.KindType || f.Kind == filter.KindLanguage || f.Kind == filter.KindDate || f.Kind == filter.KindMetadata)
}

// FacetQuery says which documents to count, and by what.
type FacetQuery struct {
	Fields       []filter.Field // none: type, language and the most frequent metadata keys
	Filter       *filter.Filter // must not refer to pages
	Among        []string       // document ids; nil: all documents
	MaxValues    int            // per field; positive
	ValuePrefix  string         // of any word of a value; ignores case and accents
	Words        *WordMatches   // of the same view; nil: all documents
	MaxDocuments int            // how many to list
}

// FacetSpec describes one facet.
type FacetSpec struct {
	Field       filter.Field
	MaxValues   int          // positive
	ValuePrefix string       // of any word of a value; ignores case and accents
	Ranges      []FacetRange // are counted instead of values

	// On a results page, Selection restricts the hits and the other facets. It is nil if nothing is selected.
	Selection *filter.Filter
	Selected  []string // values that are listed however rare they are
}

// FacetRange is a range of numbers or times.
type FacetRange struct {
	Name   string
	Filter *filter.Filter
}

// FacetResult is the result of [View.Facets].
type FacetResult struct {
	Facets     []Facet
	Documents  int              // how many were counted
	MoreFields bool             // the query named no fields, and some were left out
	Listed     []ListedDocument // the newest first, then those without a date
}

// ListedDocument is one of the documents that were counted.
type ListedDocument struct {
	ID, Name, Title string
	Version         int64
	Date            time.Time // its own; zero: none
}

// Facet has the most frequent values of one field.
type Facet struct {
	Field     filter.Field
	Values    []FacetValue // by descending count, then by value; or the ranges in their order
	Documents int          // that have a value
	Missing   int          // documents that have none
	Bounds    Bounds
	Distinct  int // values, including those beyond the limit
	Types     []kb.ValueType

	varied map[string]bool // see [MergeSpellings]
}

// FacetValue is a value and the number of documents that have it.
type FacetValue struct {
	Value string
	Count int
}

// selection is the part of one segment that a facet query counts.
type selection struct {
	seg  *Segment
	docs bitmap
}

// Facets counts the live documents of the view by the values of fields.
func (v *View) Facets(q FacetQuery) (out FacetResult) {
	var selections []selection
	for i := range v.segs {
		s := &v.segs[i]
		docs := s.selectDocuments(q.Filter)
		if q.Among != nil {
			docs = s.seg.selectByID(docs, q.Among)
		}
		if q.Words != nil {
			docs.intersect(q.Words.docs[i])
		}
		if n := docs.count(); n > 0 {
			out.Documents += n
			selections = append(selections, selection{s.seg, docs})
		}
	}
	if q.MaxDocuments > 0 {
		out.Listed = newestDocuments(selections, q.MaxDocuments)
	}
	if len(q.Fields) == 0 {
		q.Fields, out.MoreFields = v.frequentFields(selections)
	}
	for i, f := range q.Fields {
		if first := slices.Index(q.Fields, f); first < i {
			out.Facets = append(out.Facets, out.Facets[first])
			continue
		}
		spec := FacetSpec{Field: f, MaxValues: q.MaxValues, ValuePrefix: q.ValuePrefix}
		out.Facets = append(out.Facets, v.countVisibleFacet(selections, &spec))
	}
	return out
}

func (s *Segment) selectByID(candidates bitmap, ids []string) bitmap {
	out := newBitmap(len(s.docs))
	for _, id := range ids {
		if doc, ok := s.find(id); ok && candidates.has(doc) {
			out.set(doc)
		}
	}
	return out
}

func newestDocuments(selections []selection, limit int) []ListedDocument {
	top := topk.New(limit, func(a, b ListedDocument) int {
		return cmp.Or(b.Date.Compare(a.Date), strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	for _, s := range selections {
		for doc, ok := s.docs.next(0); ok; doc, ok = s.docs.next(doc + 1) {
			desc := s.seg.descs[doc].Load()
			d := ListedDocument{
				ID:      s.seg.docs[doc].id,
				Name:    desc.name,
				Title:   s.seg.docs[doc].title,
				Version: desc.version,
			}
			if desc.date != 0 {
				d.Date = time.Unix(0, desc.date)
			}
			top.Add(d)
		}
	}
	return top.Sorted()
}

// frequentFields returns type, language and the metadata keys that most selected documents have.
func (v *View) frequentFields(selections []selection) (fields []filter.Field, more bool) {
	documents := make(map[string]int)
	for _, s := range selections {
		for _, key := range s.seg.columns().Keys(s.docs) {
			if v.hidden.Hides(key) {
				continue
			}
			if n := s.seg.columns().CountDocuments(s.docs, filter.Field{Kind: filter.KindMetadata, Key: key}); n > 0 {
				documents[key] += n
			}
		}
	}
	fields = []filter.Field{{Kind: filter.KindType}, {Kind: filter.KindLanguage}}
	keys := TopFacetValues(documents, MaxFacetFields-len(fields), nil)
	for _, key := range keys {
		fields = append(fields, filter.Field{Kind: filter.KindMetadata, Key: key.Value})
	}
	return fields, len(keys) < len(documents)
}

// countFacet counts the selected documents by the values or the ranges of one field.
func countFacet(selections []selection, spec *FacetSpec) Facet {
	out := Facet{Field: spec.Field}
	types := make(map[kb.ValueType]bool)
	for _, s := range selections {
		withValue := s.seg.columns().CountDocuments(s.docs, spec.Field)
		out.Documents += withValue
		out.Missing += s.docs.count() - withValue

		s.seg.columns().Extremes(s.docs, spec.Field, func(v column.Value) {
			v = dateAsText(spec.Field, v, time.RFC3339Nano)
			types[facetTypeOf(v)] = true
			out.Bounds.Add(v.Text, v.Type == kb.ValueTime)
		})
	}

	switch {
	case len(spec.Ranges) > 0:
		out.Values = countRanges(selections, spec.Ranges)
		out.Distinct = len(out.Values)
	case spec.ValuePrefix != "" || spec.Field.Kind == filter.KindDate: // these need the text of each value
		out.Distinct = out.listValues(countValues(selections, spec, types), spec)
	default:
		var counts map[string]int
		counts, out.Distinct = countLeaders(selections, spec, types)
		out.listValues(counts, spec)
	}

	out.Types = slices.Sorted(maps.Keys(types))
	return out
}

// listValues sets the values of a facet from the counts of their spellings, and returns how many it chose from.
func (f *Facet) listValues(counts map[string]int, spec *FacetSpec) int {
	counts, f.varied = MergeSpellings(counts, spec.Selected)
	f.Values = TopFacetValues(counts, spec.MaxValues, spec.Selected)
	return len(counts)
}

var tallies = sync.Pool{New: func() any { return new(column.Tally) }}

// countLeaders is like [countValues], but returns only the values that may be listed, and the number of all.
func countLeaders(selections []selection, spec *FacetSpec, types map[kb.ValueType]bool) (map[string]int, int) {
	tally := tallies.Get().(*column.Tally)
	defer tallies.Put(tally)
	defer tally.Reset()

	for _, s := range selections {
		tally.Add(s.seg.columns(), s.docs, spec.Field)
	}
	for _, kind := range tally.Kinds() {
		types[facetTypeOf(kind)] = true
	}
	return tally.Leaders(spec.MaxValues, spec.Selected)
}

// countValues counts the documents by value, and adds the types of the values to types.
func countValues(selections []selection, spec *FacetSpec, types map[kb.ValueType]bool) map[string]int {
	counts, prefix := make(map[string]int), analysis.StripAccents(analysis.FoldCase(spec.ValuePrefix))
	selected := make(map[string]bool)
	for _, value := range spec.Selected {
		selected[filter.FoldValue(value)] = true
	}
	isListed := func(folded string) bool {
		return analysis.HasWordStarting(analysis.StripAccents(folded), prefix) || selected[folded]
	}

	for _, s := range selections {
		s.seg.columns().CountValues(s.docs, spec.Field, func(v column.Value, n int) {
			v = dateAsText(spec.Field, v, time.DateOnly)
			types[facetTypeOf(v)] = true

			if prefix == "" || isListed(filter.FoldValue(v.Text)) {
				counts[v.Text] += n
			}
		})
	}
	return counts
}

// dateAsText formats a value of the field date, which a column holds in nanoseconds. Other values stay as they are.
func dateAsText(f filter.Field, v column.Value, layout string) column.Value {
	if f.Kind == filter.KindDate {
		nanos, _ := strconv.ParseInt(v.Text, 10, 64)
		v.Text = time.Unix(0, nanos).UTC().Format(layout)
		v.Type = kb.ValueTime
	}
	return v
}

func facetTypeOf(v column.Value) kb.ValueType {
	if v.InList {
		return kb.ValueList
	}
	return v.Type.Unmarked()
}

// countRanges evaluates the filter of each range, so that its count is what selecting it returns.
func countRanges(selections []selection, ranges []FacetRange) []FacetValue {
	out := make([]FacetValue, len(ranges))
	for i, r := range ranges {
		out[i].Value = r.Name
		for _, s := range selections {
			out[i].Count += bitmap(s.seg.columns().Select(s.docs, r.Filter.Root())).count()
		}
	}
	return out
}

// collators are expensive to create, and not safe for concurrent use.
var collators = sync.Pool{New: func() any { return collate.New(language.Und) }}

// TopFacetValues returns the limit most frequent values, and after them the selected ones that are not among those.
func TopFacetValues(counts map[string]int, limit int, selected []string) []FacetValue {
	collator := collators.Get().(*collate.Collator)
	defer collators.Put(collator)

	top := topk.New(limit, func(a, b FacetValue) int {
		if a.Count != b.Count {
			return cmp.Compare(b.Count, a.Count)
		}
		return cmp.Or(collator.CompareString(a.Value, b.Value), strings.Compare(a.Value, b.Value))
	})
	for value, n := range counts {
		top.Add(FacetValue{value, n})
	}

	values := top.Sorted()
	for _, value := range selected {
		if v := (FacetValue{value, counts[value]}); !slices.Contains(values, v) {
			values = append(values, v)
		}
	}
	return values
}
