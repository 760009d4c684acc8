package openai

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The maximum and the default page size.
const (
	pageMost    = 100
	pageDefault = 20

	filesMost = 10_000
	apiPage   = 1000 // the API's maximum page size
)

// page is the requested part of a list.
type page struct {
	limit int
	order v1.ListOrder
	after string // id of an element, which may be gone
	back  bool   // paging backward: after holds the cursor "before", and the order is reversed
}

func pageOf(q url.Values, most, usual int) (p page, err error) {
	p = page{limit: usual, order: v1.ListOrder_LIST_ORDER_NEWEST_FIRST, after: q.Get("after")}
	if text := q.Get("limit"); text != "" {
		if p.limit, err = strconv.Atoi(text); err != nil || p.limit < 1 || p.limit > most {
			return p, wire.Invalid("limit", fmt.Sprintf("'limit' must be between 1 and %d.", most))
		}
	}
	switch q.Get("order") {
	case "", "desc":
	case "asc":
		p.order = v1.ListOrder_LIST_ORDER_OLDEST_FIRST
	default:
		return p, wire.Invalid("order", "'order' must be 'asc' or 'desc'.")
	}
	before := q.Get("before")
	switch {
	case before == "":
	case p.after != "":
		return p, wire.Invalid("before", "Set either 'after' or 'before', not both.")
	default:
		p.after, p.back = before, true
		p.order = v1.ListOrder_LIST_ORDER_OLDEST_FIRST + v1.ListOrder_LIST_ORDER_NEWEST_FIRST - p.order
	}
	return p, nil
}

// ordered sorts a page in the requested order.
func ordered[T any](p page, data []T) []T {
	if p.back {
		slices.Reverse(data)
	}
	return data
}

func (s *server) listStores(_ http.ResponseWriter, r *http.Request) (any, error) {
	p, err := pageOf(r.URL.Query(), pageMost, pageDefault)
	if err != nil {
		return nil, err
	}
	after := strings.TrimPrefix(p.after, storePrefix)
	if after != "" && !baseID.MatchString(after) {
		return nil, wire.Invalid("after", "Invalid vector store id.")
	}
	got, err := s.bases.ListKnowledgeBases(r.Context(), &v1.ListKnowledgeBasesRequest{
		PageSize: int32(p.limit),
		Order:    p.order,
		After:    after,
		Full:     true,
	})
	if err != nil {
		return nil, err
	}
	stores := make([]*vectorStore, len(got.GetKnowledgeBases()))
	for i, k := range got.GetKnowledgeBases() {
		stores[i] = storeOf(k)
	}
	return listOf(ordered(p, stores), got.GetNextPageToken() != "", func(s *vectorStore) string { return s.ID }), nil
}

func (s *server) listFiles(_ http.ResponseWriter, r *http.Request) (any, error) {
	q := r.URL.Query()
	p, err := pageOf(q, filesMost, filesMost)
	if err != nil {
		return nil, err
	}
	files := []*file{}
	in := &v1.ListFilesRequest{Purpose: q.Get("purpose"), Order: p.order, After: p.after}
	for more := true; more && len(files) < p.limit; {
		in.PageSize = int32(min(p.limit-len(files), apiPage))
		got, err := s.files.ListFiles(r.Context(), in)
		if err != nil {
			return nil, err
		}
		for _, f := range got.GetFiles() {
			files = append(files, fileOf(f))
		}
		in.PageToken, in.After = got.GetNextPageToken(), ""
		more = in.GetPageToken() != ""
	}
	return listOf(ordered(p, files), in.GetPageToken() != "", func(f *file) string { return f.ID }), nil
}

// listStoreFiles lists the files of a vector store, or of one batch.
func (s *server) listStoreFiles(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := storeOfPath(r)
	if err != nil {
		return nil, err
	}
	q := r.URL.Query()
	p, err := pageOf(q, pageMost, pageDefault)
	if err != nil {
		return nil, err
	}
	in := &v1.ListDocumentsRequest{Parent: name, PageSize: int32(p.limit), Order: p.order, After: p.after}
	switch status := q.Get("filter"); status {
	case "":
	case inProgress, completed, failed, cancelled:
		in.States = statesOf(status)
	default:
		return nil, wire.Invalid("filter", "'filter' must be one of: in_progress, completed, failed, cancelled.")
	}
	if r.PathValue("batch") != "" {
		if in.Batch, err = batchOfPath(r); err != nil {
			return nil, err
		}
	}
	got, err := s.documents.ListDocuments(r.Context(), in)
	if err != nil {
		return nil, err
	}
	if in.GetBatch() != "" && len(got.GetStateCounts()) == 0 {
		return nil, noBatch(r)
	}
	files := make([]*storeFile, len(got.GetDocuments()))
	for i, d := range got.GetDocuments() {
		files[i] = storeFileOf(d)
	}
	return listOf(ordered(p, files), got.GetNextPageToken() != "", func(f *storeFile) string { return f.ID }), nil
}
