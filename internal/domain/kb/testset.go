package kb

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

// Limits of a knowledge base's test set.
const (
	MaxTestQuestions     = 200
	MaxTestQueryBytes    = 1024
	MaxExpectedDocuments = 10
	MaxTestRuns          = 100 // the newest
)

// TestQuestion is a query with a known answer: a hit in one of the documents that contains the
// phrase. It names no chunk, so it survives new versions and rechunking.
type TestQuestion struct {
	ID        string   `json:"id"`
	Query     string   `json:"query"`
	Documents []string `json:"documents,omitempty"` // ids; none: any
	Phrase    string   `json:"phrase,omitempty"`
}

// TestScore sums up the ranks of a run, see granary.v1.TestRun.
type TestScore struct {
	Questions          int          `json:"questions"`
	HitRate            float64      `json:"hit_rate"`
	FirstHitRate       float64      `json:"first_hit_rate"`
	MeanRank           float64      `json:"mean_rank"`
	MeanReciprocalRank float64      `json:"mean_reciprocal_rank"`
	Answers            *AnswerScore `json:"answers,omitempty"` // nil unless answers were tested
}

// AnswerScore is the score of one answer, or the sum over a run. See granary.v1.AnswerScore.
type AnswerScore struct {
	PhrasesExpected   int32 `json:"phrases_expected,omitempty"`
	PhrasesPresent    int32 `json:"phrases_present,omitempty"`
	DocumentsExpected int32 `json:"documents_expected,omitempty"`
	DocumentsCited    int32 `json:"documents_cited,omitempty"`
	Tokens            int64 `json:"tokens"`
}

// TestRun is an evaluation of the test questions at one revision with one configuration.
type TestRun struct {
	Number        int                      `json:"number"`
	Label         string                   `json:"label,omitempty"`
	Revision      int64                    `json:"revision"` // see [Evaluation.ContentRevision]
	Retrieval     settings.RetrievalConfig `json:"retrieval"`
	Model         string                   `json:"model,omitempty"`
	QuestionsHash string                   `json:"questions_hash"`
	Score         TestScore                `json:"score"`
	Fallbacks     int                      `json:"fallbacks,omitempty"`
	Unsettled     bool                     `json:"unsettled,omitempty"`
}

// TestResult is the rank of a question's answer, from 1; 0 when it was not found.
type TestResult struct {
	Question string       `json:"question"`
	Rank     int          `json:"rank,omitempty"`
	Answer   *AnswerScore `json:"answer,omitempty"`
}

// TestRunMark is a run with the journal position of its results.
type TestRunMark struct {
	TestRun
	Seq int64     `json:"seq"`
	At  time.Time `json:"at"`
}

// TestQuestionsChanged adds, replaces and removes test questions.
type TestQuestionsChanged struct {
	Set     []TestQuestion `json:"set,omitempty"`
	Removed []string       `json:"removed,omitempty"`
}

// Type implements Event.
func (*TestQuestionsChanged) Type() string { return "test.questions_changed" }

// TestRunRecorded keeps a run.
type TestRunRecorded struct {
	TestRun
	Results []TestResult `json:"results"`
}

// Type implements Event.
func (*TestRunRecorded) Type() string { return "test.run_recorded" }

// testSet is the state of tests. It is replaced, never changed: a snapshot may be reading it.
type testSet struct {
	Questions []TestQuestion `json:"questions,omitempty"`
	Added     int            `json:"added,omitempty"` // questions ever added, so that ids are not reused
	Runs      []TestRunMark  `json:"runs,omitempty"`
}

func (ev *Evaluation) testSet() testSet {
	if ev.tests == nil {
		return testSet{}
	}
	return *ev.tests
}

// TestQuestions lists the test questions, oldest first. The caller must not modify the result.
func (ev *Evaluation) TestQuestions() []TestQuestion { return ev.testSet().Questions }

// TestRuns lists the last runs, the oldest first. The result is read-only.
func (ev *Evaluation) TestRuns() []TestRunMark { return ev.testSet().Runs }

// ContentRevision returns the revision of the last event that is not a feedback or test event.
func (ev *Evaluation) ContentRevision() int64 { return ev.owner.revision - ev.remarks }

// countRemarks counts consecutive feedback and test events.
func (ev *Evaluation) countRemarks(e Event) {
	switch e.(type) {
	case *FeedbackGiven, *FeedbackErased, *FeedbackReviewed, *TestQuestionsChanged, *TestRunRecorded:
		ev.remarks++
	default:
		ev.remarks = 0
	}
}

