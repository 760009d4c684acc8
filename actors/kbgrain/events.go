package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxEventPage = 500
	maxWatchWait = 30 * time.Second
	maxWatchers  = 1024 // of one knowledge base at a time
)

// watcher is a reader of events that waits for news.
type watcher struct {
	call  grain.Call
	req   *nodev1.ReadEvents
	timer *time.Timer
}

type watchDone struct{ w *watcher }

// readEvents answers what happened after a cursor, at once or when something does.
func (g *kbGrain) readEvents(c grain.Call, r *nodev1.ReadEvents) {
	if err := g.kb.Exists(); err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	if g.deferUntilCreated(func() { g.readEvents(c, r) }, c) {
		return
	}
	if r.GetSince() != nil {
		g.readSince(c, r)
		return
	}
	if r.GetAfterRevision() > g.Head() {
		g.answer(c, wire.ErrorReply(kb.Errorf(kb.CodeInvalidArgument, kb.ReasonResumeTokenInvalid,
			"revision %d is ahead of the knowledge base, which is at %d", r.GetAfterRevision(), g.Head())))
		return
	}
	w := g.ensureWork()
	wt := &watcher{call: c, req: r}
	if g.news(wt) {
		return
	}
	wait := min(r.GetWait().AsDuration(), maxWatchWait)
	if wait <= 0 || len(w.watchers) >= maxWatchers {
		g.sendEvents(wt, nil)
		return
	}
	if w.watchers == nil {
		w.watchers = make(map[*watcher]struct{})
	}
	w.watchers[wt] = struct{}{}
	wt.timer = time.AfterFunc(wait, func() { g.Tell(&watchDone{wt}) })
}

// news answers a watcher if there is something for it.
func (g *kbGrain) news(wt *watcher) bool {
	after := wt.req.GetAfterRevision()
	if after >= 0 && after < g.Committed() {
		g.readJournal(wt, after)
		return true
	}
	if after < 0 {
		// From now on: the first answer only tells where now is.
		g.sendEvents(wt, nil)
		return true
	}
	if wt.req.GetIncludeProgress() && len(g.progressSince(wt.req.GetProgressCursor())) > 0 {
		g.sendEvents(wt, nil)
		return true
	}
	return false
}

// readJournal reads a page of events on a goroutine of its own and answers.
func (g *kbGrain) readJournal(wt *watcher, after int64) {
	limit := int(wt.req.GetLimit())
	if limit <= 0 || limit > maxEventPage {
		limit = maxEventPage
	}
	base := g.eventsReply(wt.req)
	upTo, w := g.Committed(), g.ensureWork()
	go func() {
		page, err := g.cfg.Store.Events(wt.call.Context(), g.ID(), after, limit)
		if err != nil {
			wt.call.Reply(nil, grain.ReadError())
			return
		}
		if len(page) == 0 {
			wt.call.Reply(nil, grain.ChangedError())
			return
		}
		for _, e := range page {
			if e.Seq > upTo {
				break
			}
			ev, err := kb.DecodeEvent(e.Type, e.Data)
			if err != nil {
				wt.call.Reply(nil, err)
				return
			}
			base.Events = append(base.Events, wire.EventProto(g.ID().ID, e.Seq, e.Time, e.Principal, e.RequestID, ev))
		}
		answer := func() {
			wt.call.Reply(&nodev1.KnowledgeBaseReply{Revision: base.GetRevision(),
				Result: &nodev1.KnowledgeBaseReply_Events{Events: base}}, nil)
		}
		if !wt.req.GetIncludeDocuments() {
			answer()
			return
		}
		g.Tell(&backgroundMsg{of: w, done: func() {
			base.Documents = g.documentsOf(base.GetEvents())
			answer()
		}})
	}()
}

