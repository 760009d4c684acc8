package filter

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/celltext"
)

// percentage is an operand such as 15%, which is 0.15 for a fraction and 15 for any other percentage.
type percentage struct {
	number, fraction float64
	effect           effect

	// Releases up to 0.7.0 took only "15%" in quotes, and read it as 15 for any number. Without quotes, it has no
	// earlier meaning to keep.
	isUnquoted bool
}

// percentageOf returns nil for any other operand.
func (e effect) percentageOf(operand lexeme) *percentage {
	if !strings.HasSuffix(operand.text, "%") {
		return nil
	}
	plain, ok := PlainNumber(operand.text)
	if !ok {
		return nil
	}

	p := &percentage{effect: e, isUnquoted: operand.kind == tokWord}
	p.number, _ = strconv.ParseFloat(plain, 64)
	p.fraction, _ = strconv.ParseFloat(celltext.FractionOf(plain), 64)
	return p
}

// decides reports whether the percentage compares the plain numbers of a type. p may be nil.
func (p *percentage) decides(typ kb.ValueType) bool {
	return p != nil && (typ.Scale() == kb.ScaleFraction || p.isUnquoted && typ.Scale() == "")
}

// match compares a number for which the percentage decides. If its scale is unknown, a request guesses it, and a
// restriction hides what either scale would hide.
func (p *percentage) match(op operator, value string, typ kb.ValueType) bool {
	x, _ := strconv.ParseFloat(value, 64)
	asFraction, asNumber := op.holds(cmp.Compare(x, p.fraction)), op.holds(cmp.Compare(x, p.number))

	switch {
	case typ.Scale() == kb.ScaleFraction:
		return asFraction
	case p.effect == admits:
		return asFraction && asNumber
	case p.effect == excludes:
		return asFraction || asNumber
	case math.Abs(x) <= 1:
		return asFraction
	}
	return asNumber
}

// locate is [ValueCondition.Locate] for such a number.
func (p *percentage) locate(at Position) int {
	if at.typ.Scale() == kb.ScaleFraction {
		return cmp.Compare(at.number, p.fraction)
	}
	return 0
}

// DependsOnScale reports whether a filter compares a metadata key with a bare number, such as 0.2 or 20. What it
// matches then depends on how the key's percentages are stored.
func DependsOnScale(text, key string) bool {
	p := parser{lexer: lexer{text: text}}
	if p.advance() != nil {
		return false
	}

	_, err := p.expression()
	return err == nil && slices.Contains(p.numberKeys, key)
}

// noteOperand remembers a key if the current token is a bare number. Zero is the same on any scale.
func (p *parser) noteOperand(key string) {
	if _, isNumber := kb.NumberOf(p.tok.text); isNumber && strings.ContainsAny(p.tok.text, "123456789") {
		p.numberKeys = append(p.numberKeys, key)
	}
}
