package evidence

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/tools"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxNamed = 3 // documents that one question can name
	// maxDocumentHits bounds the response, in which each hit repeats its document's metadata.
	maxDocumentHits = 500
)

// Budget is how many bytes of text the LLM reads.
type Budget struct {
	Prompt   int // in one call
	Document int // in all calls for a whole document
}

// Complete adds what a question needs besides the best chunks: a count, a document that it names, or the newest of
// a series. It makes no call for a plain question. What it cannot read becomes a gap.
func (e *Evidence) Complete(ctx context.Context, question string, b Budget) {
	ctx, cancel := context.WithTimeout(e.scoped(ctx), rpc.DefaultUnaryTime)
	defer cancel()
	if e.complete(ctx, strings.Join(strings.Fields(strings.ToLower(question)), " "), b) != nil {
		e.Gaps = append(e.Gaps,
			"Whole documents could not be read or counted, so the answer uses only the best-matching passages.")
	}
}

func (e *Evidence) complete(ctx context.Context, question string, b Budget) error {
	if c, ok := parseCount(question); ok {
		return e.addCounts(ctx, c, b.Prompt/2)
	}
	summary := asksSummary.MatchString(question)
	names, err := e.namedFiles(ctx, question)
	if len(names) == 0 && err == nil {
		if names, err = e.newest(ctx, question); len(names) > 0 && !summary {
			return e.addExcerpt(ctx, names[0], question, b.Prompt/2)
		}
	}
	if len(names) == 0 && (summary || asksDocument.MatchString(question)) {
		names = e.namedHit(question, summary)
	}
	switch {
	case err != nil:
		return err
	case len(names) > 0:
		return e.addDocuments(ctx, names, question, summary, b)
	case len(e.Hits) > 0 && (summary || countsDocuments.MatchString(question)):
		e.Gaps = append(e.Gaps,
			"The answer uses only the best-matching passages, not whole documents or a count of them.")
	}
	return nil
}

// addCounts counts all documents that mention the words, and also those among them that are named like their kind.
func (e *Evidence) addCounts(ctx context.Context, c count, maxBytes int) error {
	var selections []tools.Selection
	for _, words := range c.words {
		if c.kind == "" || words != "" {
			selections = append(selections, tools.Selection{Words: words})
		}
		if c.kind != "" {
			selections = append(selections, tools.Selection{Words: words, Filter: inNameOrTitle([]string{c.kind})})
		}
	}
	var hits []*v1.Hit
	cut := false
	for _, s := range selections {
		if c.lists {
			s.Limit = tools.MaxListed
		}
		selected, err := e.tools.Select(ctx, s)
		if err != nil {
			return err
		}
		if s.Filter == "" || selected.Count > 1 || selected.Count == 1 && s.Words != "" {
			r := selected.Result(maxBytes/len(selections), false)
			hits = append(hits, r.Hits...)
			e.Listed = append(e.Listed, r.Documents...)
			cut = cut ||
				len(r.Documents) < selected.Count
		}
	}
	e.prepend(hits)
	if cut && c.lists {
		e.Gaps = append(e.Gaps, "More documents match than the answer can list.")
	}
	if n := e.found.GetOnTheWay().GetNotFound(); n > 0 && len(hits) > 0 {
		e.Gaps = append(e.Gaps, "Documents that are still being processed were not counted.")
	}
	return nil
}

func inNameOrTitle(words []string) string {
	var conditions []string
	for _, word := range words {
		conditions = append(conditions, fmt.Sprintf("(name : %s OR title : %[1]s)", inprocess.Quote(word)))
	}
	return strings.Join(conditions, " AND ")
}

// namedFiles returns the documents whose file names are in the question. It leaves out a name that several have.
func (e *Evidence) namedFiles(ctx context.Context, question string) (names []string, err error) {
	for _, end := range fileName.FindAllString(question, maxNamed) {
		selected, err := e.tools.Select(ctx, tools.Selection{
			Filter: "name : " + inprocess.Quote("*"+end),
			Limit:  tools.MaxListed,
		})
		if err != nil {
			return nil, err
		}
		var best longestMatch
		for _, d := range selected.Documents {
			for name, more := d.GetDisplayName(), true; more; _, name, more = strings.Cut(name, "/") {
				best.add(question, name, d.GetDocument())
			}
		}
		if len(best.documents) == 1 && !slices.Contains(names, best.documents[0]) {
			names = append(names, best.documents[0])
		}
	}
	return names, nil
}

// longestMatch finds the documents with the longest name that a question mentions.
type longestMatch struct {
	documents []string
	length    int
}

func (m *longestMatch) add(question, name, document string) {
	switch {
	case len(name) < m.length || !mentions(question, name):
	case len(name) > m.length:
		m.documents, m.length = []string{document}, len(name)
	case !slices.Contains(m.documents, document):
		m.documents = append(m.documents, document)
	}
}

// namedHit returns the document among the hits whose title or name is in the question. "This report" is the
// only document that was found, or in a conversation the best one.
func (e *Evidence) namedHit(question string, summary bool) []string {
	var best longestMatch
	sole := true
	if i := strings.Index(question, " say"); i >= 0 { // the topic follows
		question = question[:i]
	}
	for _, h := range e.Hits {
		best.add(question, h.GetTitle(), h.GetDocument())
		best.add(question, withoutExtension(path.Base(h.GetDisplayName())), h.GetDocument())
		sole = sole && h.GetDocument() == e.Hits[0].GetDocument()
	}
	switch {
	case len(best.documents) == 1:
		return best.documents
	case summary && len(e.Hits) > 0 && thisDocument.MatchString(question) && (sole || len(e.api.req.GetHistory()) > 0):
		return []string{e.Hits[0].GetDocument()}
	}
	return nil
}

