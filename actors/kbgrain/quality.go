package kbgrain

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbread"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// evaluation serves the operations on feedback, test questions and test runs.
type evaluation struct{ *base }

func evaluationOf(g *kbGrain) evaluation { return evaluation{&g.base} }

// decideGiveFeedback records a user's feedback on a search or an answer.
func (g *kbGrain) decideGiveFeedback(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r, h := m.GetGiveFeedback(), m.GetHeader()
	in := r.GetFeedback()
	f := kb.Feedback{
		ID:       uuid.NewString(),
		Rating:   int(in.GetRating()),
		Kind:     kb.FeedbackKind(in.GetKind()),
		Comment:  in.GetComment(),
		Query:    in.GetQuery(),
		Search:   in.GetSearchId(),
		Document: wire.ResourceID(in.GetDocument()),
		Chunk:    wire.ConvertInt[int32, int](in.Chunk),
	}
	if owner, _, full := strings.Cut(in.GetDocument(), "/documents/"); full && owner != wire.KBName(g.ID().ID) {
		return decision{}, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"the document belongs to another knowledge base")
	}
	events, err := g.kb.Evaluation.GiveFeedback(f, r.GetArchived())
	if err != nil {
		return decision{}, err
	}
	given := events[0].(*kb.FeedbackGiven)
	if r.GetArchived() {
		given.ID, given.By, given.At = cmp.Or(in.GetId(), given.ID), in.GetPrincipal(), in.GetCreateTime().AsTime()
	}
	countUnanswered := func(send func()) {
		if !r.GetArchived() && quality.Unanswered(given.Feedback) && g.kb.Exists() == nil {
			g.ensureWork().searchLog.recorder().RecordNoResult(given.Query)
		}
		send()
	}
	return decision{events: events, after: countUnanswered, reply: func() *nodev1.KnowledgeBaseReply {
		out := feedbackProto(g.ID().ID, given, storeapi.Event{Time: g.cfg.Now(), Principal: h.GetPrincipal()})
		// An erasure does not reach the stored reply, so the gateway adds the texts.
		if g.cfg.Allows(kb.FeatureEndUserErasure) {
			out.Query, out.Comment = "", ""
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Feedback{Feedback: out}}
	}}, nil
}

// listFeedback reads a page of feedback from the journal, newest first.
func (ev evaluation) listFeedback(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetListFeedback()
	before, ok := wire.ParsePageToken(r.GetPageToken(), "f", ev.Head()+1)
	if !ok {
		c.Reply(wire.ErrorReply(wire.PageTokenError()), nil)
		return
	}
	size := wire.PageSize(r.GetPageSize(), 200)
	var page []int64
	next := ""
	for _, mark := range slices.Backward(ev.kb.Evaluation.Feedback()) {
		if mark.Erased || mark.Seq >= before || r.GetKind() != 0 && mark.Kind != kb.FeedbackKind(r.GetKind()) {
			continue
		}
		if len(page) == size {
			next = wire.FormatPageToken("f", page[size-1])
			break
		}
		page = append(page, mark.Seq)
	}
	ev.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		out := &granaryv1.ListFeedbackResponse{NextPageToken: next}
		events, err := kbread.ReadEventsDescending(ctx, ev.cfg.Store, ev.ID(), page)
		if err != nil {
			return nil, err
		}
		for _, e := range events {
			f, err := kbread.DecodeAs[*kb.FeedbackGiven](e)
			if err != nil {
				return nil, err
			}
			if !f.IsErased() { // since its mark was read
				out.Feedback = append(out.Feedback, feedbackProto(ev.ID().ID, f, e))
			}
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_FeedbackList{FeedbackList: out}}, nil
	})
}

func (ev evaluation) listQuestions(*nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	reply := questionsReply(ev.kb.Evaluation.TestQuestions(), ev.existingDocument)
	list := reply.GetTestQuestions()
	list.Revision = ev.kb.Evaluation.ContentRevision()
	list.QuestionsHash = quality.Hash(ev.kb.Evaluation.TestQuestions())
	return reply
}

