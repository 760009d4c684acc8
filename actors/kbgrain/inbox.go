package kbgrain

import (
	"context"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbread"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality"
	"granary.dev/granary/internal/domain/quality/searchlog"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The inbox has the newest feedback in each state. Older complaints move up as reviewers close the newer ones.
const (
	maxOpenFeedback   = 500
	maxClosedFeedback = 200
)

// The API numbers the reviews in the same order, from OPEN.
func reviewStateOf(r kb.Review) granaryv1.ReviewState {
	return granaryv1.ReviewState_REVIEW_STATE_OPEN + granaryv1.ReviewState(r)
}

func reviewOf(s granaryv1.ReviewState) kb.Review {
	return kb.Review(s - granaryv1.ReviewState_REVIEW_STATE_OPEN)
}

// ifRestrictedMayReview admits a restricted caller if the tenant's settings do, which the gateway has read.
func ifRestrictedMayReview(_ *kbGrain, m *nodev1.KnowledgeBaseCall) error {
	if m.GetReadInbox().GetAllowRestricted() {
		return nil
	}
	return wholeKnowledgeBaseError()
}

func (b *base) isRestricted(h *nodev1.Header) bool { return b.kb.Access.InUse() && !b.seesAll(h) }

// readInbox returns the feedback and the unanswered questions with their states.
func readInbox(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	out := &nodev1.Inbox{Restricted: g.isRestricted(m.GetHeader()), CreateTime: wire.Timestamp(g.kb.CreatedAt())}
	reply := &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Inbox{Inbox: out}}
	if m.GetReadInbox().GetAccessOnly() {
		g.reply(c, reply)
		return
	}

	ev, searches := evaluationOf(g), g.ensureWork().searchLog.recorder()
	g.asCaller(m, func() { out.Feedback = ev.selectInboxFeedback() })

	g.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (_ *nodev1.KnowledgeBaseReply, err error) {
		out.Feedback, err = ev.readInboxFeedback(ctx, out.GetFeedback())
		if err == nil && !out.GetRestricted() { // an unanswered question has no recorded sources
			out.Unanswered, err = readInboxQuestions(ctx, searches, m.GetHeader())
		}
		return reply, err
	})
}

// selectInboxFeedback returns the positions and states of the feedback that the inbox shows, newest first.
func (ev evaluation) selectInboxFeedback() (out []*nodev1.InboxFeedback) {
	visible := ev.kb.Access.HistoryFilter()
	counts := make(map[granaryv1.ReviewState]int)
	for _, mark := range slices.Backward(ev.kb.Evaluation.Feedback()) {
		if mark.Erased || mark.Document != "" && !visible(mark.Document, mark.Seq) {
			continue
		}

		state, limit := reviewStateOf(mark.Review), maxClosedFeedback
		if quality.IsHelpful(mark) {
			state = granaryv1.ReviewState_REVIEW_STATE_HELPFUL
		} else if mark.Review == kb.ReviewOpen {
			limit = maxOpenFeedback
		}
		if counts[state]++; counts[state] <= limit {
			out = append(out, &nodev1.InboxFeedback{Revision: mark.Seq, State: state})
		}
	}
	return out
}

// readInboxFeedback adds the texts from the journal. It runs off the mailbox.
func (ev evaluation) readInboxFeedback(
	ctx context.Context,
	selected []*nodev1.InboxFeedback,
) (out []*nodev1.InboxFeedback, _ error) {
	seqs := make([]int64, len(selected))
	for i, f := range selected {
		seqs[i] = f.GetRevision()
	}
	events, err := kbread.ReadEventsDescending(ctx, ev.cfg.Store, ev.ID(), seqs)
	if err != nil {
		return nil, err
	}

	for i, e := range events {
		given, err := kbread.DecodeAs[*kb.FeedbackGiven](e)
		if err != nil {
			return nil, err
		}
		if !given.IsErased() { // since its mark was read
			selected[i].Feedback = feedbackProto(ev.ID().ID, given, e)
			out = append(out, selected[i])
		}
	}
	return out, nil
}

func readInboxQuestions(
	ctx context.Context,
	searches *searchlog.Recorder,
	h *nodev1.Header,
) (out []*nodev1.InboxQuestion, _ error) {
	add := func(q searchlog.Question, shared bool) {
		if q.Searches+q.Partial > 0 { // the others were only reported, and the inbox has that feedback
			state := reviewStateOf(q.Review)
			out = append(out, &nodev1.InboxQuestion{Question: unansweredProto(q), State: state, Shared: shared})
		}
	}

	l, err := searches.Read(ctx)
	for _, q := range l.Questions {
		add(q, false)
	}
	if readsSharedQueries(h) {
		for _, q := range l.Shared {
			add(q, true)
		}
	}
	return out, err
}

func (ev evaluation) decideReviewFeedback(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetReviewFeedback()
	events, err := ev.kb.Evaluation.ReviewFeedback(r.GetRevisions(), reviewOf(r.GetState()))
	if err != nil || r.GetTestQuestion() == nil {
		return decision{events: events, reply: wire.DoneReply}, err
	}

	kept, err := ev.kb.Evaluation.KeepTestQuestion(testQuestionOf(r.GetTestQuestion()), !ev.isRestricted(m.GetHeader()))
	return decision{events: append(events, kept...), reply: wire.DoneReply}, err
}

func reviewUnanswered(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r, searches := m.GetReviewUnanswered(), g.ensureWork().searchLog.recorder()
	g.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		err := searches.Review(ctx, r.GetQuery(), reviewOf(r.GetState()), readsSharedQueries(m.GetHeader()))
		if apierror.Is(err, apierror.ReasonStoreFull) {
			return wire.ErrorReply(err), nil
		}
		return wire.DoneReply(), err
	})
}
