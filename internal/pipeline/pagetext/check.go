package pagetext

import (
	"errors"
	"iter"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
)

// The reasons for rejecting a reply.
var (
	errNoTranscription = errors.New("the reply was no transcription")
	errRepeats         = errors.New("the reply repeated itself")
	errOmits           = errors.New("the reply lacked too much of the page's text")
	errNumbers         = errors.New("the reply had other numbers than the page")
	errInvents         = errors.New("the reply had text that is not on the page")
)

// Shares of a page's own words that a reply may lack.
const (
	maxOmittedOfLayer = 0.1
	maxOmittedOfOCR   = 0.3
	// maxChangedNumbers is the same for the numbers that OCR has read.
	maxChangedNumbers = 0.2
)

// maxStampWords is the length of the stamps on a scan, which a model may take for no part of the page.
const maxStampWords = 80

var (
	// commentary matches the start of a refusal, or of a description of the page.
	commentary = lazyregexp.New(`(?i)^(sorry|unfortunately|i(['’]m| am) (sorry|unable|not able)|` +
		`i (can ?not|can['’]t|do not see|don['’]t see)|please (provide|upload|attach) (the|an?) (image|page)|` +
		`(the|this) (image|picture) (is|shows|contains|displays|depicts|appears))\b`)
	pageNumberLine = lazyregexp.New(`(?m)^[\pL -]{0,12}\d{1,4}(?:[\pL /]{1,6}\d{1,4})?[ -]*$`)
	sentenceEnd    = lazyregexp.New(`([.!?]) |([。！？])`)
)

// Reading is an accepted transcription of a page.
type Reading struct {
	IsUnchecked     bool // the page has too little text of its own to confirm most of it
	HasOtherText    bool // it has a sentence that neither the text layer nor OCR has
	HasOtherNumbers bool // it lacks a few of the numbers that OCR has read

	blocks []block
}

// comparison has the words of a page and of a reply.
type comparison struct {
	kind       pipeline.PageText
	own, reply []string
	omitted    bag
}

// Check compares a reply with the text of its page. The error says why it is rejected.
func (d *Document) Check(page int, reply string) (*Reading, error) {
	blocks := blocksOf(reply)
	ownText, text := d.ownText(page), textOf(blocks)

	c := comparison{kind: d.kinds[page], own: wordsOf(ownText), reply: wordsOf(text)}
	c.omitted = bagOf(c.own).without(bagOf(c.reply))
	omitted, omittedNumbers := c.omitted.size()
	isUnchecked := 2*(len(c.own)-omitted) < len(c.reply)

	switch {
	case len(c.reply) == 0, isUnchecked && commentary.MatchString(text):
		return nil, errNoTranscription
	case isUnchecked && repeats(c.reply):
		return nil, errRepeats
	}
	if err := c.checkOmissions(); err != nil {
		return nil, err
	}
	if c.kind == pipeline.TextComplete {
		if err := d.checkAdditions(page, text); err != nil {
			return nil, err
		}
	}

	if lost := c.lostSentences(ownText); lost != "" {
		blocks = append(blocks, block{text: lost})
	}
	return &Reading{
		IsUnchecked:     isUnchecked,
		HasOtherText:    d.hasUnknownSentence(text),
		HasOtherNumbers: c.kind == pipeline.TextRecognized && omittedNumbers > 0,
		blocks:          blocks,
	}, nil
}

// repeats reports whether a model was caught in a loop.
func repeats(words []string) bool {
	const phraseWords, minPhrases, maxRepeats = 6, 30, 3

	phrases := phrasesOf(words, phraseWords)
	return len(phrases) >= minPhrases && len(phrases) > maxRepeats*len(bagOf(phrases))
}

func (c comparison) checkOmissions() error {
	words, numbers := bagOf(c.own).size()
	omitted, omittedNumbers := c.omitted.size()

	maxWords, maxNumbers := maxOmittedOfOCR, maxChangedNumbers
	switch c.kind {
	case pipeline.TextComplete:
		maxWords, maxNumbers = maxOmittedOfLayer, 0
	case pipeline.TextUnreliable:
		return nil
	case pipeline.TextPartial:
		if addsNothing := len(c.reply) == words-omitted; addsNothing {
			return errOmits
		}
		if words <= maxStampWords {
			return nil
		}
	}

	switch {
	case float64(omitted) > maxWords*float64(words):
		return errOmits
	case float64(omittedNumbers) > maxNumbers*float64(numbers):
		return errNumbers
	}
	return nil
}

// checkAdditions looks for words that a complete text layer lacks. It compares with the whole document, because the
// parser keeps a running header only once.
func (d *Document) checkAdditions(page int, reply string) error {
	const logoWords, maxAddedShare = 5, 0.03

	if slices.ContainsFunc(d.pages[page], func(b block) bool { return b.Figure != nil }) {
		return nil // it may have labels that were not extracted
	}

	words, known := wordsOf(pageNumberLine.ReplaceAllString(reply, "")), d.words()
	limit := logoWords + maxAddedShare*float64(len(words))
	added, numbers := bagOf(slices.DeleteFunc(words, func(w string) bool { return known[w] > 0 })).size()

	switch {
	case float64(added) > limit:
		return errInvents
	case numbers > 0:
		return errNumbers
	}
	return nil
}

// hasUnknownSentence reports whether the document lacks most words of a sentence. That may be handwriting which OCR
// has skipped, but models also invent small print that they cannot read.
func (d *Document) hasUnknownSentence(reply string) bool {
	const minUnknown = 4

	for sentence := range sentencesOf(reply) {
		words := wordsOf(sentence)
		if unknown, _ := bagOf(words).without(d.words()).size(); unknown >= minUnknown && 2*unknown > len(words) {
			return true
		}
	}
	return false
}

func sentencesOf(text string) iter.Seq[string] {
	return strings.Lines(sentenceEnd.ReplaceAllString(text, "$1$2\n"))
}

// lostSentences returns the sentences and rows of a page's own text that the reply lacks, or has changed. One word
// counts as a change, unless OCR may have misread it.
func (c comparison) lostSentences(own string) string {
	pairs := bagOf(phrasesOf(c.reply, 2))
	isExact := c.kind == pipeline.TextComplete || c.kind == pipeline.TextPartial

	var lost strings.Builder
	for sentence := range sentencesOf(own) {
		words := wordsOf(sentence)

		// A word that the reply has elsewhere is missing here if it lacks its neighbors.
		missing := bag{}
		for i, w := range words {
			around := phrasesOf(words[max(i-1, 0):min(i+2, len(words))], 2)
			isTorn := around == nil || slices.ContainsFunc(around, func(pair string) bool { return pairs[pair] == 0 })
			if c.omitted[w] > 0 && isTorn {
				missing[w]++
			}
		}

		n, numbers := missing.size()
		if 2*n > len(words) || n > 0 && isExact || numbers > 0 && c.kind == pipeline.TextRecognized {
			lost.WriteString(sentence)
		}
	}
	return strings.TrimSpace(lost.String())
}