// existingDocument returns a document, or nil if it is deleted or being deleted.
func (b *base) existingDocument(id string) *kb.Document {
	d, err := b.findDocument(id)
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

// maxSuggestionFeedback is how many of the newest feedback entries test questions are suggested from.
const maxSuggestionFeedback = 1000

// suggestQuestions derives test questions from the feedback on documents that still exist.
func (ev evaluation) suggestQuestions(c grain.Call, _ *nodev1.KnowledgeBaseCall) {
	marks, set := ev.kb.Evaluation.Feedback(), ev.kb.Evaluation.TestQuestions()
	var seqs []int64
	documents := make(map[string]*kb.Document)
	for _, mark := range slices.Backward(marks[max(0, len(marks)-maxSuggestionFeedback):]) {
		if d := ev.existingDocument(mark.Document); d != nil {
			seqs, documents[d.ID] = append(seqs, mark.Seq), d
		}
	}
	ev.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		events, err := kbread.ReadEventsDescending(ctx, ev.cfg.Store, ev.ID(), seqs)
		if err != nil {
			return nil, err
		}
		feedback := make([]kb.Feedback, len(events))
		for i, e := range events {
			given, err := kbread.DecodeAs[*kb.FeedbackGiven](e)
			if err != nil {
				return nil, err
			}
			feedback[i] = given.Feedback
		}
		return questionsReply(
			quality.Suggest(feedback, set),
			func(id string) *kb.Document { return documents[id] },
		), nil
	})
}

func testQuestionOf(q *granaryv1.TestQuestion) kb.TestQuestion {
	out := kb.TestQuestion{ID: q.GetId(), Query: q.GetQuery(), Phrase: q.GetPhrase()}
	for _, d := range q.GetDocuments() {
		out.Documents = append(out.Documents, d.GetId())
	}
	return out
}

func (ev evaluation) decideSetQuestions(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetSetTestQuestions()
	questions := make([]kb.TestQuestion, len(r.GetQuestions()))
	for i, q := range r.GetQuestions() {
		questions[i] = testQuestionOf(q)
	}
	changed, err := ev.kb.Evaluation.SetTestQuestions(questions, r.GetArchived())
	if err != nil {
		return decision{}, err
	}
	return decision{
		events: []kb.Event{changed},
		reply:  func() *nodev1.KnowledgeBaseReply { return questionsReply(changed.Set, ev.existingDocument) },
	}, nil
}

func (ev evaluation) decideDeleteQuestions(m *nodev1.KnowledgeBaseCall) (decision, error) {
	events, err := ev.kb.Evaluation.DeleteTestQuestions(m.GetDeleteTestQuestions().GetIds())
	return decision{events: events, reply: wire.DoneReply}, err
}

func (ev evaluation) decideRecordRun(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetRecordTestRun()
	run := r.GetRun()
	results := make([]kb.TestResult, len(run.GetResults()))
	for i, result := range run.GetResults() {
		results[i] = kb.TestResult{Question: result.GetQuestionId(), Rank: int(result.GetRank())}
		if a := result.GetAnswer(); a != nil {
			results[i].Answer = &kb.AnswerScore{
				PhrasesExpected:   a.GetPhrasesExpected(),
				PhrasesPresent:    a.GetPhrasesPresent(),
				DocumentsExpected: a.GetDocumentsExpected(),
				DocumentsCited:    a.GetDocumentsCited(),
				Tokens:            a.GetTokens(),
			}
		}
	}
	events, err := ev.kb.Evaluation.RecordTestRun(kb.TestRun{
		Label:         r.GetRequest().GetLabel(),
		Revision:      run.GetRevision(),
		Retrieval:     wire.RetrievalOf(run.GetRetrieval()).WithoutNewDefaults(),
		Model:         run.GetModel(),
		QuestionsHash: run.GetQuestionsHash(),
		Score:         quality.Score(results),
		Fallbacks:     int(run.GetFallbackCount()),
		Unsettled:     run.GetUnsettled(),
	}, results)
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		runs := ev.kb.Evaluation.TestRuns()
		return testRunReply(runs[len(runs)-1], results)
	}}, err
}

