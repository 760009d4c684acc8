package search

import (
	"context"
	"slices"
	"strings"

	"granary.dev/granary/internal/search/analysis"
)

// maxWordings bounds the combinations of synonyms that a count reports.
const maxWordings = 64

// WordMatches are the documents that have all of some words.
type WordMatches struct {
	docs     documentSets
	Synonyms []string // the words with synonyms in their place, in the forms that matched
	Estimate bool     // there were too many texts to read for a term of several words
}

// MatchWords finds the documents that a results page counts for q.Text, for [FacetQuery.Words]. Here stop words are
// required too. Its errors are ctx's and those of [Query.Texts].
func (v *View) MatchWords(ctx context.Context, q Query) (*WordMatches, error) {
	q.keepStopWords, q.exhaustive = true, true
	sc, err := v.newScope(ctx, &q)
	if err != nil {
		return nil, err
	}

	e := newExpander(sc)
	expanded, err := e.expandQuery(ctx)
	if err != nil {
		return nil, err
	}
	all, _ := newWordMatcher(sc, expanded).match()

	out := &WordMatches{docs: all, Estimate: expanded.unverified}
	if q.Synonyms == nil {
		return out, nil
	}
	for _, wording := range e.substituteSynonyms(q.Text)[1:] {
		with, err := v.MatchWords(ctx, Query{Text: wording, Selection: &sc.Selection})
		if err != nil {
			return nil, err
		}
		if with.docs.intersect(all).count() > 0 {
			out.Synonyms = append(out.Synonyms, wording)
		}
	}
	return out, nil
}

// substituteSynonyms returns text, followed by each text that results from replacing some of its terms.
func (e *expander) substituteSynonyms(text string) []string {
	texts := []string{text}

	for span, source := range e.synonymSourcesIn(text) {
		earlier := texts // as in a search, a synonym has no synonyms of its own
		for _, target := range source.targets {
			for _, before := range earlier {
				after := replaceTerm(before, span, target)
				if target != source.text && len(texts) < maxWordings && !slices.Contains(texts, after) {
					texts = append(texts, after)
				}
			}
		}
	}

	return texts
}

// replaceTerm replaces the first occurrence of term that starts and ends with a word of text.
func replaceTerm(text, term, with string) string {
	for _, words := range analysis.Readings(text) {
		for _, first := range words {
			end := first.In.Start + len(term)
			endsWord := slices.ContainsFunc(words, func(last analysis.Word) bool { return last.In.End == end })
			if endsWord && strings.HasPrefix(text[first.In.Start:], term) {
				return text[:first.In.Start] + with + text[end:]
			}
		}
	}

	return text
}
