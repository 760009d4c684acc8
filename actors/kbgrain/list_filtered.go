package kbgrain

import (
	"cmp"
	"context"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// listFiltered serves ListDocuments. A long filter over many documents takes seconds, so it is
// evaluated off the mailbox first. Only documents that change meanwhile are evaluated on it.
func listFiltered(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	filter, err := retrieval.ParseDocumentFilter(m.GetListDocuments().GetFilter(), m.GetHeader())
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	var evaluated map[*kb.Document]bool // documents are immutable, so a changed one has another address
	list := ifExists(fromState(func(g *kbGrain, m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
		return g.listDocuments(m.GetListDocuments(), func(d *kb.Document) bool {
			matches, known := evaluated[d]
			return matches || !known && matchesFilter(filter, d)
		})
	}))
	if filter == nil {
		list(g, c, m)
		return
	}
	docs, tasks := slices.Collect(g.kb.All), &g.ensureWork().tasks
	stop := context.AfterFunc(tasks.ctx, func() { c.Reply(nil, grain.MovedError()) })
	tasks.run(func(ctx context.Context) error {
		evaluated = make(map[*kb.Document]bool, len(docs))
		for _, d := range docs {
			if err := cmp.Or(ctx.Err(), c.Context().Err()); err != nil {
				return err
			}
			evaluated[d] = matchesFilter(filter, d)
		}
		return nil
	}, func(err error) {
		switch {
		case !stop():
		case err != nil:
			c.Reply(nil, err)
		case g.admit(c, m):
			list(g, c, m)
		}
	})
}

// matchesFilter evaluates a filter on the newest version of a document, which is what a list shows.
func matchesFilter(f *search.Filter, d *kb.Document) bool {
	if f == nil {
		return true
	}
	content := d.Content
	content.MediaType = cmp.Or(content.MediaType, d.MediaType)
	return f.MatchesDocument(storeio.SegmentDoc(d, d.Version, "", content, nil, nil))
}
