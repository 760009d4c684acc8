package sheet

import (
	"iter"
	"math"
	"slices"
)

// evidence is what speaks for some numbers being the totals of others. It is measured in bits: a match that has
// n bits happens by chance about once in 2^n tries. So 1 + 2 = 3 says little, and 23,741 + 21,456 = 45,197 a lot.
type evidence struct {
	amounts int // that the supposed total has
	matched int // those that add up

	// witnesses are the matches that have several parts. Proportional columns, such as a quantity and its cost, add up
	// together, and so are one witness.
	witnesses []witness
}

type witness struct {
	bits  float64
	share float64 // of the largest part in the total
}

const (
	maxWitnessBits = 24
	// sameShare is the relative difference up to which two columns are proportional.
	sameShare = 0.005
	// roundingPenalty is for a match that is not exact, as prices such as 9.99, 19.99 and 29.99 give.
	roundingPenalty = 2
	// mismatchPenalty is for a row of which only some numbers add up.
	mismatchPenalty = 7
)

// add counts an amount that equals the sum of its parts.
func (e *evidence) add(total float64, parts iter.Seq[float64]) {
	e.matched++

	var sum, size, largest, divisor float64
	noise := floatError * math.Abs(total)
	for x := range parts {
		if math.Abs(x-total) <= noise {
			return // a copy; the other parts are zero or cancel out
		}
		sum += x
		size += math.Abs(x)
		largest = max(largest, math.Abs(x))
		divisor = commonDivisor(math.Abs(x), divisor, noise)
	}
	if size == largest {
		return
	}

	// Beside its largest part, the total could have been any multiple of the parts' divisor.
	difference := math.Abs(total - sum)
	bits := math.Log2(2 * (size - largest) / (divisor + 2*difference))
	if difference > noise {
		bits -= roundingPenalty
	}
	if total == 1 {
		bits = 0 // probabilities always add up to it
	}
	w := witness{bits: min(max(bits, 0), maxWitnessBits), share: largest / size}

	isProportional := func(other witness) bool { return math.Abs(other.share-w.share) <= sameShare*w.share }
	if i := slices.IndexFunc(e.witnesses, isProportional); i >= 0 {
		e.witnesses[i].bits = min(e.witnesses[i].bits, w.bits)
	} else {
		e.witnesses = append(e.witnesses, w)
	}
}

// commonDivisor is Euclid's algorithm, for which a remainder within noise is none.
func commonDivisor(a, b, noise float64) float64 {
	for b > noise {
		a, b = b, math.Abs(math.Remainder(a, b))
	}
	return a
}

// bits returns the weight of the evidence. Any of the amounts could have been those that match.
func (e *evidence) bits() (bits float64) {
	for i, w := range e.witnesses {
		bits += w.bits - math.Log2(float64(e.amounts-e.matched+i+1)/float64(i+1))
	}
	return bits
}

// verdict says whether rows are totals.
type verdict uint8

const (
	isData verdict = iota
	isDoubtful
	isSum // it adds up, so it is no part of other sums; without a second sign it ends as doubtful
	isTotal
)

// The bits that a match needs, beyond those that the number of tries accounts for.
const (
	certainBits = 10
	likelyBits  = 5
)

// quorum means that one in so many amounts of a total must add up. The others may be ratios or averages.
const quorum = 3

// judge says whether a row adds up, as one of many tries. setApart means that its parts are a whole section. It
// returns no more than [isSum].
func (e *evidence) judge(l label, tries int, setApart bool) verdict {
	surplus := e.bits() - math.Log2(float64(tries))
	hasQuorum := quorum*e.matched >= e.amounts
	allMatch := e.matched == e.amounts
	isStriking := setApart && surplus >= likelyBits

	// A row with an ordinary name, in the midst of others, is what its other numbers say: data.
	if l != labelTotal && l != labelMissing && tries > 1 && !allMatch {
		surplus -= mismatchPenalty
	}

	switch {
	case len(e.witnesses) == 0:
		return isData
	case l == labelTotal && (surplus > 0 || hasQuorum && setApart):
		return isSum
	case l.namesSum() && (surplus >= likelyBits || allMatch && (setApart || len(e.witnesses) > 1)):
		return isSum
	case surplus >= certainBits && hasQuorum:
		return isSum
	case surplus >= likelyBits && hasQuorum, isStriking:
		return isDoubtful
	}
	return isData
}

// partsOf yields the numbers of some rows.
func (a *amounts) partsOf(rows []int) iter.Seq[float64] {
	return func(yield func(float64) bool) {
		for _, row := range rows {
			if x := a.values[row]; x != 0 && !yield(x) {
				return
			}
		}
	}
}
