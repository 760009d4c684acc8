package retrieval

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	defaultSuggestions = 8
	defaultFacetValues = 10
)

// ParseDocumentFilter parses a filter that selects whole documents, and adds the filter of the
// caller's scoped token. Only that one can read hidden fields. The error is a *apierror.Error.
func ParseDocumentFilter(text string, h *nodev1.Header, hidden settings.HiddenFields) (*filter.Filter, error) {
	parsed, err := filter.Parse(text)
	switch {
	case err != nil:
		return nil, filterError(err)
	case parsed.RefersToPages():
		return nil, filterError(errors.New("the field page can be used only in a search"))
	}
	scope, err := ParseScopeFilter(h.GetScopedCaller().GetFilter())
	return scope.And(parsed.Hiding(hidden.Hides)), err
}

// Browser answers one request for suggestions or facets from the committed index. It reads no vectors, and
// chunks only for a term of several words.
type Browser struct {
	searcher    *Searcher
	target      Target
	view        *search.View
	ruleChanges int64
}

// NewBrowser takes the current view of a target's index. Call it on the knowledge base's mailbox.
// Its methods may run on any goroutine.
func (s *Searcher) NewBrowser(t Target) *Browser {
	return &Browser{searcher: s, target: t, view: t.Engine.View(), ruleChanges: t.Index.RuleChanges.Load()}
}

// read calls f with the view that the caller may see. Names and metadata change in place, so it
// fails with a retryable error if a document got another access rule meanwhile.
func (b *Browser) read(ctx context.Context, f func(*search.View)) error {
	t, next := &b.target, b.view
	err := readBlocks(ctx, func() *search.Index { return t.Engine }, func(r *search.BlockReader) error {
		v := cmp.Or(next, t.Engine.View())
		next = nil // a repetition needs the shards that have been opened since

		if t.Access.Restricted {
			v = v.Restrict(t.Index.masksFor(&t.Access), t.Access.indexReader(t.Index, t.Index.rules()))
		}
		f(v.ReadWith(r))
		return nil
	})
	if err != nil {
		return err
	}

	if t.Access.Reader != nil && t.Index.RuleChanges.Load() != b.ruleChanges {
		return grain.ChangedError()
	}
	return nil
}

// Suggest completes the query of a request. f replaces the request's filter.
func (b *Browser) Suggest(
	ctx context.Context,
	r *granaryv1.SuggestRequest,
	f *filter.Filter,
	config *settings.Effective,
) (*granaryv1.SuggestResponse, error) {
	var found []search.Suggestion
	var searchErr error
	err := b.read(ctx, func(v *search.View) {
		limit := int(cmp.Or(r.GetLimit(), defaultSuggestions))
		found, searchErr = v.SuggestPopular(ctx, r.GetQuery(), f, limit, popularityOf(config))
	})

	out := &granaryv1.SuggestResponse{Revision: b.target.Revision}
	for _, s := range found {
		out.Suggestions = append(out.Suggestions, &granaryv1.Suggestion{
			Text:        s.Text,
			Kind:        granaryv1.SuggestionKind(s.Kind + 1),
			Document:    wire.DocumentName(b.target.KB, s.DocumentID),
			DisplayName: s.Name,
			Chunk:       int32(s.Chunk),
		})
	}
	return out, cmp.Or(err, searchErr)
}

// FacetsRequest is a validated request for facets.
type FacetsRequest struct {
	search.FacetQuery
	Text     string           // the words that a document must all have
	Synonyms *search.Synonyms // that may stand for them; nil: none

	keys  []string       // the metadata keys that it names
	scope *filter.Filter // of a scoped token; included in the query's filter
}

// ParseFacets validates a request for facets. The error is a *apierror.Error.
func ParseFacets(m *nodev1.ListFacets, h *nodev1.Header, hidden settings.HiddenFields) (out FacetsRequest, err error) {
	r, q := m.GetRequest(), &out.FacetQuery
	*q = search.FacetQuery{
		MaxValues:    int(cmp.Or(r.GetMaxValues(), defaultFacetValues)),
		ValuePrefix:  r.GetValuePrefix(),
		MaxDocuments: int(r.GetMaxDocuments()),
	}
	out.Text = r.GetWords()
	for i, name := range r.GetFields() {
		field, err := parseFacetField(fmt.Sprintf("fields[%d]", i), name)
		if err != nil {
			return out, err
		}
		q.Fields = append(q.Fields, field)
	}

	text := r.GetFilter()
	if r.GetQuery() != "" { // the search has applied the filter
		q.Among, text = append([]string{}, m.GetDocumentIds()...), ""
	}
	if q.Filter, err = ParseDocumentFilter(text, h, hidden); err != nil {
		return out, err
	}

	// The keys of a token's filter are not the caller's to correct. Both filters have been validated.
	own, _ := filter.Parse(r.GetFilter())
	out.keys = distinctKeys(own.Keys(), metadataKeys(q.Fields))
	out.scope, _ = ParseScopeFilter(h.GetScopedCaller().GetFilter())
	return out, nil
}

// CompileSynonyms returns the rules of a value of the setting retrieval.synonyms, or nil if it has none.
func (b *Browser) CompileSynonyms(source string) *search.Synonyms {
	return b.target.Index.compileSynonyms(source)
}

// Facets counts documents.
func (b *Browser) Facets(ctx context.Context, r FacetsRequest) (*granaryv1.ListFacetsResponse, error) {
	var counted search.FacetResult
	var unknown []filter.UnknownKey
	var matchErr error
	err := b.read(ctx, func(v *search.View) {
		if r.Text != "" {
			q := search.Query{Text: r.Text, Filter: r.Filter, Synonyms: r.Synonyms, Texts: b.loadPassages}
			if r.Words, matchErr = v.MatchWords(ctx, q); matchErr != nil {
				return
			}
		}
		counted = v.Facets(r.FacetQuery)
		unknown = v.UnknownKeys(r.keys, r.scope)
	})
	if err := cmp.Or(err, matchErr); err != nil {
		return nil, err
	}

	out := &granaryv1.ListFacetsResponse{
		Revision:      b.target.Revision,
		DocumentCount: int32(counted.Documents),
		MoreFields:    counted.MoreFields,
		UnknownKeys:   wire.UnknownKeysProto(unknown),
	}
	if r.Words != nil {
		out.MatchedSynonyms, out.Partial = r.Words.Synonyms, r.Words.Estimate
	}
	for _, d := range counted.Listed {
		out.Documents = append(out.Documents, &granaryv1.CountedDocument{
			Document:     wire.DocumentName(b.target.KB, d.ID),
			DisplayName:  d.Name,
			Title:        d.Title,
			Version:      d.Version,
			DocumentTime: wire.Timestamp(d.Date),
		})
	}
	for _, f := range counted.Facets {
		out.Facets = append(out.Facets, facetProto(f, &search.FacetSpec{}))
	}
	return out, nil
}

// loadPassages reads texts as a search does.
func (b *Browser) loadPassages(ctx context.Context, found []search.Hit) ([]string, error) {
	return (&Query{searcher: b.searcher, target: b.target}).loadPassages(ctx, found)
}
