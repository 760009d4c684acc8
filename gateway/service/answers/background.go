package answers

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/domain/chathistory"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A background answer outlives its caller's connection, but not its call: the handler keeps running. So it holds its
// slot in the queue, is charged and audited like any other answer, and a shutdown ends it and waits for it.

const (
	// turnPollInterval is how often a node looks in the store for what other nodes did to a turn.
	turnPollInterval = 500 * time.Millisecond
	// leaseRenewalInterval leaves room for several failed renewals.
	leaseRenewalInterval = chathistory.ProgressLease / 4
	// progressPauseFactor spaces the saves of an unfinished answer by their duration, since each writes once per source.
	progressPauseFactor = 4
)

// respondFunc answers a question. run is nil unless it does so in the background.
type respondFunc func(ctx context.Context, run *backgroundRun, send func(*v1.AskResponse) error) error

// respondInBackground saves the question, and calls respond with a context that the caller's leaving does not end.
func (s answers) respondInBackground(
	ctx context.Context,
	req *v1.AskRequest,
	files []*attachment.File,
	limit time.Duration,
	send func(*v1.AskResponse) error,
	respond respondFunc,
) error {
	release, err := s.backgroundAnswers.acquire(ctx)
	if err != nil {
		return err
	}
	defer release()

	detached, cancel := s.detach(ctx, limit)
	defer cancel(nil)

	// The question is saved before it waits in the queue, so that a reload finds it there too. A node of an earlier
	// release could not stop the answer.
	var question savedQuestion
	if s.Allows(kb.FeatureBackgroundAnswers) {
		question, err = conversations(s).addQuestion(detached, req, files, true)
		if err != nil {
			question.replacement.rollBack(detached)
			return err
		}
	}

	// Without a saved turn, only the end of the stream can stop the answer.
	if question.turn == "" {
		if err := send(&v1.AskResponse{}); err != nil {
			return err
		}
		return respond(ctx, nil, send)
	}

	run := &backgroundRun{conversations: conversations(s), question: question, callerErr: ctx.Err, sendToCaller: send}
	defer run.finish(detached)
	stopSupervising := run.supervise(detached, cancel)
	defer stopSupervising()

	_ = run.send(&v1.AskResponse{TurnId: question.turnID()}) // it never fails
	deliver := func(m *v1.AskResponse) error {
		if m.GetStatement() != nil { // it is saved however the answer ends
			question.replacement.commit(detached)
		}
		return run.send(m)
	}
	if err := respond(detached, run, deliver); err != nil {
		return cmp.Or(context.Cause(detached), err)
	}
	return run.deliveryErr()
}

// backgroundTime returns the longest time of a background answer. A slow LLM may answer again after a second search.
func backgroundTime(llm chosenLLM) time.Duration {
	return max(chathistory.MaxAnswerTime, 2*llm.Timeout())
}

// detach returns a context with the values of ctx, which ends with the server or after limit.
func (s answers) detach(ctx context.Context, limit time.Duration) (context.Context, context.CancelCauseFunc) {
	detached, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stopOnShutdown := context.AfterFunc(s.cfg.Lifetime, func() { cancel(context.Cause(s.cfg.Lifetime)) })
	timeout := time.AfterFunc(limit, func() { cancel(context.DeadlineExceeded) })

	return detached, func(cause error) {
		stopOnShutdown()
		timeout.Stop()
		cancel(cause)
	}
}

// backgroundRun keeps the saved turn of a background answer up to date. The methods that write calls accept nil.
type backgroundRun struct {
	conversations conversations
	question      savedQuestion

	callerErr    func() error // of the caller's own context
	sendToCaller func(*v1.AskResponse) error
	sendFailed   atomic.Bool

	progress atomic.Pointer[partialAnswer] // the latest that is not saved yet
	saving   sync.Mutex                    // keeps a partial answer from replacing the whole one
}

// partialAnswer is the beginning of an answer.
type partialAnswer struct {
	answer    *v1.GetAnswerResponse
	sources   map[string]int64
	isPrivate bool
}

// send passes a message to the caller while there is one.
func (r *backgroundRun) send(m *v1.AskResponse) error {
	if r.deliveryErr() == nil && r.sendToCaller(m) != nil {
		r.sendFailed.Store(true)
	}
	return nil
}

