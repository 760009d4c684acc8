package search

import (
	"fmt"
	"strconv"
	"strings"
)

// The limits of a filter.
const (
	MaxFilterBytes = 4 << 10 // of its text
	MaxFilterDepth = 32      // nested parentheses and negations
	MaxFilterTerms = 128     // comparisons, and values of IN
)

// The reasons of a [FilterError].
const (
	FilterTooLong      = "FILTER_TOO_LONG"
	FilterTooDeep      = "FILTER_TOO_DEEP"
	FilterTooManyTerms = "FILTER_TOO_MANY_TERMS"
	FilterSyntax       = "FILTER_SYNTAX"
	FilterUnknownField = "FILTER_UNKNOWN_FIELD"
	FilterBadOperator  = "FILTER_BAD_OPERATOR"
	FilterBadValue     = "FILTER_BAD_VALUE"
)

// FilterError says what is wrong with a filter and where.
type FilterError struct {
	Reason   string // stable, one of the constants above
	Position int    // byte offset in the filter
	Message  string // human-readable
}

// Error implements error.
func (e *FilterError) Error() string {
	return fmt.Sprintf("search: filter: at %d: %s", e.Position, e.Message)
}

// ParseFilter parses a filter; see [Filter] for the syntax. Blank text gives nil, which matches
// everything. Errors are [*FilterError].
func ParseFilter(text string) (*Filter, error) {
	if len(text) > MaxFilterBytes {
		return nil, &FilterError{FilterTooLong, MaxFilterBytes, fmt.Sprintf("longer than %d bytes", MaxFilterBytes)}
	}
	p := parser{lexer: lexer{text: text}}
	if err := p.advance(); err != nil {
		return nil, err
	}
	if p.tok.kind == tokEnd {
		return nil, nil // no filter is not a failure
	}
	root, err := p.expression()
	if err != nil {
		return nil, err
	}
	if p.tok.kind != tokEnd {
		return nil, p.fail(FilterSyntax, "expected AND, OR or the end of the filter")
	}
	return &Filter{root: root, paged: p.paged, source: text, keys: sortedSet(p.keys)}, nil
}

type parser struct {
	lexer
	tok   lexeme
	depth int
	terms int
	paged bool
	keys  []string
}

func (p *parser) fail(reason, message string) *FilterError {
	return &FilterError{Reason: reason, Position: p.tok.at, Message: message}
}

func (p *parser) advance() error {
	tok, err := p.next()
	if err != nil {
		return err
	}
	p.tok = tok
	return nil
}

// expression = factor {"AND" factor}
func (p *parser) expression() (node, error) {
	return p.chain("AND", p.factor, func(n []node) node { return allOf(n) })
}

// factor = term {"OR" term}
func (p *parser) factor() (node, error) {
	return p.chain("OR", p.term, func(n []node) node { return anyOf(n) })
}

