package slackbot

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/slackexport"
	"granary.dev/granary/internal/slacktext"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	threadPageSize = 200
	maxTurns       = 50 // more than an LLM is given
	maxTurnBytes   = 64 << 10
)

// People follow up on a direct message without opening its thread. After a longer pause, they usually change the
// subject.
const (
	followUpTime     = 15 * time.Minute
	maxRecentThreads = 5 // each costs a call
)

// thread is what has been said in a thread.
type thread struct {
	messages []*message             // of everybody but the bot, oldest first
	replies  map[string]postedReply // the bot's, by the timestamp of their question
}

// postedReply is what the bot reads of its own reply.
type postedReply struct {
	answer    string // "" for other replies
	fromFiles bool
}

func (t thread) hasReplyTo(m *message) bool {
	_, found := t.replies[m.Timestamp]
	return found
}

// before returns the thread as it was when a message was sent.
func (t thread) before(m *message) thread {
	isLater := func(other *message) bool { return other.Timestamp >= m.Timestamp }
	return thread{messages: slices.DeleteFunc(slices.Clone(t.messages), isLater), replies: t.replies}
}

func (b *Bot) readThread(ctx context.Context, channel, timestamp string) (thread, error) {
	t := thread{replies: make(map[string]postedReply)}
	form := url.Values{"channel": {channel}, "ts": {timestamp}, "limit": {strconv.Itoa(threadPageSize)}}
	for {
		page, err := b.listMessages(ctx, "conversations.replies", form)
		if err != nil {
			return thread{}, err
		}

		for _, m := range page.Messages {
			switch {
			case m.User == b.self.UserID:
				t.addReply(m)
			case !form.Has("cursor") || m.Timestamp != timestamp: // every page repeats the first message
				t.messages = append(t.messages, m)
			}
		}
		if page.ResponseMetadata.Cursor == "" {
			return t, nil
		}
		form.Set("cursor", page.ResponseMetadata.Cursor)
	}
}

// withRecentThreads puts the direct messages that shortly precede the thread of a question, and their threads, before
// it. It leaves a thread alone that has become a conversation of its own.
func (b *Bot) withRecentThreads(ctx context.Context, own thread, question *message) (thread, error) {
	if question.ChannelType != "im" || len(own.messages) > maxRecentThreads {
		return own, nil
	}

	since := slacktext.Time(question.thread()).Add(-followUpTime)
	page, err := b.listMessages(ctx, "conversations.history", url.Values{
		"channel": {question.Channel},
		"latest":  {question.thread()},
		"limit":   {strconv.Itoa(maxRecentThreads)},
	})
	if err != nil {
		return own, err
	}

	all := thread{messages: own.messages, replies: make(map[string]postedReply)}
	maps.Copy(all.replies, own.replies)
	for _, first := range page.Messages { // the latest first
		if first.thread() >= question.thread() || first.thread() != first.Timestamp { // a reply that was also sent here
			continue
		}
		if slacktext.Time(first.Timestamp).Before(since) {
			break
		}

		t, err := b.readThread(ctx, question.Channel, first.Timestamp)
		if err != nil {
			return own, err
		}
		all.messages = slices.Concat(t.messages, all.messages)
		maps.Copy(all.replies, t.replies)
	}
	return all, nil
}

// citationMarks refer to sources that a later prompt numbers differently.
var citationMarks = regexp.MustCompile(`\s(\[\d+\])+`)

// postedBlock is what the bot reads of the blocks that [reply.blocks] has written.
type postedBlock struct {
	Type string
	ID   string `json:"block_id"`
	Text struct{ Text string }
}

func (t thread) addReply(m *message) {
	blocks := decode[[]postedBlock](m.Blocks)
	if len(blocks) == 0 {
		return
	}

	var texts []string
	isAnswer := blocks[len(blocks)-1].Type == "actions"
	for _, block := range blocks {
		if block.Type == "section" && isAnswer {
			texts = append(texts, block.Text.Text)
		}
	}

	question := strings.TrimPrefix(blocks[0].ID, slackexport.ReplyBlockPrefix)
	t.replies[question] = postedReply{
		answer:    citationMarks.ReplaceAllString(unescape(strings.Join(texts, "\n")), ""),
		fromFiles: blocks[len(blocks)-1].ID == fromFilesBlockID,
	}
}

// findQuestion returns what a message asks, and the thread before that. A bare mention asks the message above it.
func (b *Bot) findQuestion(m *message, t thread) (content, thread) {
	question, earlier := b.read(m), t.before(m)
	if !question.isBare() || strings.Contains(question.text, "+1") { // that approves of an answer
		return question, earlier
	}

	for _, above := range slices.Backward(earlier.messages) {
		// The first message of a thread stays as a notice when it is deleted.
		if question = b.read(above); !question.isBare() && above.Subtype != "tombstone" {
			return question, earlier.before(above)
		}
	}
	return question, earlier
}

// historyOf returns the turns of a thread. Messages that did not address the bot count too, because "is that true?" may
// refer to them. It goes backwards, so that the latest files get the room.
func (b *Bot) historyOf(ctx context.Context, t thread, files *downloads) (turns []*v1.Turn) {
	var later postedReply // to a bare mention, and so to the message above it
	var fromFiles []*v1.Turn
	for _, m := range slices.Backward(t.messages) {
		said, replied := b.read(m), cmp.Or(later, t.replies[m.Timestamp])
		if later = (postedReply{}); said.isBare() {
			later = replied
			continue
		}

		turn := &v1.Turn{Question: clip.Bytes(said.summary(), maxTurnBytes), Answer: replied.answer}
		if turns = append(turns, turn); replied.fromFiles {
			fromFiles = append(fromFiles, turn)
		}
		files.fetch(ctx, said, true)
	}
	slices.Reverse(turns)

	// The message with the file may be deleted, or too far back. The server then logs the next answer for reviewers, so
	// that must not draw on earlier ones that quote the file.
	if len(files.forRequest()) == 0 {
		for _, turn := range fromFiles {
			turn.Answer = ""
		}
	}

	// The first message stays, because it says what the thread is about.
	if excess := len(turns) - maxTurns; excess > 0 {
		turns = slices.Delete(turns, 1, 1+excess)
	}
	return turns
}
