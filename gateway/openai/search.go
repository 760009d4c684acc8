package openai

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/openai/wire"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	hitsMost    = 50
	hitsUsual   = 10
	queriesMost = 10
)

// texts is a string or a list of strings.
type texts []string

// UnmarshalJSON implements json.Unmarshaler.
func (t *texts) UnmarshalJSON(data []byte) error {
	var one string
	if json.Unmarshal(data, &one) == nil {
		*t = texts{one}
		return nil
	}
	if json.Unmarshal(data, (*[]string)(t)) != nil {
		return wire.Invalid("query", "'query' must be a string or a list of strings.")
	}
	return nil
}

type searchRequest struct {
	Query   texts   `json:"query"`
	Filters *filter `json:"filters"`
	Most    *int32  `json:"max_num_results"`
	Rewrite bool    `json:"rewrite_query"` // accepted, but queries are not rewritten
	Ranking ranking `json:"ranking_options"`
}

type ranking struct {
	Ranker    string  `json:"ranker"`
	Threshold float64 `json:"score_threshold"`
	Hybrid    *struct {
		Embedding float64 `json:"embedding_weight"`
		Text      float64 `json:"text_weight"`
	} `json:"hybrid_search"`
}

// retrieval returns the settings of a search. Scores must be from 0 to 1 and comparable with a threshold, regardless of
// the knowledge base's settings, so rank fusion is not used.
func (q *searchRequest) retrieval() (*v1.RetrievalConfig, error) {
	out := &v1.RetrievalConfig{Fusion: v1.Fusion_FUSION_CONVEX.Enum(), TopN: proto.Int32(hitsUsual)}
	if q.Most != nil {
		if *q.Most < 1 || *q.Most > hitsMost {
			return nil, wire.Invalid("max_num_results", fmt.Sprintf("'max_num_results' must be between 1 and %d.",
				hitsMost))
		}
		out.TopN = q.Most
	}
	switch o := q.Ranking; {
	case o.Ranker == "none":
		out.Rerank = proto.Bool(false)
	case o.Ranker != "" && o.Ranker != "auto" && !strings.HasPrefix(o.Ranker, "default"):
		return nil, wire.Invalid("ranking_options.ranker", "'ranker' must be one of: none, auto, default-2024-11-15.")
	}
	if t := q.Ranking.Threshold; t < 0 || t > 1 {
		return nil, wire.Invalid("ranking_options.score_threshold", "'score_threshold' must be between 0 and 1.")
	} else if t > 0 {
		out.MinScore = &t
	}
	if h := q.Ranking.Hybrid; h != nil {
		if h.Embedding < 0 || h.Text < 0 || h.Embedding+h.Text == 0 {
			return nil, wire.Invalid("ranking_options.hybrid_search",
				"Weights must not be negative, and at least one must be greater than 0.")
		}
		out.KeywordWeight = proto.Float64(h.Text / (h.Embedding + h.Text))
	}
	return out, nil
}

// request builds the API's search request, without a query.
func (q *searchRequest) request(store string) (*v1.SearchRequest, error) {
	if len(q.Query) == 0 || len(q.Query) > queriesMost || slices.Contains(q.Query, "") {
		return nil, wire.Invalid(
			"query",
			fmt.Sprintf("'query' must be a non-empty string, or a list of up to %d non-empty strings.", queriesMost),
		)
	}
	out := &v1.SearchRequest{KnowledgeBase: store}
	var err error
	if out.Retrieval, err = q.retrieval(); err != nil {
		return nil, err
	}
	if q.Filters != nil {
		out.Filter, err = q.Filters.text("filters", 0)
	}
	return out, err
}

type textContent struct {
	Type string `json:"type"`
	Text string `json:"text"`
}

// hit is a passage. Fields that OpenAI lacks are in Granary, which clients ignore.
type hit struct {
	FileID     string         `json:"file_id"`
	Filename   string         `json:"filename"`
	Score      float64        `json:"score"`
	Attributes map[string]any `json:"attributes"`
	Content    []textContent  `json:"content"`
	Granary    citation       `json:"granary"`
}

// citation is a passage's exact position.
type citation struct {
	Document string   `json:"document"`
	Version  int64    `json:"version"`
	Page     int32    `json:"page,omitempty"`
	Headings []string `json:"headings,omitempty"`
	Start    int64    `json:"start"`
	End      int64    `json:"end"`
	Revision int64    `json:"revision"` // of the knowledge base
}

func hitOf(h *v1.Hit, revision int64) hit {
	_, id := splitDocument(h.GetDocument())
	if h.GetAttachment() != "" {
		id = "attachment-" + h.GetAttachment()
	}
	return hit{
		FileID:     id,
		Filename:   h.GetDisplayName(),
		Score:      min(max(h.GetScore(), 0), 1),
		Attributes: typedmeta.MapToJSON(h.GetMetadata(), h.GetTypedMetadata()),
		Content:    []textContent{{Type: "text", Text: h.GetText()}},
		Granary: citation{
			Document: h.GetDocument(),
			Version:  h.GetVersion(),
			Page:     h.GetPage(),
			Headings: h.GetHeadings(),
			Start:    h.GetStart(),
			End:      h.GetEnd(),
			Revision: revision,
		},
	}
}

type results struct {
	Object      string   `json:"object"`
	SearchQuery []string `json:"search_query"`
	Data        []hit    `json:"data"`
	HasMore     bool     `json:"has_more"`
	NextPage    *string  `json:"next_page"`

	Granary *wire.Notes `json:"granary,omitempty"`
}

// search answers with the best passages for all queries together.
func (s *server) search(w http.ResponseWriter, r *http.Request) (any, error) {
	store, err := storeOfPath(r)
	if err != nil {
		return nil, err
	}
	var in searchRequest
	if err := wire.Read(w, r, &in); err != nil {
		return nil, err
	}
	req, err := in.request(store)
	if err != nil {
		return nil, err
	}
	out := &results{Object: "vector_store.search_results.page", SearchQuery: in.Query, Data: []hit{}}
	var corrections []*v1.Correction
	for _, q := range in.Query {
		req.Query = q
		got, err := s.searches.Search(r.Context(), req)
		if err != nil {
			return nil, err
		}
		corrections = append(corrections, got.GetCorrections()...)
		for _, h := range got.GetHits() {
			out.add(hitOf(h, got.GetRevision()))
		}
	}
	out.Granary = wire.NotesOf(corrections)
	if len(in.Query) > 1 {
		slices.SortStableFunc(out.Data, func(a, b hit) int { return cmp.Compare(b.Score, a.Score) })
	}
	out.Data = out.Data[:min(len(out.Data), int(req.GetRetrieval().GetTopN()))]
	return out, nil
}

// add keeps the better one of two hits of the same passage.
func (o *results) add(h hit) {
	at := slices.IndexFunc(o.Data, func(k hit) bool {
		return k.Granary.Document == h.Granary.Document && k.Granary.Start == h.Granary.Start &&
			k.Granary.End == h.Granary.End
	})
	switch {
	case at < 0:
		o.Data = append(o.Data, h)
	case o.Data[at].Score < h.Score:
		o.Data[at] = h
	}
}
