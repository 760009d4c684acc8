package kbgrain

import (
	"context"
	"fmt"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// suggestFrom is of how much feedback test questions are made: the newest.
const suggestFrom = 1000

// serveQuality carries out the calls of the quality service that add nothing to the journal.
func (g *kbGrain) serveQuality(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	if err := g.kb.Exists(); err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	if g.deferUntilCreated(func() { g.serveQuality(c, m) }, c) {
		return
	}
	switch op := m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_GetAnalytics:
		g.getAnalytics(c)
	case *nodev1.KnowledgeBaseCall_ListUnanswered:
		g.listUnanswered(c)
	case *nodev1.KnowledgeBaseCall_DeleteUnanswered:
		g.deleteUnanswered(c, op.DeleteUnanswered.GetQueries())
	case *nodev1.KnowledgeBaseCall_ListTestQuestions:
		reply := questionsReply(g.kb.TestQuestions(), g.documentThere)
		list := reply.GetTestQuestions()
		list.Revision, list.QuestionsHash = g.kb.ContentRevision(), quality.Hash(g.kb.TestQuestions())
		g.answer(c, reply)
	case *nodev1.KnowledgeBaseCall_SuggestTestQuestions:
		g.suggestTestQuestions(c)
	case *nodev1.KnowledgeBaseCall_ListTestRuns:
		out := &granaryv1.ListTestRunsResponse{}
		for _, run := range slices.Backward(g.kb.TestRuns()) {
			out.Runs = append(out.Runs, testRunProto(run))
		}
		g.answer(c, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_TestRuns{TestRuns: out}})
	case *nodev1.KnowledgeBaseCall_GetTestRun:
		g.getTestRun(c, int(op.GetTestRun.GetNumber()))
	}
}

// documentThere gives a document; nil when it is deleted or about to be.
func (g *kbGrain) documentThere(id string) *kb.Document {
	d, err := g.find(id)
	if err != nil || d.State == kb.StateDeleting {
		return nil
	}
	return d
}

func questionsReply(questions []kb.TestQuestion, document func(id string) *kb.Document) *nodev1.KnowledgeBaseReply {
	out := &granaryv1.ListTestQuestionsResponse{}
	for _, q := range questions {
		shown := &granaryv1.TestQuestion{Id: q.ID, Query: q.Query, Phrase: q.Phrase}
		for _, id := range q.Documents {
			expected := &granaryv1.ExpectedDocument{Id: id, Deleted: true}
			if d := document(id); d != nil {
				expected.DisplayName, expected.Deleted = d.Name, false
			}
			shown.Documents = append(shown.Documents, expected)
		}
		out.Questions = append(out.Questions, shown)
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_TestQuestions{TestQuestions: out}}
}

// suggestTestQuestions reads the feedback on documents that are still there.
func (g *kbGrain) suggestTestQuestions(c grain.Call) {
	marks, set := g.kb.Feedback(), g.kb.TestQuestions()
	var seqs []int64
	documents := make(map[string]*kb.Document)
	for _, m := range slices.Backward(marks[max(0, len(marks)-suggestFrom):]) {
		if d := g.documentThere(m.Document); d != nil {
			seqs, documents[d.ID] = append(seqs, m.Seq), d
		}
	}
	g.readAside(c, func(ctx context.Context, _ journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		events, err := g.eventsAt(ctx, seqs)
		if err != nil {
			return nil, err
		}
		feedback := make([]kb.Feedback, len(events))
		for i, e := range events {
			given, err := decodeAs[*kb.FeedbackGiven](e)
			if err != nil {
				return nil, err
			}
			feedback[i] = given.Feedback
		}
		return questionsReply(quality.Suggest(feedback, set), func(id string) *kb.Document { return documents[id] }), nil
	})
}