// FoldText returns a text in lower case, with single spaces.
func FoldText(text string) string { return strings.Join(strings.Fields(strings.ToLower(text)), " ") }

// QuestionKey normalizes a query's case, white space and trailing punctuation.
func QuestionKey(query string) string { return strings.TrimRight(FoldText(query), " ?!.？！。") }

// SetTestQuestions decides to add the questions without an id, and to replace the others.
// Archived ones may expect documents that are gone.
func (ev *Evaluation) SetTestQuestions(questions []TestQuestion, archived bool) (*TestQuestionsChanged, error) {
	if err := ev.owner.Exists(); err != nil {
		return nil, err
	}
	set, e := ev.testSet(), &TestQuestionsChanged{}
	added := set.Added
	for i, q := range questions {
		var known []string // documents that need not exist
		switch at := set.find(q.ID); {
		case q.ID == "":
			added++
			q.ID = "q" + strconv.Itoa(added)
		case at < 0:
			return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonTestQuestionNotFound,
				"Test question %q does not exist.", q.ID)
		default:
			known = set.Questions[at].Documents
		}
		if archived {
			known = q.Documents
		}
		q.Query, q.Phrase = strings.TrimSpace(q.Query), strings.TrimSpace(q.Phrase)
		q.Documents = slices.Compact(slices.Sorted(slices.Values(q.Documents)))
		if err := ev.checkTestQuestion(fmt.Sprintf("questions[%d]", i), q, known); err != nil {
			return nil, err
		}
		e.Set = append(e.Set, q)
	}
	return e, set.changed(e).check()
}

func (ev *Evaluation) checkTestQuestion(field string, q TestQuestion, known []string) error {
	switch {
	case QuestionKey(q.Query) == "":
		return feedbackError(field+".query", "A test question must not be empty.")
	case len(q.Documents) == 0 && q.Phrase == "":
		return feedbackError(field+".documents", "A test question requires an expected document or an expected phrase.")
	}
	for _, id := range q.Documents {
		if _, err := ev.access.find(id); err != nil && !slices.Contains(known, id) {
			return err
		}
	}
	return nil
}

func (s testSet) check() error {
	if len(s.Questions) > MaxTestQuestions {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonTestSetFull,
			"A knowledge base can have at most %d test questions. This request would bring the total to %d.",
			MaxTestQuestions, len(s.Questions))
	}
	seen := make(map[string]bool, len(s.Questions))
	for _, q := range s.Questions {
		key := QuestionKey(q.Query)
		if seen[key] {
			return apierror.Errorf(apierror.CodeAlreadyExists, apierror.ReasonTestQuestionExists,
				"An identical test question already exists.")
		}
		seen[key] = true
	}
	return nil
}

// DeleteTestQuestions decides to delete questions. Unknown ids are ignored.
func (ev *Evaluation) DeleteTestQuestions(ids []string) ([]Event, error) {
	if err := ev.owner.Exists(); err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return ev.testSet().find(id) < 0 })
	if len(found) == 0 {
		return nil, nil
	}
	return []Event{&TestQuestionsChanged{Removed: found}}, nil
}

// RecordTestRun decides to keep a run under the next number.
func (ev *Evaluation) RecordTestRun(run TestRun, results []TestResult) ([]Event, error) {
	if err := ev.owner.Exists(); err != nil {
		return nil, err
	}
	if run.Revision < ev.owner.firstSeq {
		return nil, ev.owner.NoKnowledgeBase() // the run began in a previous incarnation
	}
	run.Number = 1
	if runs := ev.TestRuns(); len(runs) > 0 {
		run.Number = runs[len(runs)-1].Number + 1
	}
	run.Unsettled = run.Unsettled || run.Revision != ev.ContentRevision()
	return []Event{&TestRunRecorded{TestRun: run, Results: results}}, nil
}

func (s testSet) find(id string) int {
	return slices.IndexFunc(s.Questions, func(q TestQuestion) bool { return q.ID == id })
}

func (s testSet) changed(e *TestQuestionsChanged) *testSet {
	s.Questions = slices.DeleteFunc(slices.Clone(s.Questions), func(q TestQuestion) bool {
		return slices.Contains(e.Removed, q.ID)
	})
	for _, q := range e.Set {
		if at := s.find(q.ID); at >= 0 {
			s.Questions[at] = q
		} else {
			s.Questions, s.Added = append(s.Questions, q), s.Added+1
		}
	}
	return &s
}

func (s testSet) withRun(run TestRunMark) *testSet {
	s.Runs = append(slices.Clone(s.Runs[max(0, len(s.Runs)+1-MaxTestRuns):]), run)
	return &s
}
