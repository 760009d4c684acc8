package sheet

import (
	"math"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// No sign of a total is enough by itself. A payment equals its invoices, revenue equals cost plus profit, and a lab
// measures "Total cholesterol". The signs are:
//   - arithmetic: the row adds up;
//   - a label: it says "Total", or has no name at all;
//   - shape: it follows the rows that have a date or id, and lacks one;
//   - a SUM formula, which is both arithmetic and the author's word for it.

// decide gives each row its final verdict.
func (f *finder) decide() {
	for row, r := range f.rows {
		if len(f.amountsOf(row, nil)) == 0 && f.labels[row] != labelTotal {
			continue
		}

		addsUp := f.verdicts[row] >= isSum
		hasFormula := r.Has(func(c core.Cell) bool { return c.IsSum })
		hasTwoSigns := hasFormula || f.verdicts[row] == isTotal || addsUp && f.labels[row].namesSum() ||
			f.labels[row] == labelTotal && f.isFooter(row) || f.isAverage(row)

		switch {
		case hasTwoSigns && !f.hasOwnKey(row):
			if !addsUp && f.labels[row] != labelAverage {
				f.addTotal(row, 0)
			}
			f.verdicts[row] = isTotal
		case hasTwoSigns, addsUp, f.isNamedLikeTotal(row):
			f.verdicts[row] = isDoubtful
		}
	}

	f.totals = slices.DeleteFunc(f.totals, func(t total) bool { return f.verdicts[t.row] != isTotal })
	f.doubtClosingRow()
}

// isNamedLikeTotal reports whether the label of a row that does not add up is worth a doubt. "Total Recall" is not,
// if it is as complete as the rows above it and has a smaller number.
func (f *finder) isNamedLikeTotal(row int) bool {
	switch l := f.labels[row]; {
	case l < labelHint, f.hasOwnKey(row):
		return false
	case slices.ContainsFunc(f.rows[row].Cells, NamesTotal), f.lacksKey(row):
		return true
	case l == labelHint:
		return false
	case row == 0, f.isSparser(row):
		return true
	case l == labelAverage:
		return len(f.amounts) > 1 // unlike the answer "Average" of a survey
	}

	present := f.amountsOf(row, nil)
	larger := count(present, func(i int) bool {
		values := f.amounts[i].values
		return math.Abs(values[row]) >= math.Abs(values[row-1])
	})
	return 2*larger > len(present)
}

// isAverage reports whether one of the last rows is labelled as the average of the data above it, and is that.
func (f *finder) isAverage(row int) bool {
	const minParts, maxFooterRows = 3, 5
	if f.labels[row] != labelAverage || row < len(f.rows)-maxFooterRows {
		return false
	}

	return slices.ContainsFunc(f.amounts, func(a *amounts) bool {
		parts := slices.DeleteFunc(f.dataRows(), func(part int) bool {
			return part >= row || TextAt(f.rows[part].Cells, a.column) == ""
		})
		return len(parts) >= minParts && a.values[row] != 0 &&
			a.addsUp(a.values[row], a.sum(parts)/float64(len(parts)), 0)
	})
}

func (g *grid) isSparser(row int) bool {
	return row > 0 && core.Filled(g.rows[row].Cells) < core.Filled(g.rows[row-1].Cells)
}

var (
	// idPattern matches INV-101 and J7.
	idPattern = lazyregexp.New(`^#?\pL+[-_/]?\d[\w/-]*$`)
	// idName and dateName match the names of columns that have ids or dates, whatever their notation.
	idName = lazyregexp.New(
		`(?i)(?:^|\PL)(?:id|ref|reference)$|\pL (?:code|no\.?|nr\.?|#)$|^(?:account|konto|entry|voucher|beleg)$`)
	dateName = lazyregexp.New(`(?i)^(?:\pL+[ _])?date$|datum$`)

	bookingWords = wordSet("debit credit dr cr payment soll haben zahlung débit crédit paiement debe haber pago")
)

// key is a column of dates or ids.
type key struct {
	column int
	isDate bool
	counts map[string]int // of the rows with each value; made on first use
}

// newKey returns nil unless a column has dates or ids.
func newKey(column int, name string, sample []Cell) *key {
	const maxCells = 50

	// One date for all rows is that of a report, and makes none of them a booking.
	varies := slices.ContainsFunc(sample, func(c Cell) bool { return c != sample[0] })

	sample = sample[:min(len(sample), maxCells)]
	areMostly := func(matches func(string) bool) bool {
		return 2*count(sample, func(c Cell) bool { return matches(c.Text) }) > len(sample)
	}

	switch {
	case !areMostly(hasDigit):
	case dateName.MatchString(name), areMostly(isDay):
		return &key{column: column, isDate: varies}
	case idName.MatchString(name), areMostly(idPattern.MatchString):
		return &key{column: column}
	}
	return nil
}

func hasDigit(text string) bool { return strings.ContainsAny(text, "0123456789") }

// keyAt returns the date or id of a row, or "". "Total 2026" is none.
func (g *grid) keyAt(row int, k *key) string {
	if text := TextAt(g.rows[row].Cells, k.column); hasDigit(text) && labelOfText(text) == labelOther {
		return text
	}
	return ""
}

// lacksKey reports whether the table has dates or ids, and a row has none.
func (g *grid) lacksKey(row int) bool {
	return len(g.keys) > 0 && !slices.ContainsFunc(g.keys, func(k *key) bool { return g.keyAt(row, k) != "" })
}

// isFooter reports whether a row lacks a date or id, and no row with one follows directly. Among bookings, it may be
// pending, or have the date of the row above.
func (g *grid) isFooter(row int) bool {
	next := row + 1
	endsSection := next == len(g.rows) || g.lacksKey(next) || g.rows[next].Number > g.rows[row].Number+1
	return g.lacksKey(row) && endsSection
}

// hasOwnKey reports whether a row has a date or id. The plain total of a day or an invoice shares that of its parts.
func (g *grid) hasOwnKey(row int) bool {
	isPlainLabel := func(text string) bool { return NamesTotal(text) || labelOfText(text) == labelHint }

	return slices.ContainsFunc(g.keys, func(k *key) bool {
		value := g.keyAt(row, k)
		if value == "" || !slices.ContainsFunc(g.rows[row].Cells, isPlainLabel) {
			return value != ""
		}

		if k.counts == nil {
			k.counts = make(map[string]int)
			for _, r := range g.rows {
				k.counts[TextAt(r.Cells, k.column)]++
			}
		}
		return k.counts[value] <= 2 // a total has at least two parts
	})
}

// namesBooking reports whether a row calls itself a payment, a debit or a credit. Those are meant to equal others.
func (g *grid) namesBooking(row int) bool {
	return g.labels[row] == labelOther &&
		slices.ContainsFunc(
			shownTexts(g.rows[row]),
			func(text string) bool { return bookingWords[strings.ToLower(text)] },
		)
}

// isBooking reports whether arithmetic says nothing about a row. That also holds for one with a date, unless
// unrelated columns add up, as those of "World" do.
func (g *grid) isBooking(row int, e evidence) bool {
	isDated := slices.ContainsFunc(g.keys, func(k *key) bool { return k.isDate && g.keyAt(row, k) != "" })
	return g.namesBooking(row) || isDated && len(e.witnesses) < 2 && g.labels[row] < labelHint
}