// documentsOf are the documents that events are about, as they are now.
func (g *kbGrain) documentsOf(events []*granaryv1.Event) map[string]*granaryv1.Document {
	out := make(map[string]*granaryv1.Document)
	for _, e := range events {
		if d := g.kb.Document(wire.DocumentID(e.GetDocument())); e.GetDocument() != "" && out[e.GetDocument()] == nil && d != nil && d.State != kb.StateDeleting {
			out[e.GetDocument()] = g.document(d)
		}
	}
	return out
}

// readSince finds out where in the journal a time is, and reads from there.
func (g *kbGrain) readSince(c grain.Call, r *nodev1.ReadEvents) {
	var before int64
	head := g.Committed()
	g.inBackground(func(ctx context.Context) (err error) {
		before, err = storeio.RevisionBefore(ctx, g.cfg.Store, g.ID(), r.GetSince().AsTime(), head)
		return err
	}, func(err error) {
		if err != nil {
			c.Reply(nil, grain.ReadError())
			return
		}
		from := proto.CloneOf(r)
		from.Since, from.AfterRevision = nil, min(r.GetAfterRevision(), before)
		g.readEvents(c, from)
	})
}

func (g *kbGrain) sendEvents(wt *watcher, events []*granaryv1.Event) {
	r := g.eventsReply(wt.req)
	r.Events = events
	wt.call.Reply(&nodev1.KnowledgeBaseReply{Revision: g.Committed(), Result: &nodev1.KnowledgeBaseReply_Events{Events: r}}, nil)
}

// eventsReply is an answer without events: where things stand.
func (g *kbGrain) eventsReply(r *nodev1.ReadEvents) *nodev1.ReadEventsResult {
	out := &nodev1.ReadEventsResult{Revision: g.Committed(), Uid: g.kb.UID(), ProgressCursor: r.GetProgressCursor()}
	if r.GetIncludeProgress() {
		out.Progress = g.progressSince(r.GetProgressCursor())
		out.ProgressCursor = g.cursor()
	}
	return out
}

// cursor is where progress stands: activation and tick. Another activation's
// cursor matches nothing, so that the reader gets all there is.
func (g *kbGrain) cursor() string {
	return g.Fence().Activation + "/" + strconv.FormatInt(g.ensureWork().ticks, 10)
}

func (g *kbGrain) progressSince(cursor string) []*granaryv1.Progress {
	w := g.ensureWork()
	var out []*granaryv1.Progress
	if cursor == g.cursor() {
		return nil
	}
	since := int64(-1)
	prefix := g.Fence().Activation + "/"
	if len(cursor) > len(prefix) && cursor[:len(prefix)] == prefix {
		since = parseInt(cursor[len(prefix):])
	}
	for id, p := range w.progress {
		d := g.kb.Document(id)
		if p.tick <= since || d == nil {
			continue
		}
		out = append(out, &granaryv1.Progress{Document: wire.DocumentName(g.ID().ID, id), DisplayName: d.Name, Version: p.version,
			State: granaryv1.DocumentState(p.state), Fraction: p.fraction, RetryTime: wire.Timestamp(d.RetryAt),
			WaitReason: p.wait.Reason, WaitUntil: wire.Timestamp(p.wait.Until)})
	}
	return out
}

// notify answers everyone whom a commit concerns.
func (g *kbGrain) notify() {
	w := g.ensureWork()
	for wt := range w.watchers {
		if g.news(wt) {
			g.forgetWatch(wt)
		}
	}
	var waiting []*minRevision
	for _, m := range w.revisionWaiters {
		if m.revision > g.Committed() {
			waiting = append(waiting, m)
			continue
		}
		m.stop()
		g.search(m.call, m.request, false) // the commit has shown that it is current
	}
	w.revisionWaiters = waiting
}

// notifyProgress answers those who watch progress.
func (g *kbGrain) notifyProgress() {
	for wt := range g.work.watchers {
		if wt.req.GetIncludeProgress() && g.news(wt) {
			g.forgetWatch(wt)
		}
	}
}

func (g *kbGrain) forgetWatch(wt *watcher) {
	wt.timer.Stop()
	delete(g.work.watchers, wt)
}