func (ev evaluation) listRuns(*nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	out := &granaryv1.ListTestRunsResponse{}
	for _, run := range slices.Backward(ev.kb.Evaluation.TestRuns()) {
		out.Runs = append(out.Runs, testRunProto(run))
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_TestRuns{TestRuns: out}}
}

func (ev evaluation) getRun(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	number := int(m.GetGetTestRun().GetNumber())
	runs := ev.kb.Evaluation.TestRuns()
	at := slices.IndexFunc(runs, func(r kb.TestRunMark) bool { return r.Number == number })
	if at < 0 {
		ev.reply(c, wire.ErrorReply(apierror.Errorf(apierror.CodeNotFound, apierror.ReasonTestRunNotFound,
			"test run %d was not found; only the last %d runs are kept", number, kb.MaxTestRuns)))
		return
	}
	ev.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		events, err := kbread.ReadEventsDescending(ctx, ev.cfg.Store, ev.ID(), []int64{runs[at].Seq})
		if err != nil {
			return nil, err
		}
		recorded, err := kbread.DecodeAs[*kb.TestRunRecorded](events[0])
		if err != nil {
			return nil, err
		}
		return testRunReply(runs[at], recorded.Results), nil
	})
}

func testRunReply(run kb.TestRunMark, results []kb.TestResult) *nodev1.KnowledgeBaseReply {
	out := testRunProto(run)
	for _, r := range results {
		out.Results = append(out.Results, &granaryv1.TestResult{
			QuestionId: r.Question,
			Rank:       int32(r.Rank),
			Answer:     answerScoreProto(r.Answer),
		})
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_TestRun{TestRun: out}}
}

func testRunProto(r kb.TestRunMark) *granaryv1.TestRun {
	return &granaryv1.TestRun{
		Number:             int32(r.Number),
		Label:              r.Label,
		CreateTime:         wire.Timestamp(r.At),
		Revision:           r.Revision,
		Retrieval:          wire.ConfigProto(settings.Config{Retrieval: r.Retrieval}).GetRetrieval(),
		Model:              r.Model,
		QuestionsHash:      r.QuestionsHash,
		QuestionCount:      int32(r.Score.Questions),
		HitRate:            r.Score.HitRate,
		FirstHitRate:       r.Score.FirstHitRate,
		MeanRank:           r.Score.MeanRank,
		MeanReciprocalRank: r.Score.MeanReciprocalRank,
		FallbackCount:      int32(r.Fallbacks),
		Unsettled:          r.Unsettled,
		Answers:            answerScoreProto(r.Score.Answers),
	}
}

func answerScoreProto(a *kb.AnswerScore) *granaryv1.AnswerScore {
	if a == nil {
		return nil
	}
	return &granaryv1.AnswerScore{
		PhrasesExpected:   a.PhrasesExpected,
		PhrasesPresent:    a.PhrasesPresent,
		DocumentsExpected: a.DocumentsExpected,
		DocumentsCited:    a.DocumentsCited,
		Tokens:            a.Tokens,
	}
}

func feedbackProto(kbID string, f *kb.FeedbackGiven, e storeapi.Event) *granaryv1.Feedback {
	if !f.At.IsZero() {
		e.Time = f.At
	}
	out := &granaryv1.Feedback{
		Id:         f.ID,
		Rating:     int32(f.Rating),
		Kind:       granaryv1.FeedbackKind(f.Kind),
		Comment:    f.Comment,
		Query:      f.Query,
		SearchId:   f.Search,
		Principal:  f.Author(e.Principal),
		CreateTime: wire.Timestamp(e.Time),
		Chunk:      wire.ConvertInt[int, int32](f.Chunk),
	}
	if f.Document != "" {
		out.Document = wire.DocumentName(kbID, f.Document)
	}
	return out
}
