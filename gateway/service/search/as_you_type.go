package search

import (
	"context"
	"regexp"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

var (
	wordPattern = regexp.MustCompile(`[\pL\pN][\pL\pM\pN]*`)
	// lastWordPattern matches a word that the user may still be typing, in scripts that separate words.
	lastWordPattern = regexp.MustCompile(
		`(?:^|\s)([\p{Latin}\p{Cyrillic}\p{Greek}\p{Arabic}\p{Hebrew}\p{Devanagari}\pM]{2,40})$`,
	)
)

// completionSources is how many hits or suggestions a completion is chosen from.
const completionSources = 20

// completeQuery returns the query with its last word completed, unless a document has the word as it is. It reads only
// what the caller could search for, the cheapest first, and ignores errors, which the search itself reports.
func (s searches) completeQuery(ctx context.Context, id string, req *v1.SearchRequest) string {
	match := lastWordPattern.FindStringSubmatch(req.GetQuery())
	if match == nil {
		return req.GetQuery()
	}
	search := func(query string, mode *v1.SearchMode) []*v1.Hit {
		found, _ := s.Search(ctx, &v1.SearchRequest{
			KnowledgeBase: id,
			Query:         query,
			Filter:        req.GetFilter(),
			AsUser:        req.GetAsUser(),
			Trial:         true,
			Retrieval: &v1.RetrievalConfig{
				Mode:          mode,
				TopN:          new(int32(completionSources)),
				MinScore:      new(0.0),
				TypoTolerance: new(false),
				Rerank:        new(false),
			},
		})
		return found.GetHits()
	}
	typed := strings.ToLower(match[1])
	// A part of a word can match by its stem, but only in the documents of some languages.
	hits := search(typed, v1.SearchMode_SEARCH_MODE_KEYWORD.Enum())
	word := completeWord(typed, hits)
	if len(hits) == 0 {
		suggested, _ := s.Suggest(ctx, &v1.SuggestRequest{
			KnowledgeBase: id,
			Query:         typed,
			Limit:         completionSources,
			Filter:        req.GetFilter(),
			AsUser:        req.GetAsUser(),
		})
		if word = completeWord(typed, suggested.GetSuggestions()); word == "" {
			word = completeWord(typed, search(req.GetQuery(), nil))
		}
	}
	if word == "" || word == typed {
		return req.GetQuery()
	}
	return strings.TrimSuffix(req.GetQuery(), match[1]) + word
}

// completeWord returns a lower-case prefix if it is a word of the texts, or else their most frequent word that starts
// with it, or "".
func completeWord[T interface{ GetText() string }](prefix string, texts []T) (best string) {
	counts := make(map[string]int)
	for _, t := range texts {
		for _, word := range wordPattern.FindAllString(strings.ToLower(t.GetText()), -1) {
			if word == prefix {
				return word
			}
			counts[word]++
			if strings.HasPrefix(word, prefix) && counts[word] > counts[best] {
				best = word
			}
		}
	}
	return best
}
