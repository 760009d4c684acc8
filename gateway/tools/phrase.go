package tools

import (
	"context"
	"regexp"
	"slices"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Limits of the API's paged searches.
const (
	searchPageSize = 100
	maxPagedHits   = 500
)

// phraseSearch finds all chunks that contain a phrase.
type phraseSearch struct {
	phrase, filter string
	bases          []string
	perDocument    int32 // 0: all chunks of a document
}

// findPhrase returns the hits of a phrase. truncated means that a limit was reached, so there may be more. It never
// scans other text, however large the knowledge bases are.
func (t *Set) findPhrase(ctx context.Context, s phraseSearch) (hits []*v1.Hit, truncated bool, err error) {
	// One search of several knowledge bases would leave out those that fail, and so give a wrong count.
	for _, base := range slices.Compact(slices.Sorted(slices.Values(s.bases))) {
		before := len(hits)

		for token, more := "", true; more; more = token != "" {
			page, err := t.Searches.Search(ctx, s.request(base, token))
			if err != nil {
				return nil, false, err
			}
			hits = append(hits, page.GetHits()...)
			truncated = truncated || page.GetPhraseCheckTruncated()
			token = page.GetNextPageToken()
		}

		truncated = truncated || len(hits)-before >= maxPagedHits
	}

	return hits, truncated, nil
}

func (s phraseSearch) request(base, pageToken string) *v1.SearchRequest {
	return &v1.SearchRequest{
		KnowledgeBase: base,
		Query:         `"` + withoutQuotes(s.phrase) + `"`,
		Filter:        s.filter,
		PageSize:      searchPageSize,
		PageToken:     pageToken,
		Retrieval: &v1.RetrievalConfig{
			Mode:           v1.SearchMode_SEARCH_MODE_KEYWORD.Enum(),
			Diversity:      new(0.0),
			MinScore:       new(0.0),
			MaxPerDocument: new(s.perDocument),
			GroupBy:        new(""),
			Rerank:         new(false),
			TypoTolerance:  new(false),
		},
	}
}

const quotationMarks = `"“”„«»「」`

var (
	quotationMark = regexp.MustCompile(`[` + quotationMarks + `]`)
	quotedPhrase  = regexp.MustCompile(
		`^(?:[` + quotationMarks + `]([^` + quotationMarks + `]+)[` + quotationMarks + `]|'([^']+)')$`,
	)
)

// Unquote returns the phrase of a text that is one quotation, and otherwise the text and false.
func Unquote(text string) (phrase string, ok bool) {
	m := quotedPhrase.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil || strings.TrimSpace(m[1]+m[2]) == "" {
		return text, false
	}
	return strings.TrimSpace(m[1] + m[2]), true
}

func withoutQuotes(text string) string {
	return strings.Join(strings.Fields(quotationMark.ReplaceAllString(text, " ")), " ")
}
