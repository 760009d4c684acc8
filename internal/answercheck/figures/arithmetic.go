package figures

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/lazyregexp"
)

// Almost any number follows from some pair in a large table. So operands must be in the statement itself, in earlier
// statements, or in the rows and sentences that share a figure or the most words with it. Unless they are in the
// statement, it must also name the operation, or have a result that is too precise to match by chance.
const (
	maxRows       = 4
	maxOperands   = 12 // of one group
	maxCompared   = 6  // operands of one kind from earlier statements
	maxDerived    = 50 // figures of one statement
	preciseDigits = 5
)

// operations is a set of arithmetic operations.
type operations uint8

const (
	difference operations = 1 << iota
	sum
	mean
	ratio
	product
	anyOperation = 1<<iota - 1
)

var operationWords = map[operations]*lazyregexp.Regexp{
	difference: lazyregexp.New(
		`\b(?:chang|differ|[id][ne]creas|gr[eo]w|r[io]se|f[ae]ll|drop|declin|reduc|more|less|fewer|higher|lower|longer|shorter|up\b|down\b|remain|stieg|sank|mehr|weniger)`,
	),
	sum:  lazyregexp.New(`\b(?:total|sum|together|combined|altogether|both|insgesamt|zusammen)`),
	mean: lazyregexp.New(`\b(?:average|mean|durchschnitt|moyenne|promedio)`),
	ratio: lazyregexp.New(
		`\b(?:ratio|proportion|share|percentage|fraction|margin|times|per|each|anteil)\b|(?:%|percent) of`,
	),
	product: lazyregexp.New(`\b(?:in total|times|insgesamt)\b|×`),
}

// group is a set of operands that may be combined. Their values have signs.
type group struct {
	operands []amount
	allowed  operations
}

// derive moves the open figures of a statement that follow by arithmetic to the known ones.
func (c Context) derive(statement string, open, known []figure, sources []*Source) (stillOpen, nowKnown []figure) {
	if len(open) == 0 || len(open) > maxDerived {
		return open, known
	}

	var named operations
	for op, words := range operationWords {
		if words.MatchString(strings.ToLower(statement)) {
			named |= op
		}
	}
	rows := closestRows(statement, sources)
	anchored := anchoredPairs(known, sources)
	asked := operandsOf(parse(normalize(c.Question)))
	earlier := c.Earlier.citing(sources)

	follows := func(f figure) bool {
		if !f.isOperand() {
			return false
		}
		claimed, allowed := f.amounts[0], named
		if claimed.hasDigits(preciseDigits) {
			allowed = anyOperation
		}

		groups := append([]group{{operandsOf(known), anyOperation}}, groupsOf(rows, allowed)...)
		if isDigit := claimed.step == 1 && claimed.value < 10; !isDigit { // a digit follows from too many pairs
			for _, pair := range anchored {
				groups = append(groups, group{pair, allowed})
			}
			if earlier != nil {
				groups = append(groups, comparisons(slices.Concat(earlier, entriesOf(known, nil)), allowed)...)
			}
		}

		var ok bool
		implied := impliedBy(sources, claimed)
		if f.exact, ok = firstResult(groups, claimed, implied); ok {
			known = append(known, f)
			return true
		}
		return slices.ContainsFunc(asked, func(premise amount) bool {
			_, ok := firstResult(pairsWith(premise, rows), claimed, implied)
			return ok
		})
	}

	// A result may stand before its operands, as the share does in "25% of the 400 votes".
	before := len(open)
	if open = slices.DeleteFunc(open, follows); len(open) < before {
		open = slices.DeleteFunc(open, follows)
	}
	return open, known
}

func firstResult(groups []group, claimed amount, implied []float64) (exact float64, ok bool) {
	for _, g := range groups {
		if exact, ok := g.result(claimed, implied); ok {
			return exact, true
		}
	}
	return 0, false
}

// impliedBy returns the scales that the numbers of sources may have without stating one.
func impliedBy(sources []*Source, claimed amount) (scales []float64) {
	for _, s := range sources {
		scales = append(scales, s.impliedScales(claimed, true)...)
	}
	return scales
}

// anchoredPairs pairs each known figure with its neighbors in the rows that have it. For "up 80 basis points to 24.2%",
// that finds the earlier rate, whatever the row is called.
func anchoredPairs(known []figure, sources []*Source) (pairs [][]amount) {
	for _, anchor := range operandsOf(known) {
		if anchor.value = math.Abs(anchor.value); !anchor.hasDigits(2) {
			continue
		}

		for _, s := range sources {
			for _, r := range s.rows {
				operands := operandsOf(r.figures)
				at := slices.IndexFunc(operands, func(a amount) bool {
					a.value = math.Abs(a.value)
					return a.supports(anchor, s.impliedScales(anchor, r.columns[0] > 0))
				})
				if at > 0 {
					pairs = append(pairs, operands[at-1:at+1])
				}
				if at >= 0 && at+1 < len(operands) {
					pairs = append(pairs, operands[at:at+2])
				}
				if len(pairs) >= maxOperands {
					return pairs
				}
			}
		}
	}
	return pairs
}

func (f figure) isOperand() bool { return f.amounts != nil && !f.isYear() }

func (f figure) isYear() bool { return len(f.text) == len("2000") && f.amounts[0].isYear() }

func operandsOf(figures []figure) (out []amount) {
	for _, f := range figures {
		if f.isOperand() && len(out) < maxOperands {
			a := f.amounts[0]
			if f.negative {
				a.value = -a.value
			}
			out = append(out, a)
		}
	}
	return out
}