// decodeAs reads an event whose kind the state has told.
func decodeAs[E kb.Event](e journal.Event) (E, error) {
	decoded, err := kb.DecodeEvent(e.Type, e.Data)
	out, ok := decoded.(E)
	if err == nil && !ok {
		err = fmt.Errorf("event %d is no %T", e.Seq, out)
	}
	return out, err
}

func (g *kbGrain) decideTestQuestions(r *nodev1.SetTestQuestions) (decision, error) {
	questions := make([]kb.TestQuestion, len(r.GetQuestions()))
	for i, q := range r.GetQuestions() {
		questions[i] = kb.TestQuestion{ID: q.GetId(), Query: q.GetQuery(), Phrase: q.GetPhrase()}
		for _, d := range q.GetDocuments() {
			questions[i].Documents = append(questions[i].Documents, d.GetId())
		}
	}
	changed, err := g.kb.SetTestQuestions(questions, r.GetArchived())
	if err != nil {
		return decision{}, err
	}
	return decision{events: []kb.Event{changed}, reply: func() *nodev1.KnowledgeBaseReply { return questionsReply(changed.Set, g.documentThere) }}, nil
}

func (g *kbGrain) decideTestRun(r *nodev1.RecordTestRun) (decision, error) {
	run := r.GetRun()
	results := make([]kb.TestResult, len(run.GetResults()))
	for i, result := range run.GetResults() {
		results[i] = kb.TestResult{Question: result.GetQuestionId(), Rank: int(result.GetRank())}
	}
	events, err := g.kb.RecordTestRun(kb.TestRun{Label: r.GetRequest().GetLabel(), Revision: run.GetRevision(), Retrieval: wire.RetrievalOf(run.GetRetrieval()),
		Model: run.GetModel(), QuestionsHash: run.GetQuestionsHash(), Score: quality.Score(results), Fallbacks: int(run.GetFallbackCount()),
		Unsettled: run.GetUnsettled()}, results)
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		runs := g.kb.TestRuns()
		return testRunReply(runs[len(runs)-1], results)
	}}, err
}

func (g *kbGrain) getTestRun(c grain.Call, number int) {
	runs := g.kb.TestRuns()
	at := slices.IndexFunc(runs, func(r kb.TestRunMark) bool { return r.Number == number })
	if at < 0 {
		g.answer(c, wire.ErrorReply(kb.Errorf(kb.CodeNotFound, kb.ReasonTestRunNotFound, "Run %d is not among the last %d.", number, kb.MaxTestRuns)))
		return
	}
	g.readAside(c, func(ctx context.Context, _ journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		events, err := g.eventsAt(ctx, []int64{runs[at].Seq})
		if err != nil {
			return nil, err
		}
		recorded, err := decodeAs[*kb.TestRunRecorded](events[0])
		if err != nil {
			return nil, err
		}
		return testRunReply(runs[at], recorded.Results), nil
	})
}

func testRunReply(run kb.TestRunMark, results []kb.TestResult) *nodev1.KnowledgeBaseReply {
	out := testRunProto(run)
	for _, r := range results {
		out.Results = append(out.Results, &granaryv1.TestResult{QuestionId: r.Question, Rank: int32(r.Rank)})
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_TestRun{TestRun: out}}
}

func testRunProto(r kb.TestRunMark) *granaryv1.TestRun {
	return &granaryv1.TestRun{Number: int32(r.Number), Label: r.Label, CreateTime: wire.Timestamp(r.At), Revision: r.Revision,
		Retrieval: wire.ConfigProto(kb.Config{Retrieval: r.Retrieval}).GetRetrieval(), Model: r.Model, QuestionsHash: r.QuestionsHash,
		QuestionCount: int32(r.Score.Questions), HitRate: r.Score.HitRate, FirstHitRate: r.Score.FirstHitRate, MeanRank: r.Score.MeanRank,
		MeanReciprocalRank: r.Score.MeanReciprocalRank, FallbackCount: int32(r.Fallbacks), Unsettled: r.Unsettled}
}
