package kbgrain

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// decideFeedback keeps what somebody said of an answer.
func (g *kbGrain) decideFeedback(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r, h := m.GetGiveFeedback(), m.GetHeader()
	in := r.GetFeedback()
	f := kb.Feedback{ID: uuid.NewString(), Rating: int(in.GetRating()), Kind: kb.FeedbackKind(in.GetKind()), Comment: in.GetComment(), Query: in.GetQuery(),
		Search: in.GetSearchId(), Document: wire.DocumentID(in.GetDocument())}
	if owner, _, full := strings.Cut(in.GetDocument(), "/documents/"); full && owner != wire.KBName(g.ID().ID) {
		return decision{}, kb.Errorf(kb.CodeInvalidArgument, kb.ReasonRequestInvalid, "The document is one of another knowledge base.")
	}
	if in.Chunk != nil {
		chunk := int(in.GetChunk())
		f.Chunk = &chunk
	}
	events, err := g.kb.GiveFeedback(f, r.GetArchived())
	if err != nil {
		return decision{}, err
	}
	given, at, by := events[0].(*kb.FeedbackGiven), g.cfg.Now(), h.GetPrincipal()
	if r.GetArchived() {
		given.ID, given.By, given.At = cmp.Or(in.GetId(), given.ID), in.GetPrincipal(), in.GetCreateTime().AsTime()
		at, by = given.At, given.By
	}
	note := func(send func()) {
		if !r.GetArchived() && quality.Unanswered(given.Feedback) && g.kb.Exists() == nil {
			g.searchLog().Reported(given.Query)
		}
		send()
	}
	return decision{events: events, after: note, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Feedback{Feedback: g.feedbackProto(given, by, journal.Event{Time: at})}}
	}}, nil
}

func (g *kbGrain) feedbackProto(f *kb.FeedbackGiven, by string, e journal.Event) *granaryv1.Feedback {
	out := &granaryv1.Feedback{Id: f.ID, Rating: int32(f.Rating), Kind: granaryv1.FeedbackKind(f.Kind), Comment: f.Comment, Query: f.Query, SearchId: f.Search,
		Principal: by, CreateTime: wire.Timestamp(e.Time)}
	if f.Document != "" {
		out.Document = wire.DocumentName(g.ID().ID, f.Document)
	}
	if f.Chunk != nil {
		chunk := int32(*f.Chunk)
		out.Chunk = &chunk
	}
	return out
}

// listFeedback reads a page from the journal, the newest first.
func (g *kbGrain) listFeedback(c grain.Call, r *granaryv1.ListFeedbackRequest) {
	if err := g.kb.Exists(); err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	before := g.Head() + 1
	if t := r.GetPageToken(); t != "" {
		var ok bool
		if before, ok = wire.ParsePageToken(t, "f"); !ok {
			c.Reply(wire.ErrorReply(wire.PageTokenError()), nil)
			return
		}
	}
	size := min(wire.PageSize(r.GetPageSize(), 200), 200)
	var page []int64
	next := ""
	for _, m := range slices.Backward(g.kb.Feedback()) {
		if m.Seq >= before || r.GetKind() != 0 && m.Kind != kb.FeedbackKind(r.GetKind()) {
			continue
		}
		if len(page) == size {
			next = wire.FormatPageToken("f", page[size-1])
			break
		}
		page = append(page, m.Seq)
	}
	g.readAside(c, func(ctx context.Context, _ journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		out := &granaryv1.ListFeedbackResponse{NextPageToken: next}
		events, err := g.eventsAt(ctx, page)
		if err != nil {
			return nil, err
		}
		for _, e := range events {
			f, err := decodeAs[*kb.FeedbackGiven](e)
			if err != nil {
				return nil, err
			}
			by := e.Principal
			if !f.At.IsZero() {
				e.Time, by = f.At, f.By
			}
			out.Feedback = append(out.Feedback, g.feedbackProto(f, by, e))
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_FeedbackList{FeedbackList: out}}, nil
	})
}

// eventsNear is how far apart two events are that one query reads.
const eventsNear = 64

// eventsAt reads events by their numbers, which fall.
func (g *kbGrain) eventsAt(ctx context.Context, seqs []int64) ([]journal.Event, error) {
	out := make([]journal.Event, 0, len(seqs))
	for i := 0; i < len(seqs); {
		last := i
		for last+1 < len(seqs) && seqs[i]-seqs[last+1] < eventsNear {
			last++
		}
		page, err := g.cfg.Store.Events(ctx, g.ID(), seqs[last]-1, int(seqs[i]-seqs[last])+1)
		if err != nil {
			return nil, err
		}
		for ; i <= last; i++ {
			at, ok := slices.BinarySearchFunc(page, seqs[i], func(e journal.Event, seq int64) int { return int(e.Seq - seq) })
			if !ok {
				return nil, grain.ErrChanged // erased meanwhile
			}
			out = append(out, page[at])
		}
	}
	return out, nil
}
