package openai

import (
	"encoding/json"
	"strings"

	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// FileSearch is the file_search tool of a response, in the terms of the API.
type FileSearch struct {
	KnowledgeBases []string
	Retrieval      *v1.RetrievalConfig
	Filter         string
}

// ParseFileSearch reads the tool. It rejects unknown fields, so that a misspelled filter cannot widen a search.
func ParseFileSearch(tool json.RawMessage) (out FileSearch, err error) {
	var in struct {
		Type    string   `json:"type"`
		Stores  []string `json:"vector_store_ids"`
		Filters *filter  `json:"filters"`
		Most    *int32   `json:"max_num_results"`
		Ranking ranking  `json:"ranking_options"`
	}
	if err := wire.Decode(tool, &in); err != nil {
		return out, err
	}
	if len(in.Stores) == 0 {
		return out, wire.Invalid("vector_store_ids", "The file_search tool requires 'vector_store_ids'.")
	}
	for _, store := range in.Stores {
		id := strings.TrimPrefix(store, storePrefix)
		if !baseID.MatchString(id) {
			return out, notFound("KNOWLEDGE_BASE_NOT_FOUND", "vector_store_ids",
				"No vector store found with id '%.80s'.", store)
		}
		out.KnowledgeBases = append(out.KnowledgeBases, basesPrefix+id)
	}
	out.Retrieval, err = (&searchRequest{Most: in.Most, Ranking: in.Ranking}).retrieval()
	if out.Retrieval.GetTopN() > hitsUsual { // Ask would not take so high a number for a maximum
		out.Retrieval.ExpandContext = new(false)
	}
	if err == nil && in.Filters != nil {
		out.Filter, err = in.Filters.text("filters", 0)
	}
	return out, err
}

// FileSearchResult is a hit of the file_search tool.
type FileSearchResult struct {
	FileID     string         `json:"file_id"`
	Filename   string         `json:"filename"`
	Score      float64        `json:"score"`
	Attributes map[string]any `json:"attributes"`
	Text       string         `json:"text"`
	Granary    citation       `json:"granary"`
}

// FileSearchResults converts the hits of a search.
func FileSearchResults(found *v1.SearchResponse) []FileSearchResult {
	out := make([]FileSearchResult, len(found.GetHits()))
	for i, h := range found.GetHits() {
		one := hitOf(h, found.GetRevision())
		for _, k := range found.GetKnowledgeBases() {
			if strings.HasPrefix(h.GetDocument(), k.GetKnowledgeBase()+"/") {
				one.Granary.Revision = k.GetRevision()
			}
		}
		out[i] = FileSearchResult{one.FileID, one.Filename, one.Score, one.Attributes, h.GetText(), one.Granary}
	}
	return out
}
