package kbgrain

import (
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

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
			go func() {
				defer pin.Release()
				if reply, err := read(b); err != nil {
					c.Reply(nil, err)
				} else {
					c.Reply(reply, nil)
				}
			}()
		}))
	}
	if g.ensureWork().expiring > 0 || g.storingUse {
		g.AfterCommitted(grain.OrReply(c, start))
		return
	}
	start()
}
