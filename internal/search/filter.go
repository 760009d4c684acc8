package search

import (
	"cmp"
	"slices"
	"strings"
)

// Filter is a parsed condition on documents and chunks, after AIP-160:
//
//	type = "application/pdf" AND (language = "en" OR NOT metadata.team : "ops*")
//	created >= "2026-01-01T00:00:00Z" AND page < 10 AND document IN ["a", "b"]
//
// Operators: = != < <= > >= : IN, joined by AND, OR and NOT (or -) with
// parentheses. As in AIP-160, OR binds closer than AND: `a AND b OR c` is
// `a AND (b OR c)`. Words in capitals are reserved.
//
// Fields, which are part of the public API:
//
//	document       id of the document         = != : IN and order by bytes
//	name           display or file name       the same
//	title          title                      the same
//	type           media type                 the same
//	language       ISO 639-1 of the document  the same
//	version        number of the version      = != < <= > >= IN
//	page           page of the chunk, from 1  the same; 0 when there are no pages
//	created        RFC 3339 time or a date    the same; unknown times match only !=
//	metadata.KEY   a value of the document    all; see below
//	metadata."K E" the same, any key          the same
//
// A metadata value that is text compares as text, and by order as a number when both
// sides are numbers. One with a type compares as what it is: a number with a number, a
// time with a time or a date, whatever its offset, a boolean with true or false; with
// anything else it is neither equal nor in any order. A date is a whole day in UTC.
//
// A list matches if any of its items does, so = tests whether it contains a value. ANY is another
// name for IN, and ALL ["a", "b"] requires each value. On a list, : without * matches whole items.
//
// The value of : may have * at either end and ignores case: "foo*" begins with,
// "*foo" ends with, "foo" and "*foo*" contain, "*" is present and not empty.
// metadata : "key" asks whether the key is there. != is the opposite of =, so it
// also matches documents that lack the field.
type Filter struct {
	root   node
	paged  bool // refers to pages, so it is evaluated per chunk
	source string
	keys   []string // the metadata keys that it reads, sorted
}

// String returns the text the filter was parsed from.
func (f *Filter) String() string { return f.source }

// And returns a filter that matches what both filters match. Either may be nil. The parsed trees
// are joined, so nothing in the text of one can change the meaning of the other.
func (f *Filter) And(other *Filter) *Filter {
	if f == nil || other == nil {
		return cmp.Or(f, other)
	}
	return &Filter{root: allOf{f.root, other.root}, paged: f.paged || other.paged, source: "(" + f.source + ") AND (" + other.source + ")",
		keys: sortedSet(slices.Concat(f.keys, other.keys))}
}

func sortedSet(keys []string) []string {
	slices.Sort(keys)
	return slices.Compact(keys)
}

// RefersToPages reports whether the filter can match only some chunks of a document.
func (f *Filter) RefersToPages() bool { return f != nil && f.paged }

// MatchesDocument evaluates a filter that does not refer to pages on a document outside an index.
func (f *Filter) MatchesDocument(d SegmentDoc) bool {
	if f == nil {
		return true
	}
	meta := docMeta{id: d.ID, title: d.Title, mediaType: d.MediaType, language: d.Language, created: nanos(d.Created)}
	desc := storedDescription{version: d.Version, name: d.Name}
	for _, key := range f.keys {
		if value, ok := d.Metadata[key]; ok {
			desc.metadata = append(desc.metadata, metadataEntry{key, value, d.Types[key]})
		}
	}
	return f.root.match(&filterInput{&meta, &desc}, 0)
}

// node is a condition on one chunk of a document.
type node interface {
	match(d *filterInput, page uint32) bool
}

type allOf []node

func (a allOf) match(d *filterInput, page uint32) bool {
	for _, n := range a {
		if !n.match(d, page) {
			return false
		}
	}
	return true
}

type anyOf []node

func (a anyOf) match(d *filterInput, page uint32) bool {
	for _, n := range a {
		if n.match(d, page) {
			return true
		}
	}
	return false
}

type not struct{ node }

