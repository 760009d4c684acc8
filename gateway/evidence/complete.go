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

const onlyPassages = "The answer uses only the best-matching passages, not whole documents or a count of them."

// Complete adds what a question needs besides the best chunks: a count, a page, a document that it names, the
// documents of a day, or the newest of a series. It makes no call for a plain question. What it cannot read becomes
// a gap.
func (e *Evidence) Complete(ctx context.Context, question string, in Intent, b Budget) {
	ctx, cancel := context.WithTimeout(e.scoped(ctx), rpc.DefaultUnaryTime)
	defer cancel()
	if e.complete(ctx, needsOf(question, in, e.now), b) != nil {
		e.Gaps = append(e.Gaps,
			"Whole documents could not be read or counted, so the answer uses only the best-matching passages.")
	}
}

func (e *Evidence) complete(ctx context.Context, n needs, b Budget) error {
	if n.count != nil {
		return e.addCounts(ctx, *n.count, e.periodFilter(n.periods), b.Prompt/2)
	}

	names, err := e.namedFiles(ctx, n.question+" "+n.subject)
	if err != nil || e.HasAttachments && len(names) == 0 {
		return err
	}
	if n.page > 0 {
		if len(names) == 0 {
			names = e.namedHit(n.question+" "+n.subject, false)
		}
		return e.addPage(ctx, names, n, b.Prompt/2)
	}
	if len(names) > 0 {
		return e.addDocuments(ctx, names, n.question, n.summary, b)
	}

	if len(n.periods) > 0 {
		if found, err := e.addPeriods(ctx, n, b); found || err != nil {
			return err
		}
	}

	names, err = e.newest(ctx, n)
	switch {
	case err != nil:
		return err
	case len(names) > 0 && n.summary:
		return e.addDocuments(ctx, names, n.question, true, b)
	case len(names) > 0:
		return e.addExcerpt(ctx, names[0], n.question, b.Prompt/2)
	}
	return e.addTitled(ctx, n, b)
}

// addTitled adds the document whose title a question has, if the question is about all of it.
func (e *Evidence) addTitled(ctx context.Context, n needs, b Budget) error {
	var names []string
	if n.byLLM {
		var err error
		if names, err = e.subjectDocument(ctx, n.subject); err != nil {
			return err
		}
	}
	if len(names) == 0 && (n.summary || asksDocument.MatchString(n.question)) {
		names = e.namedHit(n.question, n.summary && thisDocument.MatchString(n.question))
	}

	switch {
	case len(names) > 0:
		return e.addDocuments(ctx, names, n.question, n.summary, b)
	case len(e.Hits) > 0 && (n.summary || countsDocuments.MatchString(n.question)):
		e.Gaps = append(e.Gaps, onlyPassages)
	case n.unknown:
		return e.addIfShort(ctx, e.namedHit(n.question, false), b.Prompt)
	}
	return nil
}

// subjectDocument returns the one document that the LLM has named for a summary, if there is one.
func (e *Evidence) subjectDocument(ctx context.Context, subject string) ([]string, error) {
	if names := e.namedHit(subject, subject == ""); len(names) > 0 || subject == "" {
		return names, nil
	}

	const maxWords = 8
	words := strings.Fields(subject)
	selected, err := e.tools.Select(
		ctx,
		tools.Selection{Filter: inNameOrTitle(words[:min(len(words), maxWords)]), Limit: 1},
	)
	if selected.Count != 1 {
		return nil, err
	}
	return namesOf(selected.Documents), err
}

// addIfShort handles a question that names a document, and may or may not ask for a summary. It adds the document
// if that fits into maxBytes, and otherwise reports that it was not read.
func (e *Evidence) addIfShort(ctx context.Context, names []string, maxBytes int) error {
	if len(names) == 0 {
		return nil
	}

	hits, more, err := e.tools.Chunks(ctx, names[0], 0, maxBytes)
	if more {
		e.Gaps = append(e.Gaps, fmt.Sprintf("The answer uses only the best-matching passages of %q, not all of it.",
			nameOf(hits[0])))
		return nil
	}

	e.Required = len(hits)
	e.prepend(hits)
	return err
}

// addCounts counts all documents that mention the words, and also those among them that are named like their kind.
// within is a filter for all of them, or "".
func (e *Evidence) addCounts(ctx context.Context, c count, within string, maxBytes int) error {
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
	var cut, isMinimum bool
	for _, s := range selections {
		if c.lists {
			s.Limit = tools.MaxListed
		}
		ofKind := s.Filter != ""
		if within != "" {
			s.Filter = strings.TrimPrefix(s.Filter+" AND "+within, " AND ")
		}
		selected, err := e.tools.Count(ctx, s)
		if err != nil {
			return err
		}
		if !ofKind || selected.Count > 1 || selected.Count == 1 && s.Words != "" {
			r := selected.Result(maxBytes/len(selections), false)
			hits = append(hits, r.Hits...)
			e.Listed = append(e.Listed, r.Documents...)
			cut = cut || len(r.Documents) < selected.Count
			isMinimum = isMinimum || selected.IsMinimum()
		}
	}
	e.prepend(hits)
	if isMinimum {
		e.Gaps = append(e.Gaps, "Too many passages match to count them all, so the count is only a minimum.")
	}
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
			Filter: "name : " + inprocess.Quote("*"+lastWord(end)),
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

// namedHit returns the document among the hits whose title or name is in the question. If there is none and
// the question saysThis, as in "this report", it is the only document that was found, or in a conversation the best one.
func (e *Evidence) namedHit(question string, saysThis bool) []string {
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
	case saysThis && len(e.Hits) > 0 && (sole || len(e.api.req.GetHistory()) > 0):
		return []string{e.Hits[0].GetDocument()}
	}
	return nil
}

// newest returns the newest document of the series that a question asks for, if any. A series has similar names, or
// else the question's words in its names or titles.
func (e *Evidence) newest(ctx context.Context, n needs) ([]string, error) {
	settings := e.found.GetApplied().GetConfig().GetRetrieval()
	if len(n.series) == 0 || !settings.GetPreferLatest() {
		return nil, nil
	}
	member, subject := e.seriesMember(n.series)
	for _, words := range [][]string{slices.Concat(seriesWords(member.GetDisplayName()), subject), subject} {
		if len(words) == 0 {
			continue
		}
		if settings.GetDateKey() != "" { // only searches know these dates
			return e.newestHit(ctx, n.question, inNameOrTitle(words))
		}
		series, err := e.tools.Select(ctx, tools.Selection{
			Filter: inNameOrTitle(words) + " AND date <= " + e.now.Format(time.DateOnly),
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

func namesOf(documents []*v1.CountedDocument) (names []string) {
	for _, d := range documents {
		names = append(names, d.GetDocument())
	}
	return names
}
