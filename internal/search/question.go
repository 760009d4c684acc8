package search

import (
	"cmp"
	"math"
	"slices"
)

// shortQuestion is how many words a question has of which a passage may well hold
// all. The longer it is beyond that, the more of it is said by the way.
const shortQuestion = 12

// codeWeight is what a code that is known counts next to a word that is as rare.
const codeWeight = 1.4

// jointWeight is what a compound of letters counts as a whole: its parts are there, too.
const jointWeight = 0.6

// focus weighs the words of a question and returns those worth searching, in their
// order, with the highest score that a passage can be expected to reach.
//
// In a long question, such as a mail, a few rare words tell what it is about. Added up
// by BM25 they would drown in the everyday ones, and next to all the words that the
// knowledge base lacks, no score would count beside that of the vectors. So the weight
// of a word falls the faster with its frequency the longer the question is, and the
// score is measured by that of a few words.
func focus(terms []wordTerm) ([]wordTerm, float64) {
	terms = slices.DeleteFunc(terms, func(t wordTerm) bool { return t.whole && t.df == 0 })
	n, highest := 0, 0.0
	for i := range terms {
		switch {
		case terms[i].code && terms[i].df > 0:
			terms[i].idf *= codeWeight
		case terms[i].joint:
			terms[i].idf *= jointWeight
		}
		if !terms[i].whole {
			n++
		}
		if terms[i].df > 0 {
			highest = max(highest, terms[i].idf)
		}
	}
	if n <= shortQuestion || highest == 0 {
		return terms, bound(terms)
	}
	terms = slices.DeleteFunc(terms, func(t wordTerm) bool { return t.df == 0 })
	return focusLong(terms, highest, float64(n)/shortQuestion)
}

// A long question in which no word stands out describes a subject, and repeats what matters.
const (
	subjectPower = 0.5 // of how fast weights fall otherwise
	subjectWords = 6   // that a passage is expected to have, at least
	mostRepeats  = 4   // that count: a pasted log says some words in each line
)

// focusLong is for a question of excess times the words of a short one, all of them known.
func focusLong(terms []wordTerm, highest, excess float64) ([]wordTerm, float64) {
	power, few, repeats := min(2, math.Log2(excess)), max(2, int(math.Round(shortQuestion/excess))), 0
	if !standsOut(terms, highest) {
		power, few, repeats = power*subjectPower, max(few, subjectWords), mostRepeats
	}
	for i := range terms {
		t := &terms[i]
		t.idf *= math.Pow(t.idf/highest, power) * float64(1+min(t.again, repeats))
	}
	byWeight := slices.SortedFunc(slices.Values(terms), func(a, b wordTerm) int { return cmp.Compare(b.idf, a.idf) })
	if len(byWeight) > maxQueryTerms {
		least := byWeight[maxQueryTerms-1].idf
		terms = slices.DeleteFunc(terms, func(t wordTerm) bool { return t.idf < least })
	}
	return terms, bound(byWeight[:min(few, len(byWeight))])
}

// standsOut tells whether the rarest word is a code, or a few words are far rarer than all others.
func standsOut(terms []wordTerm, highest float64) bool {
	const (
		nearlyAsRare = 0.6
		fewWords     = 3
	)
	rare := 0
	for i := range terms {
		if terms[i].code && terms[i].idf == highest {
			return true
		}
		if terms[i].idf >= nearlyAsRare*highest {
			rare++
		}
	}
	return rare <= fewWords
}
