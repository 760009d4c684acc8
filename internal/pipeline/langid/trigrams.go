package langid

import "slices"

// trigram packs three runes, and sorts as their text does.
type trigram uint64

const runeBits = 21

func newTrigram(a, b, c rune) trigram {
	return trigram(a)<<(2*runeBits) | trigram(b)<<runeBits | trigram(c)
}

// rankTrigrams returns the distinct trigrams of a text by falling frequency, and then in reverse order. It uses
// buffer, which is empty, if that can hold twice as many trigrams as there are letters.
func rankTrigrams(letters []rune, buffer []trigram) []trigram {
	all := slices.Grow(buffer, 2*len(letters))
	before := ' '
	letters = append(letters, ' ')
	for i, next := range letters[1:] {
		if letters[i] != ' ' || before != ' ' && next != ' ' {
			all = append(all, newTrigram(before, letters[i], next))
		}
		before = letters[i]
	}
	all, scratch := sortTrigrams(all, all[len(all):2*len(all)])

	// Most trigrams occur once, and are in order already.
	ranked := all[:0]
	repeated := scratch[:0]
	order := make([]uint64, 0, shortText/4)
	for from, to := 0, 0; from < len(all); from = to {
		for to < len(all) && all[to] == all[from] {
			to++
		}
		if to == from+1 {
			ranked = append(ranked, all[from])
		} else {
			order = append(order, uint64(to-from)<<32|uint64(len(repeated)))
			repeated = append(repeated, all[from])
		}
	}

	slices.Sort(order)
	for _, countAndPosition := range order {
		ranked = append(ranked, repeated[uint32(countAndPosition)])
	}
	slices.Reverse(ranked)
	return ranked
}

// sortTrigrams is a radix sort between two slices of one length. It returns the sorted one first. Digits that are
// the same in all trigrams are skipped, so ASCII text takes three passes.
func sortTrigrams(from, to []trigram) (sorted, other []trigram) {
	const (
		digitBits = 7
		digitMask = 1<<digitBits - 1
	)

	var differing trigram
	for _, t := range from {
		differing |= t ^ from[0]
	}

	for shift := uint(0); shift < 3*runeBits; shift += digitBits {
		if differing>>shift&digitMask == 0 {
			continue
		}

		var next [digitMask + 1]int
		for _, t := range from {
			next[t>>shift&digitMask]++
		}
		start := 0
		for digit, count := range &next {
			next[digit] = start
			start += count
		}

		for _, t := range from {
			digit := t >> shift & digitMask
			to[next[digit]] = t
			next[digit]++
		}
		from, to = to, from
	}
	return from, to
}
