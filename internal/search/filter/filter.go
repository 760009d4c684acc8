package filter

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/analysis"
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
//	date           the document's own date    like created
//	metadata.KEY   a value of the document    all; see below
//	metadata."K E" the same, any key          the same
//
// A metadata value that is text compares as text, and by order as a number when both
// sides are numbers or amounts such as $9.50 or 5 years. Words are in no order with a number.
// One with a type compares as what it is: a number with a number, a
// time with a time or a date, whatever its offset, a boolean with true or false; with
// anything else it is neither equal nor in any order. A date is a whole day in UTC.
//
// 15% compares with a percentage on any scale, see percent.go.
//
// A list matches if any of its items does, so = tests whether it contains a value. ANY is another
// name for IN, and ALL ["a", "b"] requires each value. On a list, : without * matches whole items,
// and in a record also their words. RANGE [25, 50] needs one item from 25 up to, and without, 50.
//
// IS is like =, but ignores case and extra spaces.
//
// The value of : may have * at either end and ignores case: "foo*" begins with,
// "*foo" ends with, "foo" and "*foo*" contain, "*" is present and not empty.
// metadata : "key" asks whether the key is there. != is the opposite of =, so it
// also matches documents that lack the field.
type Filter struct {
	root   Node
	paged  bool // refers to pages, so it is evaluated per chunk
	source string
	keys   []string // the metadata keys that it reads, sorted
}

// String returns a text that is equal only for filters with the same meaning. After [Parse], it is the parsed text.
func (f *Filter) String() string { return f.source }

// And returns a filter that matches what both filters match. Either may be nil. The parsed trees
// are joined, so nothing in the text of one can change the meaning of the other.
func (f *Filter) And(other *Filter) *Filter {
	if f == nil || other == nil {
		return cmp.Or(f, other)
	}
	return &Filter{
		root:   AllOf{f.root, other.root},
		paged:  f.paged || other.paged,
		source: "(" + f.source + ") AND (" + other.source + ")",
		keys:   sortedSet(slices.Concat(f.keys, other.keys)),
	}
}

// Or is like [Filter.And], and matches what either filter matches.
func (f *Filter) Or(other *Filter) *Filter {
	if f == nil || other == nil {
		return cmp.Or(f, other)
	}
	return &Filter{
		root:   AnyOf{f.root, other.root},
		paged:  f.paged || other.paged,
		source: "(" + f.source + ") OR (" + other.source + ")",
		keys:   sortedSet(slices.Concat(f.keys, other.keys)),
	}
}

func sortedSet(keys []string) []string {
	slices.Sort(keys)
	return slices.Compact(keys)
}

// RefersToPages reports whether the filter can match only some chunks of a document.
func (f *Filter) RefersToPages() bool { return f != nil && f.paged }

// Root returns the syntax tree.
func (f *Filter) Root() Node { return f.root }

// Keys returns the metadata keys that the filter reads, sorted. The filter may be nil.
func (f *Filter) Keys() []string {
	if f == nil {
		return nil
	}
	return f.keys
}

// Node is a condition on one chunk of a document. page is 0 if the chunk has none.
type Node interface {
	Match(d *Document, page uint32) bool
}

// AllOf is a conjunction.
type AllOf []Node

// Match implements [Node].
func (a AllOf) Match(d *Document, page uint32) bool {
	for _, n := range a {
		if !n.Match(d, page) {
			return false
		}
	}
	return true
}

// AnyOf is a disjunction.
type AnyOf []Node

// Match implements [Node].
func (a AnyOf) Match(d *Document, page uint32) bool {
	for _, n := range a {
		if n.Match(d, page) {
			return true
		}
	}
	return false
}

// Not is a negation.
type Not struct{ Node }

// Match implements [Node].
func (n Not) Match(d *Document, page uint32) bool { return !n.Node.Match(d, page) }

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

// textComparison compares a text field.
type textComparison struct {
	field Kind
	op    operator
	value string
	like  pattern // for opHas
}

func (t *textComparison) Match(d *Document, _ uint32) bool { return t.matchText(d.text(t.field)) }

// Column excludes a comparison that an empty text satisfies, because a column has no empty values.
func (t *textComparison) Column() (Field, bool) {
	return Field{Kind: t.field}, !t.matchText("")
}

func (t *textComparison) MatchValue(value string, _ kb.ValueType, _ bool) bool {
	return t.matchText(value)
}

func (t *textComparison) matchText(text string) bool {
	if t.op == opHas {
		return t.like.match(text)
	}
	return t.op.holds(strings.Compare(text, t.value))
}

// HasKey tests whether a metadata key is present.
type HasKey string

// Match implements [Node].
func (k HasKey) Match(d *Document, _ uint32) bool {
	return d.lookup(string(k)) != nil
}

// numberComparison compares a number or a time. Values in [from, to] count as equal.
type numberComparison struct {
	field    Kind
	op       operator
	from, to int64
}

func (n *numberComparison) holds(value int64) bool { return n.op.holds(locate(value, n.from, n.to)) }

func (n *numberComparison) Column() (Field, bool) { return Field{Kind: n.field}, n.field != KindPage }

func (n *numberComparison) MatchValue(value string, _ kb.ValueType, _ bool) bool {
	x, err := strconv.ParseInt(value, 10, 64)
	return err == nil && n.holds(x)
}

func (n *numberComparison) Match(d *Document, page uint32) bool {
	switch n.field {
	case KindVersion:
		return n.holds(d.Version)
	case KindPage:
		return n.holds(int64(page))
	case KindDate:
		return d.Date != 0 && n.holds(d.Date)
	}
	return d.Created != 0 && n.holds(d.Created)
}

// pattern is the operand of ":", in lower case and without its wildcards.
type pattern struct {
	text        string
	front, back bool // wildcard at the start, at the end
	literal     bool // written without wildcards
}

func newPattern(s string) pattern {
	p := pattern{text: analysis.FoldCase(s)}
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
	s = analysis.FoldCase(s)
	switch {
	case p.front && p.back:
		return strings.Contains(s, p.text)
	case p.front:
		return strings.HasSuffix(s, p.text)
	}
	return strings.HasPrefix(s, p.text)
}
