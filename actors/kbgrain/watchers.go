package kbgrain

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxEventPage = 500
	maxWatchWait = 30 * time.Second
	maxWatchers  = 16_384 // per knowledge base; further ones get an empty reply at once, and poll
)

// watchersHost is what the watchers need of the grain.
type watchersHost interface {
	documentProto(d *kb.Document) *granaryv1.Document
}

// watchers serves long polls for events and progress.
type watchers struct {
	part
	host     watchersHost
	progress *progressTracker

	waiting map[*watcher]struct{}
}

// watcher is one long poll.
type watcher struct {
	call   grain.Call
	req    *nodev1.ReadEvents
	timer  *time.Timer
	reader *kb.Reader // nil: the caller sees all documents
}

// watchTimeoutMsg reports that a long poll's wait is over.
type watchTimeoutMsg struct{ watcher *watcher }

// readEvents returns the events after a cursor, and waits for one if there are none yet.
func (g *kbGrain) readEvents(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	g.watchEvents(c, m.GetReadEvents(), g.readerOf(m.GetHeader()))
}

func (g *kbGrain) watchEvents(c grain.Call, r *nodev1.ReadEvents, reader *kb.Reader) {
	g.whenCreated(c, func() {
		switch {
		case r.GetSince() != nil:
			g.ensureWork().watchers.resolveSince(c, r, func(r *nodev1.ReadEvents) { g.watchEvents(c, r, reader) })
		case r.GetAfterRevision() > g.Head():
			g.reply(c, wire.ErrorReply(apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonResumeTokenInvalid,
				"revision %d is ahead of the knowledge base, which is at %d", r.GetAfterRevision(), g.Head())))
		default:
			g.ensureWork().watchers.add(&watcher{call: c, req: r, reader: reader})
		}
	})
}

func (w *watchers) idle() bool { return len(w.waiting) == 0 }

// resolveSince converts a request's start time to a revision, and calls next with the converted request.
func (w *watchers) resolveSince(c grain.Call, r *nodev1.ReadEvents, next func(*nodev1.ReadEvents)) {
	var before int64
	head := w.Committed()
	w.tasks.run(func(ctx context.Context) (err error) {
		before, err = storeio.RevisionBefore(ctx, w.cfg.Store, w.ID(), r.GetSince().AsTime(), head)
		return err
	}, func(err error) {
		if err != nil {
			c.Reply(nil, grain.ReadError())
			return
		}
		from := proto.CloneOf(r)
		from.Since, from.AfterRevision = nil, min(r.GetAfterRevision(), before)
		next(from)
	})
}

// add replies to a watcher now if possible, and otherwise keeps it until something happens or its wait is over.
func (w *watchers) add(wt *watcher) {
	if w.tryReply(wt) {
		return
	}
	wait := min(wt.req.GetWait().AsDuration(), maxWatchWait)
	if wait <= 0 || len(w.waiting) >= maxWatchers {
		w.replyEmpty(wt)
		return
	}
	if w.waiting == nil {
		w.waiting = make(map[*watcher]struct{})
	}
	w.waiting[wt] = struct{}{}
	wt.timer = time.AfterFunc(wait, func() { w.Tell(&watchTimeoutMsg{wt}) })
}

// tryReply replies to a watcher if there is anything new for it, and reports whether it did.
func (w *watchers) tryReply(wt *watcher) bool {
	after := wt.req.GetAfterRevision()
	switch {
	case after < 0:
		// The caller wants future events only. The first reply gives it the current position.
		w.replyEmpty(wt)
	case after < w.Committed():
		w.replyFromJournal(wt, after)
	case wt.req.GetIncludeProgress() && len(w.visibleProgress(wt)) > 0:
		w.replyEmpty(wt)
	default:
		return false
	}
	return true
}

