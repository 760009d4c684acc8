package figures

import (
	"math"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// A calculation of several steps cannot be guessed, because almost any number would follow from a passage. If it is
// written out, as in "(4,000 - 1,000) / 500 = 6 minutes", it can be checked.

// Limits that bound the time of a check.
const (
	maxEquations     = 20
	maxEquationBytes = 300 // on each side
)

var (
	equalsSign = lazyregexp.New(`[=≈]`)
	operator   = lazyregexp.New(`[-+×/()]`)
	hyphen     = lazyregexp.New(`(\pL)-(\pL)`)
	// timesSign is read before normalize, which takes an asterisk for emphasis.
	timesSign = lazyregexp.New(`([\d)%])\*([\d($€£])|(\S) [*x·] (\S)`)
	signs     = strings.NewReplacer("÷", "/", "–", "-", `\times`, "×", `\cdot`, "×", `\div`, "/")
)

// term is an operator, a parenthesis or a number.
type term struct {
	symbol string // "" for a number
	number figure
}

// provenBy returns the results of the correct equations of a text whose operands are given, and their constants.
func provenBy(text string, isGiven func(figure) bool, sources []*Source) (results, constants []figure) {
	if !equalsSign.MatchString(text) {
		return nil, nil
	}
	sides := equalsSign.Split(withOperators(text), maxEquations+1)

	isAvailable := func(f figure) bool { return isGiven(f) || anySupports(results, f) }
	for i, right := range sides[1:] {
		result, ok := resultOf(right[:min(len(right), maxEquationBytes)])
		if !ok {
			continue
		}

		// Where the expression begins is unknown, because the words before it may have numbers too.
		left := sides[i]
		terms := termsOf(left[max(0, len(left)-maxEquationBytes):])
		for start := range terms {
			if !evaluatesTo(terms[start:], result.amounts[0], sources) {
				continue
			}
			if used, ok := constantsOf(terms[start:], isAvailable); ok {
				results = append(results, result)
				constants = append(constants, used...)
				break
			}
		}
	}
	return results, constants
}

func anySupports(figures []figure, claimed figure) bool {
	return claimed.isOperand() && slices.ContainsFunc(figures, func(f figure) bool {
		return f.amounts[0].supports(claimed.amounts[0], nil)
	})
}

// resultOf returns the figure that the right side of an equation begins with.
func resultOf(side string) (figure, bool) {
	found := parse(side)
	if len(found) == 0 || found[0].amounts == nil {
		return figure{}, false
	}
	return found[0], true
}

// termsOf splits the left side of an equation. Of the text between two operators, it keeps the last figure.
func termsOf(side string) (out []term) {
	symbols := operator.FindAllString(side, -1)
	for i, text := range operator.Split(side, -1) {
		if found := parse(text); len(found) > 0 && found[len(found)-1].amounts != nil {
			out = append(out, term{number: found[len(found)-1]})
		}
		if i < len(symbols) {
			out = append(out, term{symbol: symbols[i]})
		}
	}
	return out
}

// constantsOf returns the numbers that need no source: conversion factors, the 1 of a percentage, and the divisor of
// a mean. It fails if another number is not given, or if the terms calculate nothing.
func constantsOf(terms []term, isGiven func(figure) bool) (constants []figure, ok bool) {
	given, converts := 0, false

	for i, t := range terms {
		if t.symbol != "" {
			continue
		}

		value := t.number.amounts[0].value
		switch {
		case isGiven(t.number):
			given++
		case isConversion(terms, i):
			converts = true
			constants = append(constants, t.number)
		case t.number.isCount() && (value == 1 || value == float64(given)):
			constants = append(constants, t.number)
		default:
			return nil, false
		}
	}
	return constants, given >= 2 || given == 1 && converts
}

// conversionFactors convert between units of time, and to percent.
var conversionFactors = []float64{7, 12, 24, 52, 60, 100, 365}

// isConversion reports whether term i is a conversion factor in a product or quotient, as in "365 / 4.2".
func isConversion(terms []term, i int) bool {
	f := terms[i].number
	if terms[i].symbol != "" || !f.isCount() || !slices.Contains(conversionFactors, f.amounts[0].value) {
		return false
	}

	multiplies := func(t term) bool { return t.symbol == "×" || t.symbol == "/" }
	isOperand := func(t term) bool { return t.symbol == "" || t.symbol == "(" || t.symbol == ")" }

	// "12/month" is a price, so the operator needs a second operand.
	follows := i >= 2 && multiplies(terms[i-1]) && isOperand(terms[i-2])
	precedes := i+2 < len(terms) && multiplies(terms[i+1]) && isOperand(terms[i+2])
	return follows || precedes
}

// conversionsIn returns the conversion factors of a statement, which may show a calculation without an equals sign.
func conversionsIn(statement string) (out []figure) {
	terms := termsOf(withOperators(statement))
	for i, t := range terms {
		if isConversion(terms, i) {
			out = append(out, t.number)
		}
	}
	return out
}

// withOperators normalizes a text, and gives each operator one spelling.
func withOperators(text string) string {
	text = timesSign.ReplaceAllString(signs.Replace(text), "$1$3 × $2$4")
	return hyphen.ReplaceAllString(normalize(text), "$1 $2")
}

// evaluatesTo reports whether an expression rounds to claimed.
func evaluatesTo(terms []term, claimed amount, sources []*Source) bool {
	e := expression{rest: terms}
	value := math.Abs(e.sum())
	if len(e.rest) > 0 || math.IsNaN(value) || math.IsInf(value, 0) {
		return false
	}

	if claimed.dimension == percent { // the expression may have multiplied by 100 or not
		return claimed.equals(value) || claimed.equals(100*value/claimed.factor)
	}
	return amount{value: value}.supports(claimed, impliedBy(sources, claimed))
}

// expression evaluates terms by recursive descent. A syntax error makes the value NaN.
type expression struct{ rest []term }

func (e *expression) take(symbol string) bool {
	if len(e.rest) == 0 || e.rest[0].symbol != symbol {
		return false
	}
	e.rest = e.rest[1:]
	return true
}

func (e *expression) sum() float64 {
	for value := e.product(); ; {
		switch {
		case e.take("+"):
			value += e.product()
		case e.take("-"):
			value -= e.product()
		default:
			return value
		}
	}
}

func (e *expression) product() float64 {
	for value := e.operand(); ; {
		switch {
		case e.take("×"):
			value *= e.operand()
		case e.take("/"):
			value /= e.operand()
		default:
			return value
		}
	}
}

func (e *expression) operand() float64 {
	terms := e.rest
	switch {
	case e.take("-"):
		return -e.operand()
	case e.take("("):
		if value := e.sum(); e.take(")") {
			return value
		}
	case e.take(""):
		a := terms[0].number.amounts[0]
		if a.dimension == percent {
			return a.value * a.factor / 100
		}
		return a.value * max(a.scale, 1)
	}
	return math.NaN()
}
