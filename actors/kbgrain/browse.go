package kbgrain

import (
	"cmp"
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbread"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/records"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxListedOnMailbox is the number of documents up to which a list without a filter is made on the mailbox.
const maxListedOnMailbox = 10_000

// listDocuments returns a page of documents. A long filter or many documents can take seconds, so such a list is made
// off the mailbox, from the documents as they are now.
func listDocuments(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r, out := m.GetListDocuments(), &granaryv1.ListDocumentsResponse{Revision: g.Head()}
	filter, err := retrieval.ParseDocumentFilter(r.GetFilter(), m.GetHeader(), g.hiddenFields(m.GetHeader()))
	slow := filter != nil || g.kb.Documents.Len() > maxListedOnMailbox
	var l *kbread.Lister
	var q *kbread.Query
	g.asCaller(m, func() {
		if l = newLister(g); slow {
			l.State = g.ensureWork().progress.frozenStates()
		}
		if err == nil {
			q, err = kbread.NewQuery(g.kb, r, filter)
		}
		if err == nil && slow && (filter != nil || r.GetOrderBy() != "" || r.GetCount() || len(r.GetStates()) > 0) {
			useIndex(g, l, filter != nil || r.GetOrderBy() != "")
		}
		if !r.GetCount() && r.GetBatch() != "" {
			out.StateCounts = kbread.CountBatch(g.kb, r.GetBatch())
		}

		// A reading may name fields that a scoped token hides, or that only records outside its filter have.
		if r.GetBatch() != "" && m.GetHeader().GetScopedCaller() == nil {
			out.Reading = records.ReadingProto(g.kb.TableReading(r.GetBatch()))
		}
	})
	var page kbread.Page
	list := func(ctx context.Context) error {
		if err == nil {
			page = l.List(ctx, q)
			out.UnknownKeys = wire.UnknownKeysProto(l.UnknownKeys(ctx, q, page))
			out.ReprocessingCost = l.ReprocessingCost(ctx, q)
			out.FilterWarning = kbread.FilterWarning(r.GetFilter(), page.Documents)
		}
		return ctx.Err()
	}
	reply := ifExists(fromState(func(g *kbGrain, _ *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
		return pageReply(g, out, page, err)
	}))
	if !slow {
		_ = list(c.Context()) // without a filter, the page is complete in any case
		reply(g, c, m)
		return
	}
	stop := context.AfterFunc(g.work.tasks.ctx, func() { c.Reply(nil, grain.MovedError()) })
	g.work.tasks.run(func(ctx context.Context) error {
		either, cancel := context.WithCancel(c.Context())
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		return g.runQueued(either, c, list)
	}, func(err error) {
		switch {
		case !stop():
		case err != nil:
			c.Reply(nil, err)
		case g.admit(c, m):
			reply(g, c, m)
		}
	})
}

// useIndex gives a lister the search index, if that is ready. A list never waits for it, but may load that of a large
// knowledge base for the next one.
func useIndex(g *kbGrain, l *kbread.Lister, load bool) {
	if load && l.Docs.Len() > maxListedOnMailbox {
		g.work.index.Load()
	}
	view, index := g.work.index.Committed()
	if view == nil || g.kb.Documents.Count(kb.StateReady) < l.Docs.Len()/2 {
		return
	}
	expiry := g.kb.Documents.NextExpiry()
	l.HidesNone = g.kb.Access.HidesNone() && (expiry.IsZero() || expiry.After(g.cfg.Now()))
	l.Index = &kbread.Index{View: view, Committed: index.Docs.Load, Unindexed: g.kb.Documents.Unindexed()}
	for _, wr := range g.Uncommitted() {
		for _, e := range wr.Effects {
			if d := cmp.Or(e.After, e.Before); d != nil {
				l.Index.Uncommitted = append(l.Index.Uncommitted, d)
			}
		}
	}
}

// pageReply completes a response. It omits the documents that were deleted or hidden while the page was made.
func pageReply(
	g *kbGrain,
	out *granaryv1.ListDocumentsResponse,
	page kbread.Page,
	err error,
) *nodev1.KnowledgeBaseReply {
	if err != nil {
		return wire.ErrorReply(err)
	}
	if out.NextPageToken = page.NextPageToken; page.StateCounts != nil {
		out.StateCounts = page.StateCounts
	}
	for _, d := range page.Documents {
		if now, err := g.kb.Find(d.ID); err == nil && now.CreatedSeq == d.CreatedSeq {
			out.Documents = append(out.Documents, g.documentProto(d))
		}
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Documents{Documents: out}}
}

// newLister returns a lister for the current caller, for use until the next event.
func newLister(g *kbGrain) *kbread.Lister {
	hides, retention, now := g.kb.Access.Detached(), g.kb.Documents.Retention(), g.cfg.Now()
	return &kbread.Lister{
		Docs:  g.kb.Documents.View(),
		State: g.visibleState,
		Hides: func(d *kb.Document) bool { return hides(d) || retention.ExpiredAt(d, now) },
	}
}

// suggest completes what a user is typing.
func suggest(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	h := m.GetHeader()
	filter, err := retrieval.ParseDocumentFilter(m.GetSuggest().GetFilter(), h, g.hiddenFields(h))
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}

	awaitSettings(g, c, func(config settings.Effective) {
		browse(g, c, m, func(ctx context.Context, b *retrieval.Browser) (*nodev1.KnowledgeBaseReply, error) {
			out, err := b.Suggest(ctx, m.GetSuggest(), filter, &config)
			return &nodev1.KnowledgeBaseReply{
				Revision: out.GetRevision(),
				Result:   &nodev1.KnowledgeBaseReply_Suggestions{Suggestions: out},
			}, err
		})
	})
}