func pairsWith(premise amount, rows []row) (out []group) {
	for _, r := range rows {
		for _, a := range operandsOf(r.figures) {
			out = append(out, group{[]amount{a, premise}, product | difference | sum})
		}
	}
	return out
}

// stemsOf returns the distinct beginnings of the words of a text.
func stemsOf(text string) map[string]bool {
	const shortest, stem = 3, 5
	out := make(map[string]bool)
	for word := range strings.FieldsFuncSeq(strings.ToLower(text), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	}) {
		word = strings.TrimSuffix(word, "s")
		if len(word) >= shortest && word != "the" && word != "and" && (len(word) > shortest || word[0] > '9') {
			out[word[:min(len(word), stem)]] = true
		}
	}
	return out
}

// closestRows returns the rows with operands whose words are most like those of the statement.
func closestRows(statement string, sources []*Source) (rows []row) {
	wanted, scores := stemsOf(statement), make(map[string]float64)
	for _, s := range sources {
		for _, r := range s.rows {
			if operandsOf(r.figures) == nil {
				continue
			}
			stems, shared := stemsOf(r.text), 0.0
			for stem := range stems {
				if wanted[stem] {
					shared++
				}
			}
			if shared == 0 && (len(stems) == 0 || stems["total"]) { // a total is named by its table
				shared = 0.5
			}
			rows, scores[r.text] = append(rows, r), shared*shared/float64(len(stems)+1)
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(scores[b.text], scores[a.text]) })
	return rows[:min(len(rows), maxRows)]
}

// groupsOf returns each row, and each column across the rows.
func groupsOf(rows []row, allowed operations) (out []group) {
	columns := make(map[int][]figure)
	for _, r := range rows {
		out = append(out, group{operandsOf(r.figures), allowed})
		for i, f := range r.figures {
			columns[r.columns[i]] = append(columns[r.columns[i]], f)
		}
	}
	for _, figures := range columns {
		out = append(out, group{operandsOf(figures), allowed})
	}
	return out
}

// result reports whether a claimed amount results from two operands, or is the sum or mean of consecutive ones.
// It returns the result before rounding.
func (g group) result(claimed amount, implied []float64) (exact float64, ok bool) {
	for i, a := range g.operands {
		is := func(op operations, value float64) bool {
			if g.allowed&op == 0 || math.IsInf(value, 0) {
				return false
			}
			exact, ok = amount{value: math.Abs(value), scale: a.scale, unit: a.unit}.match(claimed, implied)
			return ok
		}
		isShare := func(op operations, value float64) bool {
			if claimed.dimension == percent {
				value *= 100 / claimed.factor
			} else if op != ratio || claimed.scale != 0 {
				return false
			}
			exact = math.Abs(value)
			return g.allowed&op != 0 && !math.IsInf(value, 0) && claimed.equals(exact)
		}
		if a.dimension == clock {
			a.unit = units["hours"]
		}

		x, total := a.value, a.value
		for j, b := range g.operands {
			y, addable := b.in(a)

			// "$9 million over 3 stores" keeps its unit, and "30 for, 10 against" are the parts of a whole.
			isRate := a.unit != b.unit && a.unit == claimed.unit || a.scale != 0 && b.scale == 0
			areParts := addable && claimed.dimension == percent && a.dimension != percent && (j == i+1 || j == i-1)

			switch {
			case i == j:
			case b.dimension == percent && a.dimension != percent:
				y /= 100
				if is(product, x*y) || is(product, x*(1+y)) || is(product, x*(1-y)) {
					return exact, true
				}
			case a.dimension == percent && b.dimension == percent && g.yieldsPercentProduct(a, b, claimed):
				return claimed.value, true
			case is(product, x*b.value), isShare(ratio, x/y):
				return exact, true
			case isRate && a.dimension != percent && b.scale == 0 && is(ratio, x/b.value):
				return exact, true
			case areParts && isShare(ratio, x/(x+y)):
				return exact, true
			case addable && (is(difference, x-y) || is(sum, x+y) || is(mean, (x+y)/2) || isShare(difference, (x-y)/y)):
				return exact, true
			case addable && j > i:
				total += y
				if is(sum, total) || is(mean, total/float64(j-i+1)) {
					return exact, true
				}
			}
		}
	}
	return 0, false
}

// yieldsPercentProduct reports whether claimed is a percentage of a percentage, or two changes in a row.
func (g group) yieldsPercentProduct(a, b, claimed amount) bool {
	if claimed.dimension != percent || g.allowed&(product|ratio) == 0 {
		return false
	}

	x, y := math.Abs(a.value)*a.factor/100, math.Abs(b.value)*b.factor/100
	shares := []float64{x * y, (1+x)*(1+y) - 1, 1 - (1-x)*(1-y)}
	return slices.ContainsFunc(shares, func(share float64) bool { return claimed.equals(100 * share / claimed.factor) })
}

// in returns the value of a in the scale and unit of other, and whether the two can be added.
func (a amount) in(other amount) (value float64, addable bool) {
	if value = a.value; a.scale != 0 && other.scale != 0 {
		value *= a.scale / other.scale
	}
	if a.dimension != "" && a.dimension == other.dimension {
		return value * a.factor / other.factor, true
	}
	return value, a.dimension == "" || other.dimension == "" || a.dimension == clock
}
