package slackbot

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/slack-go/slack"

	"granary.dev/granary/client"
	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// The ids of the buttons. Messages in Slack keep them for good.
const (
	actionRight = "right"
	actionWrong = "wrong"
	actionShare = "share"

	clickTimeout  = 2 * time.Minute
	tokenLifetime = 23 * time.Hour // the server accepts one for 24 hours from the question
)

// givenAnswer has what feedback needs, and a button has no room for.
type givenAnswer struct {
	user     string // only they can use the token
	question string // rewritten to stand alone
	token    string
	at       time.Time
}

// click is the payload of a block_actions event.
type click struct {
	User, Channel struct{ ID string }
	Message       struct {
		Thread string `json:"thread_ts"`
	}
	Actions []struct {
		ID        string `json:"action_id"`
		Timestamp string `json:"action_ts"`
		Value     string
	}
}

func feedbackButtons(blockID, knowledgeBase, question string) slack.Block {
	button := func(id, label string) slack.BlockElement {
		text := &slack.TextBlockObject{Type: slack.PlainTextType, Text: label}
		return slack.NewButtonBlockElement(id, knowledgeBase+" "+question, text)
	}
	return slack.NewActionBlock(blockID,
		button(actionRight, "Helpful"),
		button(actionWrong, "Not helpful"),
		button(actionShare, "Report answer to editors"),
	)
}

// handleClick records feedback, and tells only the person who clicked.
func (b *Bot) handleClick(ctx context.Context, c click) {
	ctx, cancel := context.WithTimeout(ctx, clickTimeout)
	defer cancel()

	text := "Thank you. Editors can see your rating and the question, but this did not share the answer."
	switch isShared, err := b.giveFeedback(ctx, c); {
	case err != nil:
		b.cfg.Log.Warn("failed to record feedback", "channel", c.Channel.ID, "error", err)
		text = "Your feedback was not recorded. " + explain(err)
	case isShared:
		text = "Thank you. Editors who may read its sources can now see this question and its answer."
	}

	err := b.retry(ctx, func() error {
		_, err := b.slack.PostEphemeralContext(ctx, c.Channel.ID, c.User.ID,
			slack.MsgOptionTS(c.Message.Thread), slack.MsgOptionText(escape(text), false))
		return err
	})
	if err != nil {
		b.cfg.Log.Warn("failed to confirm feedback", "channel", c.Channel.ID, "error", err)
	}
}

func (b *Bot) giveFeedback(ctx context.Context, c click) (isShared bool, err error) {
	a, err := b.admit(ctx, c.Channel.ID, c.User.ID)
	if err != nil {
		return false, err
	}
	action := c.Actions[0]
	knowledgeBase, question, _ := strings.Cut(action.Value, " ")
	given, err := b.recall(ctx, c, question)
	if err != nil {
		return false, err
	}

	kind := v1.FeedbackKind_FEEDBACK_KIND_WRONG
	if action.ID == actionRight {
		kind = v1.FeedbackKind_FEEDBACK_KIND_RIGHT
	}
	request := &v1.GiveFeedbackRequest{
		KnowledgeBase: knowledgeBase,
		Feedback:      &v1.Feedback{Kind: kind, Query: clip.Bytes(given.question, maxQuestionBytes)},
		RequestId:     fmt.Sprintf("slack/%s/%s/%s/%d", c.Channel.ID, question, c.User.ID, kind), // one vote each
	}
	if given.token != "" {
		request.AnswerToken = given.token
		request.ShareAnswerToken = action.ID == actionShare
	}

	give := granaryv1connect.NewSearchServiceClient(a.granary.Conn()).GiveFeedback
	_, err = client.Call(ctx, give, request)
	return request.GetShareAnswerToken(), err
}

// recall finds an answer by the timestamp of its question. Of an old one, or another person's, it returns only the
// question in the thread.
func (b *Bot) recall(ctx context.Context, c click, question string) (givenAnswer, error) {
	// A rewritten question can quote the sources, so it must come with the token that says who may review it.
	given := b.answers.get(c.Channel.ID + "/" + question)
	if given.user == c.User.ID && given.token != "" && time.Since(given.at) < tokenLifetime {
		return given, nil
	}

	t, err := b.readThread(ctx, c.Channel.ID, cmp.Or(c.Message.Thread, question))
	for _, m := range t.messages {
		if m.Timestamp == question {
			asked, _ := b.findQuestion(m, t)
			return givenAnswer{question: asked.summary()}, nil
		}
	}
	return givenAnswer{}, cmp.Or[error](err, refusal("The question has been deleted."))
}
