package node_test

import (
	"database/sql"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// mustReply returns the response of a call that must succeed: mustReply(call())(t).
func mustReply[T any](answer T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
}

// qualityEnv is a knowledge base "office" with two documents and keyword search.
type qualityEnv struct {
	*nodetest.Server
	t              *testing.T
	hours, parking string
}

func startQualityEnv(t *testing.T) qualityEnv {
	s := nodetest.Start(t)
	mustReply(s.KBs.CreateKnowledgeBase(t.Context(), &granaryv1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: "office",
		Config: &granaryv1.Config{
			Retrieval: &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
		},
	}))(t)
	add := func(name, text string) string {
		return s.Settle(t, s.AddText(t, "office", name, text).GetName()).GetName()
	}
	return qualityEnv{s, t, add("hours.md",
		"The office is open from nine."), add("parking.md", "Bicycles stand in the yard behind the office.")}
}

func (j qualityEnv) say(f *granaryv1.Feedback) {
	mustReply(
		j.Search.GiveFeedback(j.t.Context(), &granaryv1.GiveFeedbackRequest{KnowledgeBase: "office", Feedback: f}),
	)(
		j.t,
	)
}

func (j qualityEnv) set(questions ...*granaryv1.TestQuestion) (*granaryv1.SetTestQuestionsResponse, error) {
	return j.Quality.SetTestQuestions(j.t.Context(), &granaryv1.SetTestQuestionsRequest{
		KnowledgeBase: "office",
		Questions:     questions,
	})
}

func (j qualityEnv) questions(kb string) *granaryv1.ListTestQuestionsResponse {
	return mustReply(
		j.Quality.ListTestQuestions(j.t.Context(), &granaryv1.ListTestQuestionsRequest{KnowledgeBase: kb}),
	)(
		j.t,
	)
}

func (j qualityEnv) run(topN int32, key string) *granaryv1.TestRun {
	return mustReply(j.Quality.CreateTestRun(j.t.Context(), &granaryv1.CreateTestRunRequest{
		KnowledgeBase: "office",
		RequestId:     key,
		Retrieval:     &granaryv1.RetrievalConfig{TopN: &topN},
	}))(j.t).GetRun()
}

func (j qualityEnv) analytics() *granaryv1.GetAnalyticsResponse {
	return mustReply(
		j.Quality.GetAnalytics(j.t.Context(), &granaryv1.GetAnalyticsRequest{KnowledgeBase: "office"}),
	)(
		j.t,
	)
}

// used checks "unanswered of searches", followed by "query searches+reports" of each question.
func (j qualityEnv) used(want string) {
	j.t.Helper()
	var searches, unanswered int64
	for _, day := range j.analytics().GetDays() {
		searches, unanswered = searches+day.GetSearches(), unanswered+day.GetUnanswered()
	}
	got := fmt.Sprint(unanswered, " of ", searches)
	for _, q := range mustReply(j.Quality.ListUnansweredQuestions(j.t.Context(), &granaryv1.ListUnansweredQuestionsRequest{KnowledgeBase: "office"}))(j.t).GetQuestions() {
		got += fmt.Sprintf(", %s %d+%d", q.GetQuery(), q.GetSearches(), q.GetReports())
	}
	if got != want {
		j.t.Errorf("%q, want %q", got, want)
	}
}

// storedLogs counts the stored search log rows that do not contain word in plaintext, and all of them.
func (j qualityEnv) storedLogs(word string) (sealed, all int) {
	j.Stop()
	defer j.Restart()
	db := mustReply(sql.Open("sqlite", filepath.Join(j.Data, "granary.db")))(j.t)
	defer db.Close()
	err := db.QueryRow(
		`SELECT count(*) FILTER (WHERE instr(value, CAST(? AS BLOB)) = 0), count(*) FROM shelf WHERE key LIKE 'searches/%'`,
		word,
	).Scan(
		&sealed,
		&all,
	)
	if err != nil {
		j.t.Fatal(err)
	}
	return sealed, all
}

