package sheet

import (
	"math"
	"slices"
)

// doubtClosingRow makes the last row doubtful if it adds up others, whatever its date or name. A closing balance
// looks like any other booking, and would double a sum unnoticed. A payment with the opposite sign does not.
func (f *finder) doubtClosingRow() {
	var rows, present []int
	for row, v := range f.verdicts {
		if present = f.amountsOf(row, present[:0]); v != isTotal && len(present) > 0 {
			rows = append(rows, row)
		}
	}
	if len(rows) < 3 {
		return
	}

	last, above := rows[len(rows)-1], rows[:len(rows)-1]
	if f.closesTable(last, above) || f.closesRun(last, above) {
		f.verdicts[last] = isDoubtful
	}
}

// closesTable reports whether a row adds up all rows of its own sign, with or without the others, such as refunds.
func (f *finder) closesTable(row int, above []int) bool {
	present := f.amountsOf(row, nil)
	e := evidence{amounts: len(present)}

	for _, i := range present {
		a := f.amounts[i]
		x, alike := a.values[row], a.withSignOf(row, above)

		// Two parts often add up by chance, as in 1, 2, 3. Only for a booking has nothing weighed that yet.
		isSmall := a.step == 1 && math.Abs(x) < 10
		isChance := len(alike) == 2 && (isSmall || !f.isBooking(row, evidence{}))

		// One deposit and its expenses have a balance too, but a row that only repeats another one is none.
		isLoneBalance := len(alike) == 1 && len(above) > 2 && !isSmall && a.values[alike[0]] != x

		switch {
		case len(alike) < 2 && !isLoneBalance, isChance:
		case len(alike) > 1 && a.addsUp(x, a.sum(alike), len(alike)):
			e.add(x, a.partsOf(alike))
		case a.addsUp(x, a.sum(above), len(above)):
			e.add(x, a.partsOf(above))
		}
	}
	return len(e.witnesses) > 0 && (quorum*e.matched >= e.amounts || e.bits() >= likelyBits)
}

// closesRun reports whether a dated row adds up the last rows of its own sign, such as those of a month. Among so many
// runs, one of small or round numbers matches by chance, and a payment is meant to match.
func (f *finder) closesRun(row int, above []int) bool {
	if f.namesBooking(row) || !f.isBooking(row, evidence{}) {
		return false
	}

	present := f.amountsOf(row, nil)
	return slices.ContainsFunc(present, func(i int) bool {
		a := f.amounts[i]
		alike := a.withSignOf(row, above[max(0, len(above)-maxRunRows):])

		for n := 2; n <= len(alike); n++ {
			if run := alike[len(alike)-n:]; a.addsUp(a.values[row], a.sum(run), n) {
				e := evidence{amounts: len(present)}
				e.add(a.values[row], a.partsOf(run))
				return e.judge(labelOther, n, true) != isData
			}
		}
		return false
	})
}

// withSignOf returns those of some rows whose numbers have the same sign as that of one row.
func (a *amounts) withSignOf(row int, rows []int) []int {
	return slices.DeleteFunc(slices.Clone(rows), func(other int) bool { return a.values[other]*a.values[row] <= 0 })
}
