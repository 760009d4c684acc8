package search

import (
	"context"
	"path"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// concurrentTrials hides the latency of an embedding service, and leaves capacity for users' searches.
const concurrentTrials = 4

// CreateTestRun implements the service.
func (s qualities) CreateTestRun(ctx context.Context, req *v1.CreateTestRunRequest) (*v1.CreateTestRunResponse, error) {
	set, err := s.testSet(ctx, req.GetKnowledgeBase(), nil)
	if err != nil {
		return nil, err
	}
	trials, err := s.tryAll(ctx, req, set.GetQuestions())
	if err != nil {
		return nil, err
	}
	run, err := s.recordRun(ctx, req, testRunOf(set, trials))
	return &v1.CreateTestRunResponse{
		Run:             run,
		InterimCount:    trials[0].interim,
		InterimTimeLeft: trials[0].interimTimeLeft,
	}, err
}

// testSet returns a knowledge base's test questions, or the given ones in their place.
func (s qualities) testSet(
	ctx context.Context,
	base string,
	given []*v1.TestQuestion,
) (*v1.ListTestQuestionsResponse, error) {
	set, err := s.ListTestQuestions(ctx, &v1.ListTestQuestionsRequest{KnowledgeBase: base})
	switch {
	case err != nil:
		return nil, err
	case len(given) > 0:
		return &v1.ListTestQuestionsResponse{Questions: given, Revision: set.GetRevision()}, nil
	case len(set.GetQuestions()) == 0:
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonTestSetEmpty,
			"The knowledge base has no test questions; add some first.")
	}
	return set, nil
}

func (s qualities) recordRun(ctx context.Context, req *v1.CreateTestRunRequest, run *v1.TestRun) (*v1.TestRun, error) {
	return service.Forward(
		ctx,
		s.Backend,
		req,
		req.GetRequestId(),
		(*nodev1.KnowledgeBaseReply).GetTestRun,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_RecordTestRun{
				RecordTestRun: &nodev1.RecordTestRun{Request: req, Run: run},
			},
		},
	)
}

// trial is the search result for one test question.
type trial struct {
	rank      int
	applied   *v1.EffectiveConfig
	fallback  bool
	unsettled bool
	answer    *kb.AnswerScore // nil unless the question was answered

	interim         int32
	interimTimeLeft *durationpb.Duration
}

// tryAll searches for all questions, and stops at the first error.
func (s qualities) tryAll(
	ctx context.Context,
	req *v1.CreateTestRunRequest,
	questions []*v1.TestQuestion,
) ([]trial, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	trials := make([]trial, len(questions))
	var searching sync.WaitGroup
	for first := range concurrentTrials {
		searching.Go(func() {
			own := *caller.FromContext(ctx) // a call modifies it
			ctx := caller.WithCall(ctx, &own)
			for i := first; i < len(questions) && ctx.Err() == nil; i += concurrentTrials {
				var err error
				if trials[i], err = s.try(ctx, req, questions[i]); err != nil {
					cancel(err)
				}
			}
		})
	}
	searching.Wait()
	return trials, context.Cause(ctx)
}

func (s qualities) try(ctx context.Context, req *v1.CreateTestRunRequest, q *v1.TestQuestion) (trial, error) {
	found, err := service.Forward(
		ctx,
		s.Backend,
		req,
		"",
		(*nodev1.KnowledgeBaseReply).GetSearch,
		&nodev1.KnowledgeBaseCall{Trial: true,
			Operation: &nodev1.KnowledgeBaseCall_Search{Search: &v1.SearchRequest{
				Query:     q.GetQuery(),
				Retrieval: req.GetRetrieval(),
			}}},
	)
	if err != nil {
		return trial{}, err
	}
	return trialOf(q, found), nil
}

func expectationOf(q *v1.TestQuestion) kb.TestQuestion {
	expected := kb.TestQuestion{Phrase: q.GetPhrase()}
	for _, d := range q.GetDocuments() {
		expected.Documents = append(expected.Documents, d.GetId())
	}
	return expected
}

func trialOf(q *v1.TestQuestion, found *v1.SearchResponse) trial {
	var hits []quality.Hit
	for _, h := range found.GetHits() {
		if !h.GetSupplementary() { // it has no rank
			hits = append(hits, quality.Hit{Document: path.Base(h.GetDocument()), Text: h.GetText()})
		}
	}
	return trial{
		rank:            quality.Rank(expectationOf(q), hits),
		applied:         found.GetApplied(),
		fallback:        found.GetFallbackUsed() != "",
		unsettled:       found.GetOnTheWay() != nil || found.GetInterimCount() > 0,
		interim:         found.GetInterimCount(),
		interimTimeLeft: found.GetInterimTimeLeft(),
	}
}

func testRunOf(set *v1.ListTestQuestionsResponse, trials []trial) *v1.TestRun {
	applied := trials[0].applied
	run := &v1.TestRun{
		Revision:      set.GetRevision(),
		QuestionsHash: set.GetQuestionsHash(),
		Model:         applied.GetConfig().GetEmbedding().GetModel(),
		Retrieval:     proto.CloneOf(applied.GetConfig().GetRetrieval()),
	} // cached responses are shared between callers
	if applied.GetSources()["retrieval.keyword_weight"] == v1.ConfigLayer_CONFIG_LAYER_BUILT_IN {
		run.Retrieval.KeywordWeight = nil // each question had its own
	}
	for i, t := range trials {
		run.Results = append(run.Results, &v1.TestResult{
			QuestionId: set.GetQuestions()[i].GetId(),
			Rank:       int32(t.rank),
			Answer:     answerScoreProto(t.answer),
		})
		run.Unsettled = run.GetUnsettled() || t.unsettled
		if t.fallback {
			run.FallbackCount++
		}
	}
	return run
}
