package chat

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/openai/conversation"
	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/internal/citemarks"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// source is a passage as Open WebUI shows it below an answer, where [1] opens the first one.
type source struct {
	Source    sourceName `json:"source"`
	Document  []string   `json:"document"` // texts
	Metadata  []place    `json:"metadata"` // of each text
	Distances []float64  `json:"distances"`
}

type sourceName struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	URL  string `json:"url,omitempty"`
}

// place locates a text. Source identifies a source, and page counts from 0, as in Open WebUI.
type place struct {
	Source    string   `json:"source"`
	Name      string   `json:"name"`
	SourceURL string   `json:"source_url,omitempty"`
	Page      *int32   `json:"page,omitempty"`
	Document  string   `json:"document"`
	Version   int64    `json:"version"`
	Start     int64    `json:"start"`
	End       int64    `json:"end"`
	Headings  []string `json:"headings,omitempty"`
}

// text renders an answer as one text. Sources are numbered in the order of their first citation.
type text struct {
	links       inprocess.Links
	hits        []*v1.Hit
	corrections []*v1.Correction
	numbers     map[int32]int
	sources     []source
	skipped     int  // numbers that the front end has given to sources of its own
	joined      bool // no separator precedes the next statement
}

// cite returns the number of a hit, which is a source from now on.
func (t *text) cite(hit int32) int {
	if n, ok := t.numbers[hit]; ok {
		return n
	}
	h := t.hits[hit-1]
	page := webAddress(h.GetSourceUrl())
	link := cmp.Or(page, webAddress(t.links.Hit(h)))
	if h.GetDocument() == "" { // an attachment, or a list of documents
		link = ""
	}
	s := source{
		Source:    sourceName{t.newSourceID(h), nameOf(h), link},
		Document:  []string{h.GetText()},
		Distances: []float64{h.GetScore()},
	}
	p := place{
		Source:    s.Source.ID,
		Name:      s.Source.Name,
		SourceURL: page,
		Document:  h.GetDocument(),
		Version:   h.GetVersion(),
		Start:     h.GetStart(),
		End:       h.GetEnd(),
		Headings:  h.GetHeadings(),
	}
	if h.GetPage() > 0 {
		p.Page = new(h.GetPage() - 1)
	}
	s.Metadata = []place{p}
	t.sources = append(t.sources, s)
	if t.numbers == nil {
		t.numbers = map[int32]int{}
	}
	t.numbers[hit] = t.skipped + len(t.sources)
	return t.numbers[hit]
}

// newSourceID returns an id that no other source has. Open WebUI merges sources with the same id, which would shift all
// later numbers. Calculations and lists of documents have no place that tells them apart.
func (t *text) newSourceID(h *v1.Hit) string {
	id := fmt.Sprintf("%s#%d-%d", passages.SourceOf(h), h.GetStart(), h.GetEnd())
	if slices.ContainsFunc(t.sources, func(s source) bool { return s.Source.ID == id }) {
		return fmt.Sprintf("%s/%d", id, len(t.sources)+1)
	}
	return id
}

// statement renders a statement with its citations.
func (t *text) statement(s *v1.AnswerStatement) string {
	said, marks := citemarks.Place(s, func(hit int32) string { return fmt.Sprintf("[%d]", t.cite(hit)) })
	if s.GetUncited() && !s.GetUnanswered() {
		marks = "(no source)"
	}
	out := conversation.WithMarks(said, marks, s.GetUnsupportedFigures())
	if t.joined {
		out = " " + out
	}
	t.joined = strings.TrimRight(out, " \t\r\n") == out
	return out
}

// end renders what follows the statements: the refusal if there is no answer, and the sources.
func (t *text) end(e *v1.AnswerEnd) string {
	out := conversation.PartialNote(e)
	if e.GetOutcome() == v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND {
		out = conversation.Refusal(e)
	}
	note := inprocess.CorrectionNote(t.corrections) // in the text, because chat front ends show no other field
	if note != "" {
		note = "\n\n" + note
	}
	if len(t.sources) == 0 {
		return out + note
	}
	out += conversation.SourcesHeading
	for i, s := range t.sources {
		p := s.Metadata[0]
		name := conversation.Escape(strings.Join(append([]string{p.Name}, p.Headings...), " › "))
		if p.Page != nil {
			name += fmt.Sprintf(", page %d", *p.Page+1)
		}
		if s.Source.URL != "" {
			name = "[" + name + "](" + s.Source.URL + ")"
		}
		out += fmt.Sprintf("- [%d] %s\n", t.skipped+i+1, name)
	}
	return out + note
}

// nameOf returns the display name of a hit's document.
func nameOf(h *v1.Hit) string {
	name := cmp.Or(h.GetDisplayName(), h.GetTitle(), h.GetSourceUrl(), h.GetDocument())
	if h.GetVerified() {
		return "Verified answer: " + name
	}
	if h.GetAttachment() != "" {
		return "Attachment: " + name
	}
	return name
}

// webAddress returns a URL that a browser can open and that is safe in Markdown, or "".
func webAddress(s string) string {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return ""
	}
	return strings.NewReplacer("(", "%28", ")", "%29", " ",
		"%20", "<", "%3C", ">", "%3E", "\\", "%5C").Replace(u.String())
}
