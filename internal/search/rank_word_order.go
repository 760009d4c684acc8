package search

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/analysis"
)

// BM25 ignores stop words and the order of words, which is most of what tells short titles apart. The index has no
// positions, but it has the title and the short fields of each record, so the candidates' are compared with the query.

// orderGrade says where a document has the words of the query in a row. A higher one ranks first.
type orderGrade uint8

const (
	nearlyWithinTitle orderGrade = iota + 1 // but for one typo
	withinField
	startsField
	withinTitle
	nearlyStartsTitle // likewise
	nearlyTitle       // likewise
	startsTitleWord   // the last word of the query goes on in the title
	startsTitle
)

// orderMatch is how well a document has the words of the query in order. The zero value means that it does not.
type orderMatch struct {
	grade orderGrade
	score float64 // within the grade, 0..1
}

func (m orderMatch) compare(o orderMatch) int {
	if m.grade != o.grade {
		return int(m.grade) - int(o.grade)
	}
	return cmp.Compare(m.score, o.score)
}

// typedText is a query as it is compared with short fields.
type typedText struct {
	key        string   // see [suggestionKey]; "" if the query is too long
	unfinished bool     // its last word may go on
	signs      []string // that tell names apart: C++ is not C
}

// maxTypedBytes is the length of the longest query that may be a short field.
const maxTypedBytes = 256

func newTypedText(text string, asYouType bool) (t typedText) {
	if t.key = suggestionKey(analysis.Truncate(text)); len(t.key) > maxTypedBytes {
		return typedText{}
	}

	last, _ := utf8.DecodeLastRuneInString(text)
	t.unfinished = asYouType && unicode.In(last, unicode.Letter, unicode.Number, unicode.Mark)
	for _, sign := range [...]string{"+", "#"} {
		if strings.Contains(text, sign) {
			t.signs = append(t.signs, sign)
		}
	}
	return t
}

func (t *typedText) hasSignsIn(field string) bool {
	return !slices.ContainsFunc(t.signs, func(sign string) bool { return !strings.Contains(field, sign) })
}

// indexIn returns where the key of a field has the typed words in a row, or -1.
func (t *typedText) indexIn(field string) int {
	// Most fields fail this test, which costs much less than their keys.
	if analysis.IsASCII(field) {
		for word := range strings.SplitSeq(t.key, " ") {
			if len(field) < len(t.key) || !analysis.ContainsFold(field, word) {
				return -1
			}
		}
	}
	if !t.hasSignsIn(field) {
		return -1
	}

	wanted := " " + t.key
	if !t.unfinished {
		wanted += " "
	}
	return strings.Index(" "+suggestionKey(field)+" ", wanted)
}

const (
	// orderMargin is the share of the way to a score of 1 that the matches in order take. It is small, because
	// clients drop the hits that are far below the best.
	orderMargin = 0.05
	// sharedOrderScore is where their scores begin if the hits of several indexes are merged.
	sharedOrderScore = 0.9
)

// promoteWordOrder moves the candidates that have the query's words in order above the others.
func (r *ranker) promoteWordOrder() {
	if r.query.AsYouType {
		r.gradeWordOrder()
	}
	if len(r.exact.titleStarts) == 0 && len(r.exact.titled) == 0 || r.query.Text != r.query.Uncorrected {
		r.gradeMisspelledTitles()
	}

	rival, best := 0.0, orderGrade(0)
	for i := range r.found {
		rival, best = max(rival, r.found[i].score), max(best, r.found[i].order.grade)
	}
	if best == 0 {
		return
	}
	if r.query.Corpus != nil {
		rival = max(rival, sharedOrderScore)
	}

	for i := range r.found {
		c := &r.found[i]
		c.sole, c.promoted = false, false // the order overrides the earlier promotions
		if c.order.grade > 0 {
			rank := (float64(c.order.grade) + c.order.score) / float64(startsTitle+1)
			c.score = interpolate(rival, 1, orderMargin*rank)
			c.documentBoost = 0 // or it would have to make way for a kept place
		}
	}
}

