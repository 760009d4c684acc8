package filter

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

// The limits of a filter.
const (
	MaxBytes = 4 << 10 // of its text
	MaxDepth = 32      // nested parentheses and negations
	MaxTerms = 128     // comparisons, and values of IN
)

// The reasons of a [Error].
const (
	ReasonTooLong      = "FILTER_TOO_LONG"
	ReasonTooDeep      = "FILTER_TOO_DEEP"
	ReasonTooManyTerms = "FILTER_TOO_MANY_TERMS"
	ReasonSyntax       = "FILTER_SYNTAX"
	ReasonUnknownField = "FILTER_UNKNOWN_FIELD"
	ReasonBadOperator  = "FILTER_BAD_OPERATOR"
	ReasonBadValue     = "FILTER_BAD_VALUE"
)

// Error says what is wrong with a filter and where.
type Error struct {
	Reason   string // stable, one of the constants above
	Position int    // byte offset in the filter
	Message  string // human-readable
}

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("search: filter: at %d: %s", e.Position, e.Message)
}

// Parse parses a filter; see [Filter] for the syntax. Blank text gives nil, which matches
// everything. Errors are [*Error].
func Parse(text string) (*Filter, error) { return parse(text, selects) }

func parse(text string, e effect) (*Filter, error) {
	if len(text) > MaxBytes {
		return nil, &Error{ReasonTooLong, MaxBytes, fmt.Sprintf("longer than %d bytes", MaxBytes)}
	}
	p := parser{lexer: lexer{text: text}, effect: e}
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
		return nil, p.fail(ReasonSyntax, "expected AND, OR or the end of the filter")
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

	numberKeys []string // see [DependsOnScale]

	effect effect // of a comparison at this place
}

