package client

import (
	"bytes"
	"context"
	"encoding/json"
	"iter"

	"google.golang.org/protobuf/encoding/protojson"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Suggest completes what a user is typing from titles, names and headings. The edit functions can
// set a filter and a limit.
func (k *KB) Suggest(
	ctx context.Context,
	typed string,
	edit ...func(*granaryv1.SuggestRequest),
) ([]*granaryv1.Suggestion, error) {
	request := &granaryv1.SuggestRequest{KnowledgeBase: k.ID, Query: typed}
	for _, change := range edit {
		change(request)
	}
	answer, err := Call(ctx, k.client.search.Suggest, request)
	return answer.GetSuggestions(), err
}

// Facets counts documents by fields such as "type" and "metadata.team". Without fields, it lists
// the keys and values that exist. The edit functions can set a filter or a query.
func (k *KB) Facets(
	ctx context.Context,
	fields []string,
	edit ...func(*granaryv1.ListFacetsRequest),
) (*granaryv1.ListFacetsResponse, error) {
	request := &granaryv1.ListFacetsRequest{KnowledgeBase: k.ID, Fields: fields}
	for _, change := range edit {
		change(request)
	}
	return Call(ctx, k.client.search.ListFacets, request)
}

// Browse iterates over the documents that match a filter, sorted by a field such as
// "metadata.year desc". Either may be empty. It stops at the first error.
func (k *KB) Browse(ctx context.Context, filter, orderBy string) iter.Seq2[*granaryv1.Document, error] {
	return k.list(ctx, &granaryv1.ListDocumentsRequest{Parent: k.ID, PageSize: 200, Filter: filter, OrderBy: orderBy})
}

// AddChunks adds a document that you have parsed and chunked yourself. Reusing an id creates a new version.
func (k *KB) AddChunks(
	ctx context.Context,
	id string,
	chunks *granaryv1.ChunkList,
	edit ...func(*granaryv1.DocumentSpec),
) (*granaryv1.Document, error) {
	data, err := protojson.Marshal(chunks)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer // protojson varies its white space, which would look like changed content
	if err := json.Compact(&compact, data); err != nil {
		return nil, err
	}
	describe := func(s *granaryv1.DocumentSpec) { s.DocumentId, s.MediaType = id, "application/vnd.granary.chunks+json" }
	return k.AddContent(ctx, id, &compact, append([]func(*granaryv1.DocumentSpec){describe}, edit...)...)
}