func TestSearchAnalyticsAreCountedStoredAndErased_C8(t *testing.T) {
	j := startQualityEnv(t)
	for _, query := range []string{"office open", "office open", "Zebras?", "zebras"} {
		mustReply(j.Search.Search(t.Context(), &granaryv1.SearchRequest{KnowledgeBase: "office", Query: query}))(t)
	}
	j.say(&granaryv1.Feedback{Query: "holidays", Kind: granaryv1.FeedbackKind_FEEDBACK_KIND_MISSING})
	j.say(&granaryv1.Feedback{Query: "one wrong hit", Document: j.hours, Rating: 2})
	a := j.analytics()
	ready := &granaryv1.StateCount{
		State:       granaryv1.DocumentState_DOCUMENT_STATE_READY,
		Documents:   2,
		Chunks:      2,
		SourceBytes: 74,
	}
	if !proto.Equal(a.GetStates()[0], ready) || a.GetIndex().GetEmbeddedChunks() != 2 ||
		a.GetIndex().GetMemoryBytes() == 0 ||
		!slices.Equal(a.GetRatings(), []int32{1, 1, 0, 0, 0}) {
		t.Errorf("%v, %v, %v", a.GetStates(), a.GetIndex(), a.GetRatings())
	}
	j.used("2 of 4, Zebras? 2+0, holidays 0+1")
	if sealed, _ := j.storedLogs("Zebras"); sealed != 1 {
		t.Error("no sealed log is stored")
	}
	j.used("2 of 4, Zebras? 2+0, holidays 0+1")
	mustReply(
		j.Quality.DeleteUnansweredQuestions(
			t.Context(),
			&granaryv1.DeleteUnansweredQuestionsRequest{KnowledgeBase: "office", Queries: []string{"ZEBRAS"}},
		),
	)(
		t,
	)
	j.used("2 of 4, holidays 0+1")

	mustReply(j.set(&granaryv1.TestQuestion{Query: "open", Phrase: "nine"}))(t)
	j.say(&granaryv1.Feedback{Query: "not saved yet", Rating: 1})
	mustReply(j.KBs.DeleteKnowledgeBase(t.Context(), &granaryv1.DeleteKnowledgeBaseRequest{Name: "office"}))(t)
	nodetest.Await(t, "the name is free", func() bool {
		_, err := j.KBs.CreateKnowledgeBase(
			t.Context(),
			&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "office"},
		)
		return err == nil
	})
	j.used("0 of 0")
	if _, all := j.storedLogs(""); all > 0 || len(j.questions("office").GetQuestions()) > 0 {
		t.Errorf("after the erasure: %d logs, %v", all, j.questions("office"))
	}
}

func TestFeedbackBecomesRunsByRevisionAndSetting_C6(t *testing.T) {
	j := startQualityEnv(t)
	j.say(&granaryv1.Feedback{Query: "bicycles", Document: j.parking, Rating: 5})
	j.say(&granaryv1.Feedback{Query: "office open", Document: j.parking, Rating: 4}) // the second hit
	mustReply(
		j.set(
			mustReply(
				j.Quality.SuggestTestQuestions(
					t.Context(),
					&granaryv1.SuggestTestQuestionsRequest{KnowledgeBase: "office"},
				),
			)(
				t,
			).GetQuestions()...),
	)(
		t,
	)
	wide := j.run(10, "first")
	j.Restart()
	narrow := j.run(1, "")
	if wide.GetHitRate() != 1 || wide.GetMeanRank() != 1.5 || narrow.GetHitRate() != 0.5 ||
		narrow.GetRetrieval().GetTopN() != 1 ||
		narrow.GetRevision() != wide.GetRevision() {
		t.Errorf("by setting:\n%v\n%v", wide, narrow)
	}
	mustReply(j.Documents.DeleteDocument(t.Context(), &granaryv1.DeleteDocumentRequest{Name: j.parking}))(t)
	if after := j.run(10, ""); after.GetHitRate() != 0 || after.GetRevision() <= wide.GetRevision() ||
		after.GetNumber() != 3 {
		t.Errorf("without the document: %v", after)
	}
	read := mustReply(
		j.Quality.GetTestRun(t.Context(), &granaryv1.GetTestRunRequest{KnowledgeBase: "office", Number: 1}),
	)(
		t,
	).GetRun()
	if again := j.run(10, "first"); !proto.Equal(again, wide) || !proto.Equal(read, wide) {
		t.Errorf("%v\nrepeated: %v\nread: %v", wide, again, read)
	}
	j.used("0 of 0")

	mustReply(
		importKB(t, j.Clients, "copy", "", exportKB(t, j.Clients, "office", granaryv1.Compression_COMPRESSION_NONE)),
	)(
		t,
	)
	if copied := j.questions("copy"); copied.GetQuestionsHash() != wide.GetQuestionsHash() ||
		!copied.GetQuestions()[0].GetDocuments()[0].GetDeleted() {
		t.Errorf("imported: %v", copied)
	}
}