func (p *parser) chain(word string, part func() (node, error), join func([]node) node) (node, error) {
	first, err := part()
	if err != nil {
		return nil, err
	}
	nodes := []node{first}
	for p.tok.kind == tokWord && p.tok.text == word {
		if err := p.advance(); err != nil {
			return nil, err
		}
		n, err := part()
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	if len(nodes) == 1 {
		return first, nil
	}
	return join(nodes), nil
}

// term = ("NOT" | "-") term | "(" expression ")" | comparison
func (p *parser) term() (node, error) {
	negated := p.tok.kind == tokMinus || p.tok.kind == tokWord && p.tok.text == "NOT"
	if !negated && p.tok.kind != tokOpen {
		return p.comparison()
	}
	if p.depth++; p.depth > MaxFilterDepth {
		return nil, p.fail(FilterTooDeep, fmt.Sprintf("nested deeper than %d", MaxFilterDepth))
	}
	defer func() { p.depth-- }()
	if err := p.advance(); err != nil {
		return nil, err
	}
	if negated {
		n, err := p.term()
		return not{n}, err
	}
	n, err := p.expression()
	if err != nil {
		return nil, err
	}
	if p.tok.kind != tokClose {
		return nil, p.fail(FilterSyntax, `expected ")"`)
	}
	return n, p.advance()
}

// comparison = field operator value | field ("IN" | "ANY" | "ALL") "[" value {"," value} "]"
func (p *parser) comparison() (node, error) {
	name := p.tok
	if name.kind != tokWord || isReserved(name.text) {
		return nil, p.fail(FilterSyntax, "expected a field name")
	}
	f, key, ok := fieldOf(name.text)
	if name.text == quotedKeyPrefix && p.atQuote() {
		if err := p.advance(); err != nil {
			return nil, err
		}
		f, key, ok = fieldMetadata, p.tok.text, p.tok.text != ""
	}
	if !ok {
		return nil, p.fail(FilterUnknownField, fmt.Sprintf("unknown field %q", name.text))
	}
	p.paged = p.paged || f == fieldPage
	if err := p.advance(); err != nil {
		return nil, err
	}
	op := p.tok
	takesList := op.kind == tokWord && (op.text == "IN" || op.text == "ANY" || op.text == "ALL")
	if op.kind != tokOperator && !takesList {
		return nil, p.fail(FilterSyntax, "expected an operator")
	}
	if err := p.advance(); err != nil {
		return nil, err
	}
	if takesList {
		return p.list(f, key, op)
	}
	return p.value(f, key, op)
}

// quotedKeyPrefix precedes a quoted metadata key.
const quotedKeyPrefix = "metadata."

// atQuote reports whether a string follows without a space.
func (p *parser) atQuote() bool {
	return p.pos < len(p.text) && (p.text[p.pos] == '"' || p.text[p.pos] == '\'')
}

// value reads one value and makes the comparison.
func (p *parser) value(f field, key string, op lexeme) (node, error) {
	if p.terms++; p.terms > MaxFilterTerms {
		return nil, p.fail(FilterTooManyTerms, fmt.Sprintf("more than %d terms", MaxFilterTerms))
	}
	if p.tok.kind != tokString && (p.tok.kind != tokWord || isReserved(p.tok.text)) {
		return nil, p.fail(FilterSyntax, "expected a value")
	}
	n, err := p.compare(f, key, op)
	if err != nil {
		return nil, err
	}
	return n, p.advance()
}

func (p *parser) list(f field, key string, op lexeme) (node, error) {
	all := op.text == "ALL"
	op.text = "="
	if p.tok.kind != tokOpenList {
		return nil, p.fail(FilterSyntax, `expected "["`)
	}
	var nodes anyOf
	for {
		if err := p.advance(); err != nil {
			return nil, err
		}
		n, err := p.value(f, key, op)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
		switch p.tok.kind {
		case tokComma:
		case tokCloseList:
			if all {
				return allOf(nodes), p.advance()
			}
			return nodes, p.advance()
		default:
			return nil, p.fail(FilterSyntax, `expected "," or "]"`)
		}
	}
}

// compare makes the node for field, operator and the current token.
func (p *parser) compare(f field, key string, op lexeme) (node, error) {
	value := p.tok.text
	if f == fieldMetadata && key == "" {
		if op.text != ":" {
			return nil, &FilterError{FilterBadOperator, op.at, `metadata supports only ":"; use metadata.KEY`}
		}
		p.keys = append(p.keys, value)
		return hasKey(value), nil
	}
	o, negated := operatorOf(op.text)
	var n node
	switch {
	case f == fieldMetadata:
		n, p.keys = newMetadataComparison(key, o, value), append(p.keys, key)
	case f < fieldVersion:
		n = &textComparison{field: f, op: o, value: value, like: newPattern(value)}
	case o == opHas:
		return nil, &FilterError{FilterBadOperator, op.at, `":" applies only to text fields`}
	default:
		from, to, err := p.number(f, value)
		if err != nil {
			return nil, err
		}
		n = &numberComparison{field: f, op: o, from: from, to: to}
	}
	if negated {
		return not{n}, nil
	}
	return n, nil
}

func (p *parser) number(f field, value string) (from, to int64, err error) {
	if f == fieldCreated {
		from, to, ok := parseTimeRange(value)
		if !ok {
			return 0, 0, p.fail(FilterBadValue, `expected a date or a timestamp such as "2026-01-31T12:00:00Z"`)
		}
		return nanos(from), nanos(to), nil
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return 0, 0, p.fail(FilterBadValue, "expected an integer")
	}
	return n, n, nil
}

func operatorOf(s string) (o operator, negated bool) {
	switch s {
	case "!=":
		return opEqual, true
	case "<":
		return opLess, false
	case "<=":
		return opLessEqual, false
	case ">":
		return opGreater, false
	case ">=":
		return opGreaterEqual, false
	case ":":
		return opHas, false
	}
	return opEqual, false
}

func fieldOf(name string) (f field, key string, ok bool) {
	switch name {
	case "document":
		return fieldDocument, "", true
	case "name":
		return fieldName, "", true
	case "title":
		return fieldTitle, "", true
	case "type":
		return fieldType, "", true
	case "language":
		return fieldLanguage, "", true
	case "version":
		return fieldVersion, "", true
	case "page":
		return fieldPage, "", true
	case "created":
		return fieldCreated, "", true
	case "metadata":
		return fieldMetadata, "", true
	}
	key, ok = strings.CutPrefix(name, "metadata.")
	return fieldMetadata, key, ok && key != ""
}

func isReserved(word string) bool {
	switch word {
	case "AND", "OR", "NOT", "IN":
		return true
	}
	return false
}