// listFacets counts documents by the values of fields.
func listFacets(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	q, err := retrieval.ParseFacets(m.GetListFacets(), m.GetHeader(), g.hiddenFields(m.GetHeader()))
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}

	count := func(synonyms string) {
		browse(g, c, m, func(ctx context.Context, b *retrieval.Browser) (*nodev1.KnowledgeBaseReply, error) {
			q.Synonyms = b.CompileSynonyms(synonyms)
			out, err := b.Facets(ctx, q)
			return &nodev1.KnowledgeBaseReply{
				Revision: out.GetRevision(),
				Result:   &nodev1.KnowledgeBaseReply_Facets{Facets: out},
			}, err
		})
	}
	if q.Text == "" || !m.GetListFacets().GetRequest().GetUseSynonyms() {
		count("")
		return
	}

	awaitSettings(g, c, func(config settings.Effective) { count(config.Synonyms) })
}

// awaitSettings waits for the defaults of the tenant, and passes on the settings of an existing knowledge base.
func awaitSettings(g *kbGrain, c grain.Call, then func(settings.Effective)) {
	if !g.requireExists(c) {
		return
	}
	g.ensureWork().settings.whenLoaded(grain.OrReply(c, func() {
		if g.requireExists(c) {
			then(g.ensureWork().settings.effective(settings.Config{}))
		}
	}))
}

// browse waits until the index is loaded and has no expired documents, and then runs read off the mailbox.
func browse(
	g *kbGrain,
	c grain.Call,
	m *nodev1.KnowledgeBaseCall,
	read func(context.Context, *retrieval.Browser) (*nodev1.KnowledgeBaseReply, error),
) {
	start := func() {
		if !g.requireExists(c) {
			return
		}
		g.ensureWork().index.WhenReady(grain.OrReply(c, func() {
			t := retrieval.Target{KB: g.ID().ID, Access: g.searchAccess(m.GetHeader()), Revision: g.Committed()}
			t.Scope = g.scope()
			g.work.index.Select(&t)
			b, pin := g.cfg.Searcher.NewBrowser(t), g.work.index.Pin()
			go func() {
				defer pin.Release()
				g.replyWith(c, func(ctx context.Context) (*nodev1.KnowledgeBaseReply, error) { return read(ctx, b) })
			}()
		}))
	}
	if g.isExpiring(g.cfg.Now()) || g.storingUse {
		g.AfterCommitted(grain.OrReply(c, start))
		return
	}
	start()
}