// gradeWordOrder compares a query that is being typed with titles and short fields.
func (r *ranker) gradeWordOrder() {
	typed := newTypedText(r.query.Text, true)
	if typed.key == "" {
		return
	}

	for i := range r.found {
		c := &r.found[i]
		if m, ok := r.exact.titleStarts[c.chunk]; ok {
			c.order = m
		} else if r.isMatchingRecord(c) {
			if grade := r.gradeFields(c, &typed); grade > 0 {
				c.order = orderMatch{grade, c.score}
			}
		}
	}
}

// isMatchingRecord reports whether a candidate matches a keyword, and is the chunk of a record with its short fields.
func (r *ranker) isMatchingRecord(c *candidate) bool {
	r.view.locate(c)
	return c.bm25 > 0 && c.ordinal == 0 && c.doc.mediaType == kb.RecordType
}

func (r *ranker) gradeFields(c *candidate, typed *typedText) (grade orderGrade) {
	// A single word has no order, and the weights of the fields decide.
	if !strings.Contains(typed.key, " ") {
		return 0
	}
	if typed.indexIn(c.doc.title) >= 0 {
		return withinTitle
	}
	if !r.hasAllWords(c) { // a field that has them is not searched
		return 0
	}

	d := r.view.documentOf(c.chunk)
	for field := range r.view.segs[d.seg].seg.descs[d.doc].Load().metadata.All {
		if len(field.Value) > maxLabelBytes {
			continue
		}
		switch at := typed.indexIn(field.Value); {
		case at < 0 || r.view.hidden.Hides(field.Key):
		case at == 0:
			grade = startsField
		default:
			grade = max(grade, withinField)
		}
	}
	return grade
}

// hasAllWords reports whether a candidate has each word of the query.
func (r *ranker) hasAllWords(c *candidate) bool {
	for i := range r.keywords.terms {
		if t := &r.keywords.terms[i]; !t.Whole && t.Derived == 0 && !r.view.hasInText(t, c.chunk) {
			return false
		}
	}
	return true
}

// gradeMisspelledTitles finds the records whose title is one typo from the query. The other words of a title reveal
// the typos that the speller cannot: those in short words, and those that make another word.
func (r *ranker) gradeMisspelledTitles() {
	typed := newTypedText(r.query.Uncorrected, r.query.AsYouType)
	isShort := utf8.RuneCountInString(typed.key) < analysis.MinTypoLetters
	if typed.key == "" || isShort && len(r.query.Corrections) == 0 {
		return
	}

	grades := make(map[*candidate]orderMatch)
	for i := range r.found {
		c := &r.found[i]
		if r.view.segmentOf(c.chunk).seg.records == 0 || !r.isMatchingRecord(c) {
			continue
		}

		if len(c.doc.title)+utf8.UTFMax < len(typed.key) { // as with most questions
			continue
		}

		if m := r.matchMisspelled(c, typed.key); m.grade > 0 {
			grades[c] = m
		}
	}

	// If a document has the words as they were typed, they are probably meant.
	isGuess := func(c Correction) bool { return c.Kind != CorrectionOfRare }
	if len(grades) > 0 && !slices.ContainsFunc(r.query.Corrections, isGuess) {
		for i := range r.found {
			if c := &r.found[i]; grades[c].grade == 0 && r.hasAllWords(c) {
				return
			}
		}
	}

	for c, m := range grades {
		if m.grade > c.order.grade {
			c.order = m
		}
	}
}

// matchMisspelled says where a candidate's title has the key of a query, but for one typo.
func (r *ranker) matchMisspelled(c *candidate, typed string) orderMatch {
	// The likelier kinds of typos take the upper half of a grade.
	match := func(grade orderGrade, text string) orderMatch {
		if analysis.StartsWithAllKeys(text, typed) {
			return orderMatch{grade, (1 + c.score) / 2}
		}
		return orderMatch{grade, c.score / 2}
	}

	title := suggestionKey(c.doc.title)
	switch rest, ok := analysis.CutMisspelled(title, typed); {
	case ok && rest == "":
		return match(nearlyTitle, title)
	case ok && r.query.AsYouType:
		return match(nearlyStartsTitle, title)
	case !r.query.AsYouType || len(r.query.Corrections) == 0:
		return orderMatch{}
	}

	for title != "" {
		_, title, _ = strings.Cut(title, " ")
		if _, ok := analysis.CutMisspelled(title, typed); ok {
			return match(nearlyWithinTitle, title)
		}
	}
	return orderMatch{}
}
