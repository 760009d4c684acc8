package search

import (
	"context"
	"path"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// TestAnswers implements the service. It asks one question at a time, which leaves the LLM to users.
func (s qualities) TestAnswers(
	ctx context.Context,
	req *v1.TestAnswersRequest,
	stream granaryv1connect.QualityServiceTestAnswersServerStream,
) error {
	client := rpc.ConnectionOf(ctx)
	if _, _, _, ok := inprocess.Caller(ctx); ok {
		client = rpc.Connection{}
	}
	client.Streaming()
	send := func(m *v1.TestAnswersResponse) error { return client.Send(func() error { return stream.Send(m) }) }
	set, err := s.testSet(ctx, req.GetKnowledgeBase(), req.GetQuestions())
	if err != nil {
		return err
	}
	var trials []trial
	var results []kb.TestResult
	for _, q := range set.GetQuestions() {
		t, text, err := s.tryAnswer(ctx, req, q)
		if err != nil {
			return err
		}
		trials, results = append(trials, t), append(results, kb.TestResult{Rank: t.rank, Answer: t.answer})
		result := &v1.TestResult{QuestionId: q.GetId(), Rank: int32(t.rank), Answer: answerScoreProto(t.answer)}
		if err := send(
			&v1.TestAnswersResponse{
				Item:  &v1.TestAnswersResponse_Result{Result: result},
				Query: q.GetQuery(),
				Text:  text,
			},
		); err != nil {
			return err
		}
	}
	run, score := testRunOf(set, trials), quality.Score(results)
	run.Label, run.QuestionCount, run.Answers = req.GetLabel(), int32(score.Questions), answerScoreProto(score.Answers)
	run.HitRate, run.FirstHitRate, run.MeanRank, run.MeanReciprocalRank = score.HitRate, score.FirstHitRate, score.MeanRank, score.MeanReciprocalRank
	if len(req.GetQuestions()) == 0 {
		recorded, err := s.recordRun(
			ctx,
			&v1.CreateTestRunRequest{
				KnowledgeBase: req.GetKnowledgeBase(),
				Retrieval:     req.GetRetrieval(),
				Label:         req.GetLabel(),
			},
			run,
		)
		if err != nil && !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
			return err
		}
		if recorded.GetAnswers() != nil { // during an upgrade they cannot be stored, but the caller has paid for them
			run = recorded
		}
	}
	return send(&v1.TestAnswersResponse{Item: &v1.TestAnswersResponse_Run{Run: run}})
}

func (s qualities) tryAnswer(
	ctx context.Context,
	req *v1.TestAnswersRequest,
	q *v1.TestQuestion,
) (t trial, text string, err error) {
	if err := s.Auth.AdmitStep(ctx); err != nil {
		return t, "", err
	}
	var cited []string
	ask := &v1.AskRequest{
		KnowledgeBase: req.GetKnowledgeBase(),
		Question:      q.GetQuery(),
		Retrieval:     req.GetRetrieval(),
		Trial:         true,
		RepeatFound:   true,
	}
	err = s.answers.Ask(ctx, ask, func(m *v1.AskResponse) error {
		text += m.GetStatement().GetText()
		for _, c := range m.GetStatement().GetCitations() {
			cited = append(cited, path.Base(c.GetDocument()))
		}
		if m.GetFound() != nil {
			t = trialOf(q, m.GetFound())
		}
		if end := m.GetEnd(); end != nil {
			t.answer = quality.ScoreAnswer(expectationOf(q), text, cited, end.GetInputTokens()+end.GetOutputTokens())
		}
		return nil
	})
	return t, text, err
}

func answerScoreProto(a *kb.AnswerScore) *v1.AnswerScore {
	if a == nil {
		return nil
	}
	return &v1.AnswerScore{
		PhrasesExpected:   a.PhrasesExpected,
		PhrasesPresent:    a.PhrasesPresent,
		DocumentsExpected: a.DocumentsExpected,
		DocumentsCited:    a.DocumentsCited,
		Tokens:            a.Tokens,
	}
}
