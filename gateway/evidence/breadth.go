package evidence

import (
	"context"
	"slices"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/lazyregexp"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// asksList matches the English questions for a list whose items may each have a document of their own, such as "Which
// teams use Go?". A wrong match costs only some of the text around the hits.
var asksList = lazyregexp.New(
	`(?:^|[,.?] |\b(?:and|in|for|of|me) )(?:which(?: of (?:the|our))?(?: [\w-]+){0,2}|what(?: [\w-]{4,}){0,2})` +
		` (?:[\w-]{2,}[^\Wsuio]s|people)\b|` +
		`\b(?:list|name|show(?: me)?|what are|who are|compare) (?:all|every|each|our|the (?:different|various))\b|` +
		`^list\b|\beach of\b|\b(?:for|of|is|in) each\b|\bacross (?:all|our|the)\b`,
)

// notPlural matches the verbs that [asksList] would take for a list, and the items that one document has in a row.
var notPlural = lazyregexp.New(`\b(?:does|happens|makes|causes|means|needs|steps)\b`)

// maxSurveyed is about as many passages as a prompt of the default size holds.
const maxSurveyed = 40

// OtherDocuments returns the best passage of each further document, if a question asks for a list across many. The best
// hits alone are often those of the one document that says most about the topic.
func (e *Evidence) OtherDocuments(ctx context.Context, question string, in Intent) []*v1.Hit {
	if !in.Across && !asksAcross(question) {
		return nil
	}

	e.asksList = true

	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	hits, err := e.searchBases(ctx, &v1.SearchRequest{
		Query: question,
		Retrieval: &v1.RetrievalConfig{
			TopN:           new(int32(maxSurveyed)),
			MaxPerDocument: new(int32(1)),
			Rerank:         new(false),
		},
	})
	if err != nil {
		e.Gaps = append(e.Gaps, "The search for further documents failed, so a list may be incomplete.")
	}

	return slices.DeleteFunc(hits, func(h *v1.Hit) bool {
		return slices.ContainsFunc(e.Hits, func(o *v1.Hit) bool { return o.GetDocument() == h.GetDocument() })
	})
}

func asksAcross(question string) bool {
	return asksList.MatchString(notPlural.ReplaceAllString(normalize(question), "is"))
}
