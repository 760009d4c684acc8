package content

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	defaultHeartbeat = 15 * time.Second
	maxEventWait     = 3 * time.Second // long-poll timeout in the grain, after which the caller is reauthenticated
	eventReplyTime   = 5 * time.Second // time for the reply after that wait
	eventsPerRead    = 256
)

// events serves granary.v1.EventService.
type events struct{ *service.Backend }

// WatchEvents implements the service. It sends an event or a heartbeat immediately, so that the client has a resume
// token from the start.
func (s events) WatchEvents(
	ctx context.Context,
	req *v1.WatchEventsRequest,
	stream granaryv1connect.EventServiceWatchEventsServerStream,
) error {
	rpc.ConnectionOf(ctx).Streaming()
	id, _, err := rpc.ParseKnowledgeBase("knowledge_base", req.GetKnowledgeBase())
	if err != nil {
		return err
	}
	w := &watcher{
		Backend:   s.Backend,
		stream:    stream,
		id:        id,
		progress:  req.GetIncludeProgress(),
		heartbeat: defaultHeartbeat,
		at:        resumePoint{Revision: -1},
	}
	if req.GetHeartbeat() != nil {
		w.heartbeat = req.GetHeartbeat().AsDuration()
	}
	switch {
	case req.GetResumeToken() != "":
		if w.at, err = parseResumeToken(req.GetResumeToken()); err != nil {
			return err
		}
		w.resumed = true
	case req.GetFromStart():
		w.at.Revision = 0
	}
	return w.run(ctx)
}

// watcher is one open stream. It runs in the goroutine of its RPC.
type watcher struct {
	*service.Backend
	stream    granaryv1connect.EventServiceWatchEventsServerStream
	id        string
	progress  bool
	heartbeat time.Duration

	at       resumePoint // the client's position
	resumed  bool        // at came from the client and is not checked yet
	started  bool        // the first read succeeded
	revision int64       // of the knowledge base, as last reported
	sent     time.Time   // of the last message
}

func (w *watcher) run(ctx context.Context) error {
	w.sent = time.Now()
	var failing time.Time // since when reads fail
	var failures, idleReads int
	for {
		asked := time.Now()
		result, err := w.read(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			failing = time.Time{}
			failures = 0
			if err := w.deliver(ctx, result); err != nil {
				return err
			}
			if time.Since(asked) < rpc.Backoff.Initial && len(result.GetEvents())+len(result.GetProgress()) == 0 &&
				result.GetScannedRevision() == 0 {
				// A grain that cannot wait must not make this a busy loop.
				if err := ctxtime.Sleep(ctx, rpc.Backoff.Delay(idleReads)); err != nil {
					return err
				}
				idleReads++
			} else {
				idleReads = 0
			}
		case !rpc.IsTransient(err):
			return err
		default:
			if failing.IsZero() {
				failing = time.Now()
			}
			if time.Since(failing) > rpc.RetryTimeout {
				return err
			}
			if err := ctxtime.Sleep(ctx, backoff.CenteredJitter(rpc.Backoff.Delay(failures))); err != nil {
				return err
			}
			failures++
		}
		if w.started && time.Since(w.sent) >= w.heartbeat {
			if err := w.beat(ctx); err != nil {
				return err
			}
		}
	}
}

