package kbgrain

import (
	"cmp"
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbread"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// listDocuments returns a page of documents. A long filter over many documents takes seconds, so it is
// evaluated off the mailbox first. Only documents that change meanwhile are evaluated on it.
func listDocuments(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	filter, err := retrieval.ParseDocumentFilter(m.GetListDocuments().GetFilter(), m.GetHeader())
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	var evaluated map[*kb.Document]bool // documents are immutable, so a changed one has another address
	list := ifExists(fromState(func(g *kbGrain, m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
		out, err := newLister(g).List(m.GetListDocuments(), func(d *kb.Document) bool {
			matches, known := evaluated[d]
			return matches || !known && kbread.MatchesFilter(filter, d)
		})
		if err != nil {
			return wire.ErrorReply(err)
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Documents{Documents: out}}
	}))
	if filter == nil {
		list(g, c, m)
		return
	}
	docs, tasks := g.kb.Documents.View(), &g.ensureWork().tasks
	stop := context.AfterFunc(tasks.ctx, func() { c.Reply(nil, grain.MovedError()) })
	tasks.run(func(ctx context.Context) error {
		evaluated = make(map[*kb.Document]bool, docs.Len())
		for d := range docs.All {
			if err := cmp.Or(ctx.Err(), c.Context().Err()); err != nil {
				return err
			}
			evaluated[d] = kbread.MatchesFilter(filter, d)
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

func newLister(g *kbGrain) *kbread.Lister {
	return &kbread.Lister{KB: g.kb, Revision: g.Head(), Now: g.cfg.Now(), State: g.visibleState, Proto: g.documentProto}
}

// suggest completes what a user is typing.
func suggest(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	filter, err := retrieval.ParseDocumentFilter(m.GetSuggest().GetFilter(), m.GetHeader())
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	browse(g, c, m, func(b *retrieval.Browser) (*nodev1.KnowledgeBaseReply, error) {
		out, err := b.Suggest(m.GetSuggest(), filter)
		return &nodev1.KnowledgeBaseReply{Revision: out.GetRevision(), Result: &nodev1.KnowledgeBaseReply_Suggestions{Suggestions: out}}, err
	})
}

// listFacets counts documents by the values of fields.
func listFacets(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	q, err := retrieval.ParseFacets(m.GetListFacets(), m.GetHeader())
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	browse(g, c, m, func(b *retrieval.Browser) (*nodev1.KnowledgeBaseReply, error) {
		out, err := b.Facets(q)
		return &nodev1.KnowledgeBaseReply{Revision: out.GetRevision(), Result: &nodev1.KnowledgeBaseReply_Facets{Facets: out}}, err
	})
}

// browse waits until the index is loaded and has no expired documents, and then runs read off the mailbox.
func browse(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall, read func(*retrieval.Browser) (*nodev1.KnowledgeBaseReply, error)) {
	start := func() {
		if !g.requireExists(c) {
			return
		}
		g.ensureWork().index.WhenReady(grain.OrReply(c, func() {
			t := retrieval.Target{KB: g.ID().ID, Access: g.searchAccess(m.GetHeader()), Revision: g.Committed()}
			g.work.index.Select(&t)
			b, pin := retrieval.NewBrowser(t), g.work.index.Pin()
			go g.replyWith(c, func() (*nodev1.KnowledgeBaseReply, error) {
				defer pin.Release()
				return read(b)
			})
		}))
	}
	if g.ensureWork().expiring > 0 || g.storingUse {
		g.AfterCommitted(grain.OrReply(c, start))
		return
	}
	start()
}