// endWatch answers a watcher whose time is over with where things stand.
func (g *kbGrain) endWatch(wt *watcher) {
	if g.work == nil {
		return
	}
	if _, ok := g.work.watchers[wt]; ok {
		g.forgetWatch(wt)
		g.sendEvents(wt, nil)
	}
}

// listChunks reads a page of the chunks searches see.
func (g *kbGrain) listChunks(c grain.Call, r *granaryv1.ListChunksRequest) {
	d, err := g.find(wire.DocumentID(r.GetParent()))
	if err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	after := -1
	if t := r.GetPageToken(); t != "" {
		n, ok := wire.ParsePageToken(t, "c")
		if !ok {
			c.Reply(wire.ErrorReply(wire.PageTokenError()), nil)
			return
		}
		after = int(n)
	}
	size := wire.PageSize(r.GetPageSize(), 500)
	if d.Live == nil {
		g.answer(c, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Chunks{Chunks: &granaryv1.ListChunksResponse{}}})
		return
	}
	g.readAside(c, func(ctx context.Context, scope journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		if r.GetPageToken() == "" {
			first, err := firstListed(ctx, g.cfg.Chunks, scope, d.Live, r)
			if err != nil {
				return nil, err
			}
			after = first - 1
		}
		rows, err := g.cfg.Chunks.Chunks(ctx, scope, d.Live.Attempt, after, size)
		if err != nil {
			return nil, err
		}
		if len(rows) < min(size, d.Live.Chunks-after-1) {
			return nil, grain.ErrChanged
		}
		out := &granaryv1.ListChunksResponse{Version: d.Live.Version, TotalSize: int32(d.Live.Chunks)}
		for _, row := range rows {
			out.Chunks = append(out.Chunks, wire.ChunkProto(row, d))
		}
		if len(rows) == size {
			out.NextPageToken = wire.FormatPageToken("c", int64(rows[len(rows)-1].Ordinal))
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Chunks{Chunks: out}}, nil
	})
}

// readAside reads from the store beside the mailbox, based on the state as
// decided when the call came, once that is committed.
func (g *kbGrain) readAside(c grain.Call, read func(context.Context, journal.Scope) (*nodev1.KnowledgeBaseReply, error)) {
	scope := g.scope()
	revision := g.Head()
	g.AfterCommitted(grain.OrReply(c, func() {
		go func() {
			r, err := read(c.Context(), scope)
			switch {
			case c.Context().Err() != nil:
				c.Reply(nil, c.Context().Err())
			case errors.Is(err, grain.ErrChanged):
				c.Reply(nil, grain.ChangedError())
			case err != nil:
				g.cfg.Logger.Warn("store not read", "grain", g.ID().String(), "error", err)
				c.Reply(nil, grain.ReadError())
			default:
				r.Revision = revision
				c.Reply(r, nil)
			}
		}()
	}))
}

// getText gives a part of a document's extracted text.
func (g *kbGrain) getText(c grain.Call, r *granaryv1.GetDocumentTextRequest) {
	d, err := g.find(wire.DocumentID(r.GetName()))
	if err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	reply := func(out *granaryv1.GetDocumentTextResponse) *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Text{Text: out}}
	}
	live := cmp.Or(d.FormerContent(r.GetVersion()).Live, d.Live)
	if v := r.GetVersion(); v != 0 && (live == nil || live.Version != v) {
		if rows, ok := g.formerText(d.ID, v); ok {
			g.answer(c, reply(textPart(rows, v, r)))
			return
		}
	}
	if live == nil || live.Chunks == 0 {
		g.answer(c, reply(&granaryv1.GetDocumentTextResponse{Offset: r.GetOffset()}))
		return
	}
	g.readAside(c, func(ctx context.Context, scope journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		rows, err := chunksOfText(ctx, g.cfg.Chunks, scope, live, r)
		if err != nil {
			return nil, err
		}
		return reply(textPart(rows, live.Version, r)), nil
	})
}

// parseInt reads a number; -1 when it is none.
func parseInt(s string) int64 {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return -1
	}
	return n
}