// deliveryErr returns why the caller no longer gets the answer, or nil.
func (r *backgroundRun) deliveryErr() error {
	if err := r.callerErr(); err != nil || !r.sendFailed.Load() {
		return err
	}
	return context.Canceled
}

// noteProgress records the statements that have been written so far.
func (r *backgroundRun) noteProgress(whole *v1.GetAnswerResponse, sources map[string]int64, isPrivate bool) {
	if r == nil {
		return
	}

	answer := &v1.GetAnswerResponse{
		Found:      whole.GetFound(),
		Queries:    whole.GetQueries(),
		Statements: slices.Clone(whole.GetStatements()),
		CreateTime: whole.GetCreateTime(),
	}
	r.progress.Store(&partialAnswer{answer: answer, sources: sources, isPrivate: isPrivate})
}

// discardProgress makes way for the whole answer. It waits for a save that has begun.
func (r *backgroundRun) discardProgress() {
	if r == nil {
		return
	}

	r.saving.Lock()
	defer r.saving.Unlock()
	r.progress.Store(nil)
}

func (r *backgroundRun) saveProgress(ctx context.Context) {
	r.saving.Lock()
	defer r.saving.Unlock()
	if p := r.progress.Swap(nil); p != nil {
		question := r.question
		question.isPrivate = p.isPrivate
		r.conversations.saveAnswer(ctx, question, p.answer, p.sources)
	}
}

// supervise starts the work beside the answer. It calls cancel when the answer is no longer wanted. stop returns when
// that work has ended.
func (r *backgroundRun) supervise(ctx context.Context, cancel context.CancelCauseFunc) (stop func()) {
	ctx, end := context.WithCancel(ctx)

	// A call is not safe for concurrent use, so each goroutine gets a copy.
	leaseCtx, progressCtx := actingAs(ctx, nil), actingAs(ctx, nil)

	var running sync.WaitGroup
	running.Go(func() {
		if cause := r.holdLease(leaseCtx); cause != nil {
			cancel(cause)
		}
	})
	running.Go(func() { r.saveWhileDisconnected(progressCtx) })

	return func() {
		end()
		running.Wait()
	}
}

// holdLease keeps the turn in progress until ctx ends, or until it returns a reason to stop the answer. A store that
// is unavailable is no such reason.
func (r *backgroundRun) holdLease(ctx context.Context) error {
	history, turn := r.conversations.history(ctx), r.question.turn

	for renewed := time.Now(); ctxtime.Sleep(ctx, turnPollInterval) == nil; {
		if canceled, _ := history.IsCanceled(ctx, turn); canceled {
			return apierror.Errorf(apierror.CodeAborted, apierror.ReasonAnswerCanceled,
				"The answer was stopped, or its conversation was deleted.")
		}
		if err := r.conversations.Auth.Reauthenticate(ctx); apierror.Is(err, apierror.ReasonUnauthenticated) {
			return err
		}

		if time.Since(renewed) >= leaseRenewalInterval && history.RenewProgress(ctx, turn) == nil {
			renewed = time.Now()
		}
	}
	return nil
}

// saveWhileDisconnected saves the answer as it grows, for WatchTurn. That costs nothing while the caller gets the stream.
func (r *backgroundRun) saveWhileDisconnected(ctx context.Context) {
	for pause := turnPollInterval; ctxtime.Sleep(ctx, pause) == nil; {
		if r.deliveryErr() == nil {
			continue
		}

		began := time.Now()
		r.saveProgress(ctx)
		pause = turnPollInterval + progressPauseFactor*time.Since(began)
	}
}

// finish saves what an interrupted answer has written, and ends the turn's progress.
func (r *backgroundRun) finish(ctx context.Context) {
	r.saveProgress(ctx)
	r.question.replacement.rollBack(ctx)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.DefaultUnaryTime)
	defer cancel()
	if err := r.conversations.history(ctx).EndProgress(ctx, r.question.turn); err != nil {
		r.conversations.Log.WarnContext(ctx, "failed to mark an answer as finished", "error", err)
	}
}