func (p *parser) fail(reason, message string) *Error {
	return &Error{Reason: reason, Position: p.tok.at, Message: message}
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
func (p *parser) expression() (Node, error) {
	return p.chain("AND", p.factor, func(n []Node) Node { return AllOf(n) })
}

// factor = term {"OR" term}
func (p *parser) factor() (Node, error) {
	return p.chain("OR", p.term, func(n []Node) Node { return AnyOf(n) })
}

func (p *parser) chain(word string, part func() (Node, error), join func([]Node) Node) (Node, error) {
	first, err := part()
	if err != nil {
		return nil, err
	}
	nodes := []Node{first}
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
func (p *parser) term() (Node, error) {
	negated := p.tok.kind == tokMinus || p.tok.kind == tokWord && p.tok.text == "NOT"
	if !negated && p.tok.kind != tokOpen {
		return p.comparison()
	}
	p.depth++
	if p.depth > MaxDepth {
		return nil, p.fail(ReasonTooDeep, fmt.Sprintf("nested deeper than %d", MaxDepth))
	}
	defer func() { p.depth-- }()
	if err := p.advance(); err != nil {
		return nil, err
	}
	if negated {
		p.effect = p.effect.negated()
		n, err := p.term()
		p.effect = p.effect.negated()
		return Not{n}, err
	}
	n, err := p.expression()
	if err != nil {
		return nil, err
	}
	if p.tok.kind != tokClose {
		return nil, p.fail(ReasonSyntax, `expected ")"`)
	}
	return n, p.advance()
}

// comparison = field (operator | "IS") value | field ("IN" | "ANY" | "ALL" | "RANGE") "[" value {"," value} "]"
func (p *parser) comparison() (Node, error) {
	name := p.tok
	if name.kind != tokWord || isReserved(name.text) {
		return nil, p.fail(ReasonSyntax, "expected a field name")
	}
	f, key, ok := fieldOf(name.text)
	if name.text == quotedKeyPrefix && p.atQuote() {
		if err := p.advance(); err != nil {
			return nil, err
		}
		f, key, ok = KindMetadata, p.tok.text, p.tok.text != ""
	}
	if !ok {
		return nil, p.fail(ReasonUnknownField, fmt.Sprintf("unknown field %q", name.text))
	}
	p.paged = p.paged || f == KindPage
	if err := p.advance(); err != nil {
		return nil, err
	}
	op := p.tok
	isWordOperator := op.kind == tokWord && slices.Contains([]string{"IN", "ANY", "ALL", "RANGE", "IS"}, op.text)
	if op.kind != tokOperator && !isWordOperator {
		return nil, p.fail(ReasonSyntax, "expected an operator")
	}
	p.lexer.value = true
	if err := p.advance(); err != nil {
		return nil, err
	}

	switch op.text {
	case "IN", "ANY", "ALL":
		return p.list(f, key, op)
	case "RANGE":
		return p.bounds(key, op)
	}
	return p.value(f, key, op)
}

// bounds reads the operand of RANGE.
func (p *parser) bounds(key string, op lexeme) (Node, error) {
	if key == "" {
		return nil, &Error{ReasonBadOperator, op.at, "RANGE applies only to metadata.KEY"}
	}

	var bounds []lexeme
	err := p.eachItem(func() error {
		bounds = append(bounds, p.tok)
		p.noteOperand(key)
		return cmp.Or(p.expectValue(), p.advance())
	})
	if err != nil {
		return nil, err
	}
	if len(bounds) != 2 {
		return nil, &Error{ReasonBadValue, op.at, "RANGE takes two values, such as [25, 50]"}
	}

	p.keys = append(p.keys, key)
	return p.effect.rangeNode(key, bounds[0], bounds[1]), nil
}

// atQuote reports whether a string follows without a space.
func (p *parser) atQuote() bool {
	return p.pos < len(p.text) && (p.text[p.pos] == '"' || p.text[p.pos] == '\'')
}

// expectValue checks and counts the current token as a value.
func (p *parser) expectValue() error {
	p.terms++
	if p.terms > MaxTerms {
		return p.fail(ReasonTooManyTerms, fmt.Sprintf("more than %d terms", MaxTerms))
	}
	if p.tok.kind != tokString && (p.tok.kind != tokWord || isReserved(p.tok.text)) {
		return p.fail(ReasonSyntax, "expected a value")
	}
	return nil
}

// value reads one value and makes the comparison.
func (p *parser) value(f Kind, key string, op lexeme) (Node, error) {
	if err := p.expectValue(); err != nil {
		return nil, err
	}
	n, err := p.compare(f, key, op)
	if err != nil {
		return nil, err
	}
	return n, p.advance()
}

func (p *parser) list(f Kind, key string, op lexeme) (Node, error) {
	all := op.text == "ALL"
	op.text = "="

	var nodes []Node
	err := p.eachItem(func() error {
		n, err := p.value(f, key, op)
		nodes = append(nodes, n)
		return err
	})
	if all {
		return AllOf(nodes), err
	}
	return AnyOf(nodes), err
}

// eachItem reads a list in brackets. read consumes one value.
func (p *parser) eachItem(read func() error) error {
	if p.tok.kind != tokOpenList {
		return p.fail(ReasonSyntax, `expected "["`)
	}

	for {
		if err := p.advance(); err != nil {
			return err
		}
		if err := read(); err != nil {
			return err
		}

		switch p.tok.kind {
		case tokComma:
		case tokCloseList:
			return p.advance()
		default:
			return p.fail(ReasonSyntax, `expected "," or "]"`)
		}
	}
}

// compare makes the node for field, operator and the current token.
func (p *parser) compare(f Kind, key string, op lexeme) (Node, error) {
	value := p.tok.text
	if f == KindMetadata && key == "" {
		if op.text != ":" {
			return nil, &Error{ReasonBadOperator, op.at, `metadata supports only ":"; use metadata.KEY`}
		}
		p.keys = append(p.keys, value)
		if p.effect == excludes {
			return AnyOf{HasKey(value), newNestedText(value, "")}, nil
		}
		return HasKey(value), nil
	}
	if f == KindMetadata {
		p.keys = append(p.keys, key)
		p.noteOperand(key)
	}

	o, negated := operatorOf(op.text)
	effect := p.effect
	if negated {
		effect = effect.negated()
	}

	var n Node
	switch {
	case op.text == "IS" && f == KindMetadata:
		n = effect.withOtherReadings(
			effect.anySpelling(Field{f, key}, p.tok),
			newMetadataComparison(key, opEqual, value),
		)
	case op.text == "IS" && f < KindVersion:
		n = effect.anySpelling(Field{f, key}, p.tok)
	case f == KindMetadata:
		m := effect.comparison(key, o, p.tok)
		n = effect.withOtherReadings(effect.withVersionOrder(effect.metadataNode(m), m), m)
	case f < KindVersion:
		n = effect.textNode(&textComparison{field: f, op: o, value: value, like: newPattern(value)})
	case o == opHas:
		return nil, &Error{ReasonBadOperator, op.at, `":" applies only to text fields`}
	default:
		from, to, err := p.number(f, value)
		if err != nil {
			return nil, err
		}
		n = &numberComparison{field: f, op: o, from: from, to: to}
	}
	if negated {
		return Not{n}, nil
	}
	return n, nil
}

func (p *parser) number(f Kind, value string) (from, to int64, err error) {
	if f == KindCreated || f == KindDate {
		from, to, ok := parseTimeRange(value)
		if !ok {
			return 0, 0, p.fail(ReasonBadValue, `expected a date or a timestamp such as "2026-01-31T12:00:00Z"`)
		}
		return Nanos(from), Nanos(to), nil
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return 0, 0, p.fail(ReasonBadValue, "expected an integer")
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

func isReserved(word string) bool {
	switch word {
	case "AND", "OR", "NOT", "IN":
		return true
	}
	return false
}
