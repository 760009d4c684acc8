package tools

import (
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/gateway/chunklinks"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/citemarks"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	queryAbout = "Runs a hybrid (semantic and keyword) search in one or several knowledge bases. Returns the full text of each passage, " +
		"most relevant first. Use quotation marks for an exact phrase. Pass a passage's id to read for the surrounding " +
		"text. To answer a question in one call, set context."
	filterAbout = `A filter looks like metadata.team = "search" AND (type = "application/pdf" OR name : "*.md") AND created >= 2026-01-31. ` +
		"Fields: name, title, type, language, page, date (of the document), created (when it was added), " +
		"document (an id), metadata.KEY. Operators: = != < <= > >= IN, and : for contains. " +
		`A list matches if any item does; metadata.tags ALL ["a", "b"] requires both. list_facets shows the keys and values.`
)

const (
	queryChars    = 12_000
	minQueryChars = 200
	maxQueryChars = 40_000
	contextChars  = 24_000
	queryTop      = 8
	maxQueryTop   = 50
)

type queryIn struct {
	Query         string `json:"query" jsonschema:"the search query, as a full question or sentence"`
	KnowledgeBase string `json:"knowledge_base,omitempty" jsonschema:"knowledge base id, or several separated by commas; optional if there is only one"`
	Filter        string `json:"filter,omitempty" jsonschema:"filter expression that restricts the documents, such as metadata.team = \"search\" AND type = \"application/pdf\" AND date >= 2026-01-31"`
	TopN          int    `json:"top_n,omitempty" jsonschema:"maximum number of passages (default 8, at most 50)"`
	MaxChars      int    `json:"max_chars,omitempty" jsonschema:"maximum characters in the response (default 12000, at most 40000)"`
	Context       bool   `json:"context,omitempty" jsonschema:"also return the sections around the best passages, in document order (max_chars then defaults to 24000)"`
}

func (t *Set) query(ctx context.Context, in queryIn) (*Result, error) {
	bases, err := t.bases(ctx, in.KnowledgeBase)
	if err != nil {
		return nil, err
	}
	req := &v1.SearchRequest{
		Query:     in.Query,
		Filter:    in.Filter,
		Retrieval: &v1.RetrievalConfig{TopN: new(int32(capped(in.TopN, queryTop, maxQueryTop)))},
	}
	setTargets(req, bases)
	if in.Context {
		req.Retrieval.TopN = new(int32(capped(in.TopN, searchResults, maxQueryTop)))
		return t.queryContext(ctx, req, capped(in.MaxChars, contextChars, maxQueryChars))
	}

	r, err := t.Searches.Search(ctx, req)
	if err != nil {
		return nil, err
	}
	var out strings.Builder
	for _, note := range notes(r) {
		out.WriteString(note + "\n")
	}
	room := max(minQueryChars, capped(in.MaxChars, queryChars, maxQueryChars)-out.Len())
	shown := 0
	for i, hit := range r.GetHits() {
		one := passage(ctx, i+1, hit, in.Query)
		if i == 0 && utf8.RuneCountInString(one) > room {
			one = clip.Runes(one, room) + "\n[Passage truncated. Use read for the rest.]\n"
		}
		room -= utf8.RuneCountInString(one)
		if i > 0 && room < 0 {
			fmt.Fprintf(&out,
				"\n[%d more passages were omitted. Increase max_chars, add a filter, or ask a narrower question.]\n",
				len(r.GetHits())-i)
			break
		}
		out.WriteString(one)
		shown++
	}

	return &Result{
		Text:   strings.Trim(out.String(), "\n"),
		Hits:   r.GetHits(),
		Images: t.figuresOf(ctx, r.GetHits()[:shown]),
		Note:   strings.Join(notes(r), " "),
	}, nil
}

// notes returns what query says besides its passages.
func notes(r *v1.SearchResponse) []string {
	if len(r.GetHits()) == 0 {
		return append([]string{"No results. Rephrase the query or remove the filter."}, caveats(r)...)
	}
	return caveats(r)
}

// caveats returns what a model must know to judge the hits of a search. Every tool that searches reports them.
func caveats(r *v1.SearchResponse) []string {
	var out []string
	if r.GetDoubtful() && len(r.GetHits()) > 0 {
		out = append(out, "Low confidence: these are the closest passages, but they may not answer the question.")
	}
	for _, note := range []string{failureNote(r), inprocess.CorrectionNote(r.GetCorrections())} {
		if note != "" {
			out = append(out, note)
		}
	}
	if r.GetFallbackUsed() != "" {
		out = append(out, "The search used a fallback: "+inprocess.Sentence(r.GetMessage()))
	}
	if n := r.GetOnTheWay().GetNotFound(); n > 0 {
		out = append(out, fmt.Sprintf("%d documents are still being processed and are not searchable yet.", n))
	}
	return out
}

// passage formats a hit for a model.
func passage(ctx context.Context, n int, hit *v1.Hit, query string) string {
	head := fmt.Sprintf("\n%d. %s\nid: %s", n, Title(hit), ID(hit)) + pageSuffix(hit)
	if hit.GetFigure() != nil {
		head += ", figure"
	}
	body := strings.Trim(typedmeta.PassageOf(hit), "\n") + chunklinks.List(hit, query)
	return head + ", " + hitLink(ctx, hit) + "\n" + body + "\n"
}

// pageSuffix returns the page or the time of a hit as the end of a label, or "" if its format has neither. A verified
// answer has its mark there.
func pageSuffix(hit *v1.Hit) string {
	if hit.GetVerified() {
		return ", a verified answer"
	}
	if t := hit.GetTime(); t != nil {
		return ", " + citemarks.Clock(t.GetStartSeconds()) + " to " + citemarks.Clock(t.GetEndSeconds())
	}
	if hit.GetPage() == 0 {
		return ""
	}
	return fmt.Sprintf(", page %d", hit.GetPage())
}