func TestBadTestQuestionsChangeNothing_C6(t *testing.T) {
	j := startQualityEnv(t)
	if _, err := j.Quality.CreateTestRun(
		t.Context(),
		&granaryv1.CreateTestRunRequest{KnowledgeBase: "office"},
	); reason(
		t,
		err,
	) != "TEST_SET_EMPTY" {
		t.Error(err)
	}
	mustReply(
		j.set(
			&granaryv1.TestQuestion{Query: "open", Documents: []*granaryv1.ExpectedDocument{{Id: path.Base(j.hours)}}},
		),
	)(
		t,
	)
	var many []*granaryv1.TestQuestion
	for i := range 200 {
		many = append(many, &granaryv1.TestQuestion{Query: fmt.Sprint("office ", i), Phrase: "nine"})
	}
	for want, questions := range map[string][]*granaryv1.TestQuestion{
		"REQUEST_INVALID":         {many[0], {Query: "expects nothing", Phrase: " "}},
		"TEST_QUESTION_EXISTS":    {many[0], {Query: "Open?", Phrase: "p"}},
		"TEST_QUESTION_NOT_FOUND": {{Id: "q9", Query: "q", Phrase: "p"}},
		"DOCUMENT_NOT_FOUND":      {{Query: "q", Documents: []*granaryv1.ExpectedDocument{{Id: "nowhere"}}}},
		"TEST_SET_FULL":           many,
	} {
		if _, err := j.set(questions...); reason(t, err) != want || len(j.questions("office").GetQuestions()) != 1 {
			t.Errorf("%v, want %s", err, want)
		}
	}
	for range 100 {
		j.run(10, "")
	}
	mustReply(j.set(many[1:]...))(t)
	if full := j.run(10, ""); len(full.GetResults()) != 200 || full.GetHitRate() != 1 {
		t.Errorf("a full set: %v", full)
	}
	if _, err := j.Quality.GetTestRun(
		t.Context(),
		&granaryv1.GetTestRunRequest{KnowledgeBase: "office", Number: 1},
	); reason(
		t,
		err,
	) != "TEST_RUN_NOT_FOUND" {
		t.Errorf("the oldest of 101 runs: %v", err)
	}
}

// everyQualityMethod calls each method of QualityService once, and leaves question q1 and run 1 behind.
func everyQualityMethod(t *testing.T, c *nodetest.Clients, kb string) {
	ctx, q := t.Context(), c.Quality
	mustReply(q.GetAnalytics(ctx, &granaryv1.GetAnalyticsRequest{KnowledgeBase: kb}))(t)
	mustReply(q.ListUnansweredQuestions(ctx, &granaryv1.ListUnansweredQuestionsRequest{KnowledgeBase: kb}))(t)
	mustReply(
		q.DeleteUnansweredQuestions(
			ctx,
			&granaryv1.DeleteUnansweredQuestionsRequest{KnowledgeBase: kb, Queries: []string{"lunch"}},
		),
	)(
		t,
	)
	mustReply(q.SuggestTestQuestions(ctx, &granaryv1.SuggestTestQuestionsRequest{KnowledgeBase: kb}))(t)
	mustReply(q.SetTestQuestions(ctx, &granaryv1.SetTestQuestionsRequest{
		KnowledgeBase: kb,
		Questions: []*granaryv1.TestQuestion{
			{Query: "signing key", Phrase: "key"},
			{Query: "lunch", Phrase: "soup"},
		},
	}))(t)
	mustReply(
		q.DeleteTestQuestions(ctx, &granaryv1.DeleteTestQuestionsRequest{KnowledgeBase: kb, Ids: []string{"q2"}}),
	)(
		t,
	)
	mustReply(q.ListTestQuestions(ctx, &granaryv1.ListTestQuestionsRequest{KnowledgeBase: kb}))(t)
	mustReply(q.CreateTestRun(ctx, &granaryv1.CreateTestRunRequest{KnowledgeBase: kb}))(t)
	mustReply(q.ListTestRuns(ctx, &granaryv1.ListTestRunsRequest{KnowledgeBase: kb}))(t)
	run := mustReply(q.GetTestRun(ctx, &granaryv1.GetTestRunRequest{KnowledgeBase: kb, Number: 1}))(t).GetRun()
	if len(run.GetResults()) != 1 {
		t.Errorf("the run: %v", run)
	}
}
