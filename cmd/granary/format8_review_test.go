//go:build unix

package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/quality/searchlog"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The inbox and the attachment of the eighth release's fixtures.
const (
	loggedQuestion    = "At what time does the office open?"
	dismissedQuestion = "xylophone"
	answerLogDays     = 365

	attachmentConversation = "0b9c8d7e-6f5a-4b3c-9d2e-1f0a9b8c7d6e"
	attachedText           = "The visitor arrives at seven."
)

func (s *server) admin() *nodetest.Clients { return nodetest.Dial(s.t, s.url, s.token("acme")) }

// askSite asks the knowledge base "site", and returns the token of the answer.
func (s *server) askSite(request *v1.AskRequest) (token string) {
	request.KnowledgeBase, request.WithAnswerToken = "site", true
	stream, err := s.admin().Answers.Ask(s.t.Context(), request)
	check(s.t, err)

	for {
		message, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			check(s.t, stream.Close())
			return token
		}
		check(s.t, err)
		token = message.GetAnswerToken()
	}
}

// reviewItem returns the item of a question in one list of the inbox of "site", or nil.
func (s *server) reviewItem(state v1.ReviewState, question string) *v1.ReviewItem {
	request := &v1.ListReviewItemsRequest{KnowledgeBase: "site", State: state}
	list, err := s.admin().Quality.ListReviewItems(s.t.Context(), request)
	check(s.t, err)

	for _, item := range list.GetItems() {
		if item.GetQuestion() == question {
			return item
		}
	}
	return nil
}

// addReviews turns on the answer log, resolves a complaint about a shared answer, and dismisses an unanswered query.
func (m *fixtureBuilder) addReviews() {
	m.mustPost("QualityService/UpdateReviewSettings", fmt.Sprintf(
		`{"settings": {"answerLog": "ANSWER_LOG_NAMED", "retentionDays": %d, "restrictedEditors": true}}`,
		answerLogDays,
	))

	token := m.askSite(&v1.AskRequest{Question: loggedQuestion})
	m.mustPost("SearchService/GiveFeedback", fmt.Sprintf(`{"knowledgeBase": "site", "answerToken": %q,
		"shareAnswerToken": true, "feedback": {"query": %q, "kind": "FEEDBACK_KIND_WRONG"}}`, token, loggedQuestion))
	m.run("acme", "search", "site", dismissedQuestion, "--mode", "keyword")

	for question, state := range map[string]v1.ReviewState{
		loggedQuestion:    v1.ReviewState_REVIEW_STATE_RESOLVED,
		dismissedQuestion: v1.ReviewState_REVIEW_STATE_DISMISSED,
	} {
		id := m.reviewItem(v1.ReviewState_REVIEW_STATE_OPEN, question).GetId()
		m.mustPost("QualityService/UpdateReviewItem",
			fmt.Sprintf(`{"knowledgeBase": "site", "id": %q, "state": "%s"}`, id, state))
	}
}

// checkReviews expects what addReviews stored at a time. Answers and queries are checked until they expire.
func (s *server) checkReviews(written time.Time) {
	resolved := s.reviewItem(v1.ReviewState_REVIEW_STATE_RESOLVED, loggedQuestion)
	if resolved.GetFeedbackCount() != 1 {
		s.t.Errorf("the resolved complaint is %v", resolved)
	}

	// The fixtures of one release are written within a day.
	isKept := func(days int) bool { return time.Since(written) < time.Duration(days-1)*24*time.Hour }
	if isKept(searchlog.Days) && s.reviewItem(v1.ReviewState_REVIEW_STATE_DISMISSED, dismissedQuestion) == nil {
		s.t.Error("the dismissed query is not listed as such")
	}
	if !isKept(answerLogDays) {
		return
	}

	logged := s.reviewItem(v1.ReviewState_REVIEW_STATE_LOGGED, loggedQuestion)
	if logged.GetUser() != "admin@example.com" {
		s.t.Errorf("the logged answer is %v", logged)
	}
	for _, item := range []*v1.ReviewItem{resolved, logged} {
		request := &v1.GetReviewItemRequest{KnowledgeBase: "site", Id: item.GetId()}
		read, err := s.admin().Quality.GetReviewItem(s.t.Context(), request)
		if err != nil || !strings.Contains(read.GetAnswer().String(), savedAnswer) {
			s.t.Errorf("the item %v has the answer %v: %v", item, read.GetAnswer(), err)
		}
	}
}

// addAttachment saves a conversation about a file.
func (m *fixtureBuilder) addAttachment() {
	m.askSite(&v1.AskRequest{
		Question:       "Is the office open for this visitor?",
		ConversationId: attachmentConversation,
		Attachments:    []*v1.Attachment{{Name: "visit.txt", Text: attachedText}},
	})
}

// checkAttachment expects the text of the file in its user's export, until the conversation is deleted.
func (s *server) checkAttachment() {
	isExported := func() bool {
		export := s.mustPost("ErasureService/ExportEndUser", `{"user": "admin@example.com"}`)
		return strings.Contains(export, attachedText)
	}
	if !isExported() {
		s.t.Error("the export lacks the attachment")
	}

	s.mustPost("ConversationService/DeleteConversation", fmt.Sprintf(`{"conversationId": %q}`, attachmentConversation))
	if isExported() {
		s.t.Error("the attachment has outlasted its conversation")
	}
}
