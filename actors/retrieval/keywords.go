package retrieval

import (
	"context"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// correctTypos corrects the query before it is embedded, because a typo misleads an embedding model
// as much as it does keyword search.
func (q *Query) correctTypos(ctx context.Context) (err error) {
	if q.corrected = (search.Corrected{}); !q.config.TypoTolerance {
		return nil
	}
	start := time.Now()
	q.language = q.request.GetLanguage()
	q.corrected, err = q.view().Correct(ctx, q.indexQuery(nil, nil))
	if n := len(q.corrected.Corrections); n > 0 {
		q.recordStep("correct", time.Since(start), fmt.Sprintf("%d misspelled", n))
	}
	return err
}

// text returns the query to search for: the request's, with its typos corrected.
func (q *Query) text() string {
	if len(q.corrected.Corrections) > 0 {
		return q.corrected.Text
	}
	return q.request.GetQuery()
}

func correctionsProto(corrections []search.Correction) (out []*granaryv1.Correction) {
	for _, c := range corrections {
		out = append(out, &granaryv1.Correction{Original: c.Original, Corrected: c.Corrected})
	}
	return out
}

// compiledSynonyms memoizes the rules of the setting retrieval.synonyms.
type compiledSynonyms struct {
	source string
	rules  *search.Synonyms
}

// synonyms returns the rules that apply to this search. They usually equal those of the previous one.
func (q *Query) synonyms() *search.Synonyms {
	if q.config.Synonyms == "" {
		return nil
	}
	c := q.index.synonyms.Load()
	if c == nil || c.source != q.config.Synonyms {
		rules, _ := settings.ParseSynonyms(q.config.Synonyms) // every layer was validated
		c = &compiledSynonyms{q.config.Synonyms, search.NewSynonyms(rules)}
		q.index.synonyms.Store(c)
	}
	return c.rules
}
