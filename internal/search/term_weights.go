package search

import (
	"cmp"
	"math"
	"slices"

	"granary.dev/granary/internal/search/analysis"
)

// shortQueryWords is the length up to which a passage may well contain all words of a query. The
// longer a query is beyond that, the more of its words are incidental.
const shortQueryWords = 12

// codeWeight is the weight of an indexed code, such as a part number, relative to an equally rare word.
const codeWeight = 1.4

// jointWeight is the weight of a whole compound of letters, whose parts also score.
const jointWeight = 0.6

// weighTerms weights the query words. It returns those worth searching, in their order, and the
// highest score that a passage can be expected to reach.
//
// In a long query, such as an email, a few rare words identify the topic. In a plain BM25 sum the
// common words would drown them out. Normalised by all the words that the knowledge base lacks,
// keyword scores would also be negligible next to cosines. So the longer the query, the faster a
// word's weight falls with its frequency, and the score is normalised by only a few words.
//
// named, 0..1, is how clearly the query names a long document. That settles the topic, so weights need not fall.
func weighTerms(terms []wordTerm, named float64) ([]wordTerm, float64) {
	terms = slices.DeleteFunc(terms, func(t wordTerm) bool { return t.Whole && t.df == 0 })
	n, highest := 0, 0.0
	for i := range terms {
		switch {
		case terms[i].Code && terms[i].df > 0:
			terms[i].idf *= codeWeight
		case terms[i].Derived == analysis.DerivedCorrection, terms[i].Derived == analysis.DerivedVariant:
			terms[i].idf *= correctionWeight
		case terms[i].Joint:
			terms[i].idf *= jointWeight
		}
		if !terms[i].Whole {
			n++
		}
		if terms[i].df > 0 {
			highest = max(highest, terms[i].idf)
		}
	}
	if n <= shortQueryWords || highest == 0 {
		return terms, maxBM25(terms)
	}
	terms = slices.DeleteFunc(terms, func(t wordTerm) bool { return t.df == 0 })
	return weighLongQuery(terms, highest, float64(n)/shortQueryWords, named)
}

// A long query in which no word stands out describes a subject, and repeats the important words.
const (
	subjectPower = 0.5 // scales the exponent by which weights fall
	subjectWords = 6   // minimum number of words that a passage is expected to contain
	maxRepeats   = 4   // repeats that count: a pasted log has some words in every line
)

// weighLongQuery weights a query that is excess times as long as a short one. All terms must occur
// in the index.
func weighLongQuery(terms []wordTerm, highest, excess, named float64) ([]wordTerm, float64) {
	power, few, repeats := min(2, math.Log2(excess)), max(2, int(math.Round(shortQueryWords/excess))), 0
	if !standsOut(terms, highest) {
		power, few, repeats = power*subjectPower, max(few, subjectWords), maxRepeats
	}
	for i := range terms {
		t := &terms[i]
		t.idf *= math.Pow(t.idf/highest, power*(1-named)) * float64(1+min(t.Repeats, repeats))
	}
	byWeight := slices.SortedFunc(slices.Values(terms), func(a, b wordTerm) int { return cmp.Compare(b.idf, a.idf) })
	if len(byWeight) > analysis.MaxQueryTerms {
		least := byWeight[analysis.MaxQueryTerms-1].idf
		terms = slices.DeleteFunc(terms, func(t wordTerm) bool { return t.idf < least })
	}
	return terms, maxBM25(byWeight[:min(few, len(byWeight))])
}

// standsOut reports whether the rarest word is a code, or a few words are far rarer than all others.
func standsOut(terms []wordTerm, highest float64) bool {
	const (
		nearlyAsRare = 0.6
		fewWords     = 3
	)
	rare := 0
	for i := range terms {
		if terms[i].Code && terms[i].idf == highest {
			return true
		}
		if terms[i].idf >= nearlyAsRare*highest {
			rare++
		}
	}
	return rare <= fewWords
}
