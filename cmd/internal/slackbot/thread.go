package slackbot

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/slack-go/slack"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/slackexport"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	threadPageSize = 200
	maxTurns       = 50 // more than an LLM is given
	maxTurnBytes   = 64 << 10
)

// thread is what has been said in a thread.
type thread struct {
	messages []*slack.Msg      // of everybody but the bot, oldest first
	replies  map[string]string // the bot's answers, by the timestamp of their question; "" for other replies
}

func threadOf(m *slack.Msg) string { return cmp.Or(m.ThreadTimestamp, m.Timestamp) }

func (t thread) hasReplyTo(m *slack.Msg) bool {
	_, found := t.replies[m.Timestamp]
	return found
}

func (b *Bot) readThread(ctx context.Context, channel, timestamp string) (thread, error) {
	t := thread{replies: make(map[string]string)}
	request := &slack.GetConversationRepliesParameters{ChannelID: channel, Timestamp: timestamp, Limit: threadPageSize}
	for {
		var page []slack.Message
		var cursor string
		err := b.retry(ctx, func() (err error) {
			page, _, cursor, err = b.slack.GetConversationRepliesContext(ctx, request)
			return err
		})
		if err != nil {
			return thread{}, err
		}

		for i := range page {
			switch m := &page[i].Msg; {
			case m.User == b.self.UserID:
				t.addReply(m.Blocks.BlockSet)
			case request.Cursor == "" || m.Timestamp != timestamp: // every page repeats the first message
				t.messages = append(t.messages, m)
			}
		}
		if request.Cursor = cursor; cursor == "" {
			return t, nil
		}
	}
}

// citationMarks refer to sources that a later prompt numbers differently.
var citationMarks = regexp.MustCompile(`\s(\[\d+\])+`)

// addReply reads what [reply.blocks] has written.
func (t thread) addReply(blocks []slack.Block) {
	if len(blocks) == 0 {
		return
	}

	var texts []string
	isAnswer := blocks[len(blocks)-1].BlockType() == slack.MBTAction
	for _, block := range blocks {
		if section, ok := block.(*slack.SectionBlock); ok && isAnswer && section.Text != nil {
			texts = append(texts, section.Text.Text)
		}
	}

	question := strings.TrimPrefix(blocks[0].ID(), slackexport.ReplyBlockPrefix)
	t.replies[question] = citationMarks.ReplaceAllString(unescape(strings.Join(texts, "\n")), "")
}

// historyOf returns the turns before a question. Messages that did not address the bot count too, because "is that
// true?" may refer to them. It goes backwards, so that the latest files get the room.
func (b *Bot) historyOf(ctx context.Context, t thread, question *slack.Msg, files *downloads) (turns []*v1.Turn) {
	for _, m := range slices.Backward(t.messages) {
		text := b.textOf(m)
		if text == "" && len(m.Files) > 0 {
			text = m.Files[0].Name
		}
		if text == "" || m.Timestamp >= question.Timestamp {
			continue
		}

		if len(turns) < maxTurns {
			turns = append(turns, &v1.Turn{Question: clip.Bytes(text, maxTurnBytes), Answer: t.replies[m.Timestamp]})
		}
		files.fetch(ctx, m.Files, true)
	}

	slices.Reverse(turns)
	return turns
}

// textOf returns a message without the mention of the bot, and with the messages that it forwards.
func (b *Bot) textOf(m *slack.Msg) string {
	texts := []string{strings.ReplaceAll(m.Text, "<@"+b.self.UserID+">", "")}
	for _, quoted := range m.Attachments {
		texts = append(texts, quoted.Text)
	}
	return strings.TrimSpace(unescape(strings.Join(texts, "\n\n")))
}