// read asks the grain for the events after w.at. The first read does not wait, so that an invalid token or name fails
// immediately.
func (w *watcher) read(ctx context.Context) (*nodev1.ReadEventsResult, error) {
	var wait time.Duration
	if w.started {
		wait = max(0, min(maxEventWait, w.heartbeat-time.Since(w.sent)))
	}
	ctx, cancel := context.WithTimeout(ctx, wait+eventReplyTime)
	defer cancel()
	for {
		reply, err := w.AskKnowledgeBase(ctx, w.id, &nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_ReadEvents{ReadEvents: &nodev1.ReadEvents{
				AfterRevision:   w.at.Revision,
				IncludeProgress: w.progress,
				ProgressCursor:  w.at.Progress,
				Wait:            durationpb.New(wait),
				Limit:           eventsPerRead,
			}},
		}, "")
		if err != nil {
			return nil, err
		}
		if reply.GetEvents() == nil {
			return nil, rpc.ErrReply
		}
		// The read may have waited, or this process may have been paused, so check the caller's access again. If its
		// roles have changed, the knowledge base decides.
		before := caller.FromContext(ctx).Principal
		if err := w.Auth.Reauthenticate(ctx); err != nil {
			return nil, err
		}
		if now := caller.FromContext(ctx).Principal; slices.Equal(before.Grants, now.Grants) &&
			slices.Equal(before.Reader.GetDigest(), now.Reader.GetDigest()) {
			return reply.GetEvents(), nil
		}
		wait = 0
	}
}

// deliver sends the result of a read. Each message's token resumes after it. The progress cursor advances only with the
// last message, so that a broken stream repeats progress rather than losing it.
func (w *watcher) deliver(ctx context.Context, r *nodev1.ReadEventsResult) error {
	if err := w.admit(r); err != nil {
		return err
	}
	first := !w.started
	w.started, w.revision = true, r.GetRevision()
	for _, e := range r.GetEvents() {
		if e.GetRevision() <= w.at.Revision {
			continue // a duplicate from a retried read
		}
		w.at.Revision = e.GetRevision()
		if err := w.send(ctx, &v1.WatchEventsResponse{Item: &v1.WatchEventsResponse_Event{Event: e}}); err != nil {
			return err
		}
	}
	w.at.Revision = max(w.at.Revision, r.GetScannedRevision())
	for i, p := range r.GetProgress() {
		if i == len(r.GetProgress())-1 {
			w.at.Progress = r.GetProgressCursor()
		}
		if err := w.send(
			ctx,
			&v1.WatchEventsResponse{Item: &v1.WatchEventsResponse_Progress{Progress: p}},
		); err != nil {
			return err
		}
	}
	w.at.Progress = r.GetProgressCursor()
	if first && len(r.GetEvents()) == 0 && len(r.GetProgress()) == 0 {
		return w.beat(ctx)
	}
	return nil
}

// admit checks that the reply is from the knowledge base that the client means.
func (w *watcher) admit(r *nodev1.ReadEventsResult) error {
	switch {
	case w.resumed && (r.GetUid() != w.at.UID || w.at.Revision > r.GetRevision()):
		return resumeInvalid()
	case w.started && r.GetUid() != w.at.UID:
		return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonKnowledgeBaseNotFound,
			"The watched knowledge base was deleted.")
	}
	w.resumed, w.at.UID = false, r.GetUid()
	if w.at.Revision < 0 { // start at the current revision
		w.at.Revision = r.GetRevision()
	}
	return nil
}

func (w *watcher) beat(ctx context.Context) error {
	return w.send(ctx, &v1.WatchEventsResponse{Item: &v1.WatchEventsResponse_Heartbeat{
		Heartbeat: &v1.Heartbeat{Revision: w.revision, Time: timestamppb.Now()},
	}})
}

func (w *watcher) send(ctx context.Context, msg *v1.WatchEventsResponse) error {
	token, err := w.at.token()
	if err != nil {
		return err
	}
	msg.ResumeToken = token
	w.sent = time.Now()
	return rpc.ConnectionOf(ctx).Send(func() error { return w.stream.Send(msg) })
}

// ListDocumentEvents implements the service.
func (s events) ListDocumentEvents(
	ctx context.Context,
	req *v1.ListDocumentEventsRequest,
) (*v1.ListDocumentEventsResponse, error) {
	reply, err := s.To(rpc.DocumentOwner("name", req.GetName())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListDocumentEvents{ListDocumentEvents: req}}, "")
	return rpc.Result(reply.GetDocumentEvents(), err)
}