func (n not) match(d *filterInput, page uint32) bool { return !n.node.match(d, page) }

// operator is the operator of a comparison. != is stored as the negation of =.
type operator uint8

const (
	opEqual operator = iota
	opLess
	opLessEqual
	opGreater
	opGreaterEqual
	opHas
)

// holds reports whether a comparison result (-1, 0, +1) satisfies the operator.
func (o operator) holds(order int) bool {
	switch o {
	case opEqual:
		return order == 0
	case opLess:
		return order < 0
	case opLessEqual:
		return order <= 0
	case opGreater:
		return order > 0
	case opGreaterEqual:
		return order >= 0
	}
	return false
}

// field identifies the field that a comparison reads.
type field uint8

const (
	fieldDocument field = iota
	fieldName
	fieldTitle
	fieldType
	fieldLanguage
	fieldMetadata
	fieldVersion
	fieldPage
	fieldCreated
)

// filterInput is the document that a filter is evaluated on.
type filterInput struct {
	*docMeta
	*storedDescription
}

// textComparison compares a text field.
type textComparison struct {
	field field
	op    operator
	value string
	like  pattern // for opHas
}

func (t *textComparison) get(d *filterInput) string {
	switch t.field {
	case fieldName:
		return d.name
	case fieldTitle:
		return d.title
	case fieldType:
		return d.mediaType
	case fieldLanguage:
		return d.language
	}
	return d.id
}

func (t *textComparison) match(d *filterInput, _ uint32) bool { return t.matchText(t.get(d)) }

func (t *textComparison) matchText(text string) bool {
	if t.op == opHas {
		return t.like.match(text)
	}
	return t.op.holds(strings.Compare(text, t.value))
}

// hasKey tests whether a metadata key is present.
type hasKey string

func (k hasKey) match(d *filterInput, _ uint32) bool {
	return d.lookup(string(k)) != nil
}

// numberComparison compares a number or a time. Values in [from, to] count as equal.
type numberComparison struct {
	field    field
	op       operator
	from, to int64
}

func (n *numberComparison) holds(value int64) bool {
	switch {
	case value < n.from:
		return n.op.holds(-1)
	case value > n.to:
		return n.op.holds(1)
	}
	return n.op.holds(0)
}

func (n *numberComparison) match(d *filterInput, page uint32) bool {
	switch n.field {
	case fieldVersion:
		return n.holds(d.version)
	case fieldPage:
		return n.holds(int64(page))
	}
	return d.created != 0 && n.holds(d.created)
}

// pattern is the operand of ":", in lower case and without its wildcards.
type pattern struct {
	text        string
	front, back bool // wildcard at the start, at the end
	literal     bool // written without wildcards
}

func newPattern(s string) pattern {
	p := pattern{text: foldCase(s)}
	p.text, p.front = strings.CutPrefix(p.text, "*")
	p.text, p.back = strings.CutSuffix(p.text, "*")
	if !p.front && !p.back {
		p.front, p.back, p.literal = true, true, true
	}
	return p
}

func (p pattern) match(s string) bool {
	if p.text == "" {
		return s != ""
	}
	s = foldCase(s)
	switch {
	case p.front && p.back:
		return strings.Contains(s, p.text)
	case p.front:
		return strings.HasSuffix(s, p.text)
	}
	return strings.HasPrefix(s, p.text)
}

// matchingChunks evaluates the filter over the live documents of a segment. It evaluates each
// chunk only if a condition refers to pages.
func (f *Filter) matchingChunks(s *segView) bitmap {
	out := newBitmap(s.seg.Chunks())
	for i := range s.seg.docs {
		if s.deadDocs.has(uint32(i)) {
			continue
		}
		d := filterInput{&s.seg.docs[i], s.seg.descs[i].Load()}
		from, to := s.seg.docStart[i], s.seg.docStart[i+1]
		if !f.paged {
			if f.root.match(&d, 0) {
				out.setRange(from, to)
			}
			continue
		}
		for c := from; c < to; c++ {
			if f.root.match(&d, s.seg.page(c)) {
				out.set(c)
			}
		}
	}
	return out
}