// newest returns the newest document of the series that a question asks for, if any. A series has similar names, or
// else the question's words in its names or titles.
func (e *Evidence) newest(ctx context.Context, question string) ([]string, error) {
	m, settings := asksNewest.FindStringSubmatch(question), e.found.GetApplied().GetConfig().GetRetrieval()
	if m == nil || noSeries.MatchString(m[1]) || !settings.GetPreferLatest() {
		return nil, nil
	}
	member, subject := e.seriesMember(strings.Fields(m[1]))
	for _, words := range [][]string{slices.Concat(seriesWords(member.GetDisplayName()), subject), subject} {
		if len(words) == 0 {
			continue
		}
		if settings.GetDateKey() != "" { // only searches know these dates
			return e.newestHit(ctx, question, inNameOrTitle(words))
		}
		series, err := e.tools.Select(ctx, tools.Selection{
			Filter: inNameOrTitle(words) + " AND date <= " + time.Now().UTC().Format(time.DateOnly),
			Limit:  1,
		})
		if err != nil {
			return nil, err
		}
		if series.Count > 1 {
			return []string{series.Documents[0].GetDocument()}, nil
		}
	}
	return nil, nil
}

// seriesMember returns the best dated hit that has the most words in its name or title, and those words.
func (e *Evidence) seriesMember(words []string) (member *v1.Hit, shared []string) {
	for _, h := range e.Hits {
		has := slices.DeleteFunc(slices.Clone(words), func(w string) bool {
			return len(w) < 3 || filler.MatchString(w) || !mentions(h.GetDisplayName()+" "+h.GetTitle(), w)
		})
		if h.GetDocumentTime() != nil && (member == nil || len(has) > len(shared)) {
			member, shared = h, has
		}
	}
	return member, shared
}

func (e *Evidence) newestHit(ctx context.Context, question, filter string) ([]string, error) {
	req := &v1.SearchRequest{
		Query:  question,
		Filter: filter,
		Retrieval: &v1.RetrievalConfig{
			TopN:           new(int32(tools.MaxListed)),
			MaxPerDocument: new(int32(1)),
			RecencyWeight:  new(1.0),
			Rerank:         new(false),
		},
	}
	for _, id := range e.api.bases {
		req.KnowledgeBases = append(req.KnowledgeBases, &v1.SearchTarget{KnowledgeBase: id})
	}
	found, err := e.api.Search(ctx, req)
	hits := slices.DeleteFunc(slices.Clone(found.GetHits()), func(h *v1.Hit) bool {
		return h.GetDocumentTime().AsTime().After(time.Now())
	})
	if len(hits) == 0 {
		return nil, err
	}
	newest := slices.MaxFunc(hits, func(a, b *v1.Hit) int {
		return a.GetDocumentTime().AsTime().Compare(b.GetDocumentTime().AsTime())
	})
	return []string{newest.GetDocument()}, nil
}

// addExcerpt adds a document if it fits into maxBytes, and otherwise its best chunks.
func (e *Evidence) addExcerpt(ctx context.Context, name, question string, maxBytes int) error {
	hits, more, err := e.tools.Chunks(ctx, name, 0, maxBytes)
	if more {
		hits, err = e.bestChunks(ctx, hits[0], question)
	}
	e.prepend(hits)
	return err
}

// bestChunks searches the document of a hit.
func (e *Evidence) bestChunks(ctx context.Context, of *v1.Hit, question string) ([]*v1.Hit, error) {
	base, err := rpc.DocumentOwner("document", of.GetDocument())
	if err != nil {
		return nil, err
	}
	e.Gaps = append(e.Gaps, fmt.Sprintf("%q is too long to read whole, so the answer uses its best-matching passages.",
		nameOf(of)))
	found, err := e.api.Search(ctx, &v1.SearchRequest{
		KnowledgeBase: base,
		Query:         question,
		Filter:        onlyDocument(of.GetDocument()),
		Retrieval:     &v1.RetrievalConfig{MaxPerDocument: new(int32(0))},
	})
	return found.GetHits(), err
}

// addDocuments makes whole documents required reading. A summary gets nothing else.
func (e *Evidence) addDocuments(ctx context.Context, names []string, question string, summary bool, b Budget) error {
	var all []*v1.Hit
	for _, name := range names {
		hits, more, err := e.tools.Chunks(ctx, name, 0, b.Document/len(names))
		if most := maxDocumentHits / len(names); len(hits) > most {
			hits, more = hits[:most], true
		}
		if more && summary {
			e.Gaps = append(e.Gaps, fmt.Sprintf("%q is too long to read whole, so the answer covers its first %d kB.",
				nameOf(hits[0]), hits[len(hits)-1].GetEnd()/1000))
		} else if more {
			hits, err = e.bestChunks(ctx, hits[0], question)
		}
		if err != nil {
			return err
		}
		all = append(all, hits...)
	}
	if e.Required, e.Summary = len(all), summary; summary {
		e.Hits = nil
	}
	e.prepend(all)
	return nil
}

func nameOf(h *v1.Hit) string {
	return cmp.Or(h.GetDisplayName(), h.GetTitle(), path.Base(h.GetDocument()))
}
