package tools

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The two tools that ChatGPT requires, with the names, arguments and results that it specifies.
const (
	searchAbout = "Runs a hybrid (semantic and keyword) search over the documents. Write the query as a full sentence. Returns " +
		"JSON results with id, title, text and url, most relevant first. Pass an id to fetch to read the document. " +
		"A message, if present, has caveats such as low confidence."
	fetchAbout = "Reads a document by the id that search returned. Returns JSON with id, title, text, url and metadata. For a " +
		"long document it returns the section around the matching passage, and the last line says how to continue."
)

const (
	searchResults  = 10
	resultChars    = 1_500 // longer than a default chunk
	searchedAtOnce = 4
	// maxSearched is the API's limit of knowledge bases in one search.
	maxSearched = 16
	fetchBytes  = 40_000 // some 10,000 tokens
	valueChars  = 200
)

type searchIn struct {
	Query string `json:"query" jsonschema:"the search query, as a full question or sentence"`
}

type searchOut struct {
	Results []searchResult `json:"results"`
	// Message is set only if there is a caveat, such as low confidence or missing results.
	Message string `json:"message,omitempty"`
}

type searchResult struct {
	ID    string `json:"id"`
	Title string `json:"title"`
	Text  string `json:"text"`
	URL   string `json:"url"`
}

func (t *Set) search(ctx context.Context, in searchIn) (*Result, error) {
	bases, more, err := t.visible(ctx, maxSearched)
	if err != nil {
		return nil, err
	}
	out := searchOut{Results: []searchResult{}}
	if len(bases) == 0 {
		return object(out)
	}
	req := &v1.SearchRequest{Query: in.Query, Retrieval: &v1.RetrievalConfig{TopN: new(int32(searchResults))}}
	setTargets(req, bases)
	found, err := t.Searches.Search(ctx, req)
	if err != nil {
		return nil, err
	}
	for _, hit := range found.GetHits()[:min(searchResults, len(found.GetHits()))] {
		out.Results = append(out.Results, searchResult{
			ID:    ID(hit),
			Title: Title(hit) + pageSuffix(hit),
			Text:  clip.Runes(typedmeta.PassageOf(hit), resultChars),
			URL:   hitLink(ctx, hit),
		})
	}

	messages := caveats(found)
	if more {
		messages = append(messages, fmt.Sprintf("Only the first %d knowledge bases were searched. "+
			"Use list_knowledge_bases to see all of them, and query to search one.", maxSearched))
	}
	out.Message = strings.Join(messages, " ")
	return object(out)
}

// setTargets names the knowledge bases of a search.
func setTargets(req *v1.SearchRequest, ids []string) {
	if len(ids) == 1 {
		req.KnowledgeBase = ids[0]
		return
	}
	for _, id := range ids {
		req.KnowledgeBases = append(req.KnowledgeBases, &v1.SearchTarget{KnowledgeBase: id})
	}
}

// failureNote names the knowledge bases in which a search failed, or returns "".
func failureNote(r *v1.SearchResponse) string {
	var failed []string
	for _, k := range r.GetKnowledgeBases() {
		if k.GetErrorReason() != "" {
			failed = append(failed, fmt.Sprintf("%s: %s",
				strings.TrimPrefix(k.GetKnowledgeBase(), "knowledgeBases/"), inprocess.Sentence(k.GetErrorMessage())))
		}
	}
	if len(failed) == 0 {
		return ""
	}
	return fmt.Sprintf("The search failed in %d of %d knowledge bases. %s",
		len(failed), len(r.GetKnowledgeBases()), strings.Join(failed, " "))
}

type fetchIn struct {
	ID string `json:"id" jsonschema:"id of a search result"`
}

type fetchOut struct {
	ID       string            `json:"id"`
	Title    string            `json:"title"`
	Text     string            `json:"text"`
	URL      string            `json:"url"`
	Metadata map[string]string `json:"metadata"`
	Message  string            `json:"message,omitempty"`
}

func (t *Set) fetch(ctx context.Context, in fetchIn) (*Result, error) {
	p, err := parse(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	doc, err := t.Documents.GetDocument(ctx, &v1.GetDocumentRequest{Name: p.name()})
	if err != nil {
		return nil, err
	}
	part, err := t.part(ctx, p, fetchBytes)
	if err != nil {
		return nil, err
	}
	links, err := t.linksIn(ctx, p.name(), part)
	if err != nil {
		return nil, err
	}

	d := doc.GetDocument()
	out := fetchOut{
		ID:    in.ID,
		Title: cmp.Or(d.GetDisplayName(), d.GetTitle(), p.document),
		Text:  part.text + links,
		URL: link(
			inprocess.LinksFor(ctx, scopeOf(ctx).Server).Document(p.name()),
			d.GetSourceUrl(),
			d.GetOrigin(),
		),
		Metadata: map[string]string{},
	}
	for key, value := range d.GetMetadata() {
		out.Metadata[key] = clip.Runes(value, valueChars)
	}
	out.Metadata["version"] = fmt.Sprint(part.version)
	var notes []string
	if note := part.changed(); note != "" {
		notes = append(notes, note)
	}
	if part.from > 0 {
		notes = append(notes, fmt.Sprintf("For the preceding text, fetch %s.",
			p.at(part.version, max(0, part.from-fetchBytes))))
	}
	if part.next() > 0 {
		notes = append(notes, fmt.Sprintf("This section ends at byte %d of %d. To continue, fetch %s.",
			part.next(), part.total, p.at(part.version, part.next())))
	}
	if len(notes) > 0 {
		out.Text += "\n\n[" + strings.Join(notes, " ") + "]"
	}
	return object(out)
}

// object returns a JSON object, both as text and as structured content.
func object(v any) (*Result, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // a model reads it
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	out := text(strings.TrimSpace(b.String()))
	out.Object = v
	return out, nil
}
