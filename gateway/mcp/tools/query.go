package tools

import (
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"granary.dev/granary/gateway/inside"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	queryAbout = "Finds passages in one knowledge base by meaning and by words, best first, with the whole text of each. " +
		"Quotation marks ask for a phrase. The id of a passage lets read go on from there."
	filterAbout = `A filter looks like metadata.team = "search" AND (type = "application/pdf" OR name : "*.md") AND created >= 2026-01-31. ` +
		"Fields: name, title, type, language, page, created, document, metadata.KEY. Operators: = != < <= > >= IN, and : for contains."
)

const (
	queryChars    = 12_000
	maxQueryChars = 40_000
	queryTop      = 8
	maxQueryTop   = 50
)

type queryIn struct {
	Query         string `json:"query" jsonschema:"what you want to know, as a whole question or sentence"`
	KnowledgeBase string `json:"knowledge_base,omitempty" jsonschema:"id of the knowledge base; may be left out if there is only one"`
	Filter        string `json:"filter,omitempty" jsonschema:"lets only some documents through, such as metadata.team = \"search\" AND type = \"application/pdf\" AND created >= 2026-01-31"`
	TopN          int    `json:"top_n,omitempty" jsonschema:"most passages, 8 by default, at most 50"`
	MaxChars      int    `json:"max_chars,omitempty" jsonschema:"most characters of the answer, 12000 by default, at most 40000"`
}

func (t *tools) query(ctx context.Context, in queryIn) (*mcp.CallToolResult, error) {
	base, err := t.base(ctx, in.KnowledgeBase)
	if err != nil {
		return nil, err
	}
	r, err := t.Searches.Search(ctx, &v1.SearchRequest{KnowledgeBase: base, Query: in.Query, Filter: in.Filter,
		Retrieval: &v1.RetrievalConfig{TopN: new(int32(capped(in.TopN, queryTop, maxQueryTop)))}})
	if err != nil {
		return nil, err
	}
	var out strings.Builder
	for _, note := range notes(r) {
		out.WriteString(note + "\n")
	}
	room := max(200, capped(in.MaxChars, queryChars, maxQueryChars)-out.Len())
	for i, hit := range r.GetHits() {
		one := passage(ctx, i+1, hit)
		if i == 0 && utf8.RuneCountInString(one) > room {
			one = clip(one, room) + "\n[This passage was cut: read has the rest.]\n"
		}
		room -= utf8.RuneCountInString(one)
		if i > 0 && room < 0 {
			fmt.Fprintf(&out, "\n[%d more passages do not fit. Ask with a higher max_chars, a filter, or a narrower question.]\n", len(r.GetHits())-i)
			break
		}
		out.WriteString(one)
	}
	return text(strings.TrimSpace(out.String())), nil
}

// notes say what a reader has to know of an answer.
func notes(r *v1.SearchResponse) []string {
	var out []string
	switch {
	case len(r.GetHits()) == 0:
		out = append(out, "Nothing was found. Ask in other words, or without a filter.")
	case r.GetDoubtful():
		out = append(out, "Nothing seems to answer this. These passages come nearest:")
	}
	if r.GetFallbackUsed() != "" {
		out = append(out, "Only a weaker way of searching was possible: "+inside.Sentence(r.GetMessage()))
	}
	if n := r.GetOnTheWay().GetNotFound(); n > 0 {
		out = append(out, fmt.Sprintf("%d documents are still being processed and cannot be found yet.", n))
	}
	return out
}

// passage is a hit as a model reads it.
func passage(ctx context.Context, n int, hit *v1.Hit) string {
	p := placeOf(hit.GetDocument(), hit.GetVersion(), hit.GetStart())
	head := fmt.Sprintf("\n%d. %s\nid: %s", n, titleOf(hit), p)
	if hit.GetPage() > 0 {
		head += fmt.Sprintf(", page %d", hit.GetPage())
	}
	return head + ", " + hitLink(ctx, hit) + "\n" + strings.TrimSpace(hit.GetText()) + "\n"
}
