package slackbot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/slack-go/slack"

	"granary.dev/granary/client"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	answerTimeout    = 15 * time.Minute // with the waits in both queues, and for a slow local LLM
	maxQuestionBytes = 8192             // of AskRequest

	// An edit would not help, because its message already has a reply.
	errNoQuestion = refusal("What would you like to know? Ask me in a new message.")
)

// handleQuestion replies once, whatever fails. It logs neither the question nor the answer.
func (b *Bot) handleQuestion(life lifetimes, m *message) {
	ctx, cancel := context.WithTimeout(life.answering, answerTimeout)
	defer cancel()
	log := b.cfg.Log.With("channel", m.Channel, "ts", m.Timestamp)

	// An earlier process may have replied, and an edit repeats a mention after any time.
	earlier, threadErr := b.readThread(ctx, m.Channel, m.thread())
	if earlier.hasReplyTo(m) {
		return
	}

	r, err := b.answer(ctx, m, earlier)
	switch {
	case err != nil:
		log.Warn("failed to answer a question", "error", err)
		r = reply{text: escape(explain(cmp.Or(ctx.Err(), err)))}
	case threadErr != nil && m.thread() != m.Timestamp:
		log.Warn("failed to read a thread", "error", threadErr)
		r.notes = append(r.notes, "I could not read the earlier messages of this thread.")
	}

	if err := b.post(life.posting, m, r); err != nil {
		log.Error("failed to post a reply", "error", err)
	}
}

func (b *Bot) answer(ctx context.Context, m *message, t thread) (reply, error) {
	a, err := b.admit(ctx, m.Channel, m.User)
	if err != nil {
		return reply{}, err
	}

	// Whoever has written the question, it is asked as the person who has addressed the bot.
	question, earlier := b.findQuestion(m, t)
	if err := checkQuestion(question); err != nil {
		return reply{}, err
	}
	ids, hasMore, err := a.listKnowledgeBases(ctx)
	if err != nil {
		return reply{}, err
	}

	// This shows that an answer is coming, and is not worth a retry.
	_ = b.slack.AddReactionContext(ctx, "eyes", slack.NewRefToMessage(m.Channel, m.Timestamp))
	select {
	case b.slots <- struct{}{}:
		defer func() { <-b.slots }()
	case <-ctx.Done():
		return reply{}, ctx.Err()
	}

	// The log keeps no more than the reply announces, and so nothing if the setting is unknown.
	assistant, _ := readAssistant(ctx, a.granary, ids[0])
	answerLog := cmp.Or(assistant.GetAnswerLog(), v1.AnswerLog_ANSWER_LOG_OFF)

	files := &downloads{bot: b}
	files.fetch(ctx, question, false)
	if question.text == "" && len(files.attachments) == 0 {
		return reply{text: escape(errNoQuestion.Error()), notes: []string{files.describeOmitted()}}, nil
	}

	earlier, recentErr := b.withRecentThreads(ctx, earlier, m)
	history := b.historyOf(ctx, earlier.before(m), files)

	answer, err := a.granary.KB(ids[0]).Ask(ctx, question.text, searchIn(ids), func(r *v1.AskRequest) {
		r.History = history
		r.Attachments = files.forRequest()
		r.TimeZone = a.timeZone
		r.AnnouncedLog = answerLog
		r.WithAnswerToken = true
		r.Wait = true
		r.Progress = true // or a proxy may close the silent stream
	})
	if err != nil {
		return reply{}, err
	}
	b.answers.add(m.Channel+"/"+m.Timestamp, givenAnswer{
		user:     m.User,
		question: cmp.Or(answer.End.GetStandaloneQuestion(), question.summary()),
		token:    answer.Token,
		at:       time.Now(),
	})

	r := renderAnswer(answer, ids[0], b.cfg.PublicURL)
	r.hasFiles = len(files.forRequest()) > 0
	r.notes = append(r.notes, files.describeOmitted(), describeLog(answerLog))
	if recentErr != nil {
		b.cfg.Log.Warn("failed to read recent direct messages", "channel", m.Channel, "error", recentErr)
		r.notes = append(r.notes, "I could not read your previous messages.")
	}
	if hasMore {
		r.notes = append(r.notes, fmt.Sprintf("I searched only the first %d of your knowledge bases.", len(ids)))
	}
	return r, nil
}

func checkQuestion(question content) error {
	switch {
	case question.text == "" && !question.hasFiles():
		return errNoQuestion
	case len(question.text) > maxQuestionBytes:
		return refusal("This question is too long. Attach the long part as a file.")
	}
	return nil
}

func searchIn(ids []string) func(*v1.AskRequest) {
	return func(r *v1.AskRequest) {
		if len(ids) == 1 {
			return
		}

		r.KnowledgeBase = ""
		for _, id := range ids {
			r.KnowledgeBases = append(r.KnowledgeBases, &v1.SearchTarget{KnowledgeBase: id})
		}
	}
}

func describeLog(log v1.AnswerLog) string {
	switch log {
	case v1.AnswerLog_ANSWER_LOG_OFF:
		return ""
	case v1.AnswerLog_ANSWER_LOG_ANONYMOUS:
		return "Editors can review questions and answers, without your name."
	default:
		return "Editors can review questions and answers, with your name."
	}
}

// explain words an error for Slack. Only the server's own messages are quoted, since others name internal addresses.
func explain(err error) string {
	if r, isRefusal := errors.AsType[refusal](err); isRefusal {
		return string(r)
	}

	e, isFromGranary := errors.AsType[*client.Error](err)
	switch {
	case errors.Is(err, context.Canceled):
		return "I am restarting. Please try again in a minute."
	case errors.Is(err, context.DeadlineExceeded):
		return "This took too long. Please try again later."
	case !isFromGranary:
		return "Something went wrong. Please try again, or ask an admin to run `granary slack check`."
	case e.Reason == "":
		return "I can't reach Granary right now. Please try again later."
	case e.Code == connect.CodeUnauthenticated:
		return "Granary has rejected my API key. Ask an admin to run `granary slack check`."
	case e.Reason == "MEMBER_DEACTIVATED":
		return "Your Granary account is deactivated."
	case e.Reason == "ANSWERS_UNAVAILABLE":
		return "The language model is unavailable. Please try again later."
	case e.Metadata["required_role"] != "":
		return errNoKnowledgeBases.Error()
	}
	return e.Message
}