// replyFromJournal reads a page of events off the mailbox and replies with it.
func (w *watchers) replyFromJournal(wt *watcher, after int64) {
	limit := int(wt.req.GetLimit())
	if limit <= 0 || limit > maxEventPage {
		limit = maxEventPage
	}
	result := w.emptyResult(wt)
	upTo, restricted := w.Committed(), wt.reader != nil && w.kb.Access.FiltersHistory()
	docs := w.kb.Documents.View()
	go func() {
		page, err := w.cfg.Store.Events(wt.call.Context(), w.ID(), after, limit)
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
			ev, err := event.Decode(e.Type, e.Data)
			if err != nil {
				wt.call.Reply(nil, err)
				return
			}
			// The journal is redacted only by the erasure, and not at all while an upgrade can be rolled back.
			if storeapi.IsRedactable(e.Type) && docs.IsDeleted(kb.Subject(ev), e.Seq) {
				kb.Redact(ev)
			}
			result.Events = append(
				result.Events,
				wire.EventProto(w.ID().ID, e.Seq, e.Time, e.Principal, e.RequestID, ev),
			)
		}
		send := func() {
			wt.call.Reply(&nodev1.KnowledgeBaseReply{
				Revision: result.GetRevision(),
				Result:   &nodev1.KnowledgeBaseReply_Events{Events: result},
			}, nil)
		}
		if !wt.req.GetIncludeDocuments() && !restricted {
			send()
			return
		}
		w.tasks.post(func() {
			w.completeResult(wt, result, restricted)
			send()
		})
	}()
}

// completeResult removes the events that the watcher may not see, and adds the documents if it wants them.
func (w *watchers) completeResult(wt *watcher, result *nodev1.ReadEventsResult, restricted bool) {
	if n := len(result.GetEvents()); restricted && n > 0 {
		result.ScannedRevision = result.GetEvents()[n-1].GetRevision()
		if result.Events = w.visibleEvents(wt.reader, result.GetEvents()); w.kb.Exists() != nil {
			result.Events = nil // the rules may be erased by now
		}
	}
	if wt.req.GetIncludeDocuments() {
		result.Documents = w.documentsOf(result.GetEvents())
	}
}

// documentsOf returns the current state of the documents that the events refer to.
func (w *watchers) documentsOf(events []*granaryv1.Event) map[string]*granaryv1.Document {
	out := make(map[string]*granaryv1.Document)
	for _, e := range events {
		if d := w.kb.Document(
			wire.ResourceID(e.GetDocument()),
		); e.GetDocument() != "" && out[e.GetDocument()] == nil && d != nil &&
			d.State != kb.StateDeleting {
			out[e.GetDocument()] = w.host.documentProto(d)
		}
	}
	return out
}

// replyEmpty replies with the current position and no events.
func (w *watchers) replyEmpty(wt *watcher) {
	wt.call.Reply(
		&nodev1.KnowledgeBaseReply{
			Revision: w.Committed(),
			Result:   &nodev1.KnowledgeBaseReply_Events{Events: w.emptyResult(wt)},
		},
		nil,
	)
}

func (w *watchers) emptyResult(wt *watcher) *nodev1.ReadEventsResult {
	r := wt.req
	out := &nodev1.ReadEventsResult{Revision: w.Committed(), Uid: w.kb.UID(), ProgressCursor: r.GetProgressCursor()}
	if r.GetIncludeProgress() {
		out.Progress = w.visibleProgress(wt)
		out.ProgressCursor = w.progress.cursor(w.base)
	}
	return out
}

// notify replies to the watchers that a commit concerns.
func (w *watchers) notify() {
	for wt := range w.waiting {
		if w.tryReply(wt) {
			w.remove(wt)
		}
	}
}

// notifyProgress replies to the watchers of progress.
func (w *watchers) notifyProgress() {
	for wt := range w.waiting {
		if wt.req.GetIncludeProgress() && w.tryReply(wt) {
			w.remove(wt)
		}
	}
}

func (w *watchers) remove(wt *watcher) {
	wt.timer.Stop()
	delete(w.waiting, wt)
}

// end replies to a watcher that is still waiting, with no events.
func (w *watchers) end(wt *watcher) {
	if _, ok := w.waiting[wt]; ok {
		w.remove(wt)
		w.replyEmpty(wt)
	}
}

func (w *watchers) endAll() {
	for wt := range w.waiting {
		w.end(wt)
	}
}
