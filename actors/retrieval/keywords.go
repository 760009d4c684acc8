package retrieval

import (
	"context"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// checkSpelling looks for typos in the query as it was typed, unless typo tolerance is off. It takes over
// the corrections of a coordinator, which turns it off.
func (q *Query) checkSpelling(ctx context.Context) (spellings search.Spellings, err error) {
	q.reading.corrections, q.reading.selection, q.reading.language = nil, nil, q.request.GetLanguage()
	for _, c := range q.Part.GetCorrections() {
		kind := search.CorrectionOfUnknown
		if c.GetRare() {
			kind = search.CorrectionOfRare
		} else if c.GetSlip() {
			kind = search.CorrectionOfSlip
		}
		q.reading.corrections = append(q.reading.corrections, search.Correction{
			Original:  c.GetOriginal(),
			Corrected: c.GetCorrected(),
			Kind:      kind,
		})
	}
	if q.target.Config.TypoTolerance {
		spellings, q.reading.selection, err = q.source.view().CheckSpelling(ctx, q.indexQuery(nil, nil))
	}
	return spellings, err
}

// correctTypos decides on the corrections of the query. It must precede embedding.
func (q *Query) correctTypos(ctx context.Context) error {
	start := time.Now()
	spellings, err := q.checkSpelling(ctx)
	if err != nil {
		return err
	}

	found := search.Correct(q.request.GetQuery(), spellings)
	if q.completes() {
		found, err = q.source.view().CompleteMisspelled(ctx, q.indexQuery(nil, nil), spellings, found)
	}
	if q.completes() && err == nil {
		found, err = q.source.view().CorrectByTitles(ctx, q.indexQuery(nil, nil), found)
	}
	if len(found) > 0 {
		q.reading.corrections = found
		q.recordStep("correct", time.Since(start), fmt.Sprintf("%d misspelled", len(found)))
	}
	return err
}

// text returns the query for embedding, reranking and detecting its language.
func (q *Query) text() string { return q.reading.corrections.ForModels(q.completedQuery()) }

// ReportCorrections adds the corrections of a query to its response.
func ReportCorrections(out *granaryv1.SearchResponse, query string, corrections search.Corrections) {
	if len(corrections) == 0 {
		return
	}
	out.Corrections, out.CorrectedQuery = nil, corrections.Apply(query)
	for _, c := range corrections {
		out.Corrections = append(out.Corrections, &granaryv1.Correction{
			Original:   c.Original,
			Corrected:  c.Corrected,
			Additional: c.Kind != search.CorrectionOfSlip,
		})
	}
}

// compiledSynonyms memoizes the rules of the setting retrieval.synonyms.
type compiledSynonyms struct {
	source string
	rules  *search.Synonyms
}

// synonyms returns the rules that apply to this search.
func (q *Query) synonyms() *search.Synonyms {
	return q.source.index.compileSynonyms(q.target.Config.Synonyms)
}

// compileSynonyms returns the rules of a setting, or nil. They usually equal those of the previous call.
func (ix *Index) compileSynonyms(source string) *search.Synonyms {
	if source == "" {
		return nil
	}
	c := ix.synonyms.Load()
	if c == nil || c.source != source {
		rules, _ := settings.ParseSynonyms(source) // every layer was validated
		c = &compiledSynonyms{source, search.NewSynonyms(rules)}
		ix.synonyms.Store(c)
	}
	return c.rules
}
