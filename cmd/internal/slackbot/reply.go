package slackbot

import (
	"context"
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/slack-go/slack"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/slackexport"
)

// Slack allows 3,000 characters in a text, and rejects a message with about 13,000 in all.
const (
	sectionRunes = 2900
	messageRunes = 11_500
	noteRunes    = 1500 // enough for all that an answer has left out of its attachments
	previewRunes = 200

	postTimeout = 15 * time.Minute
)

// reply is one message of the bot.
type reply struct {
	text    string   // in mrkdwn
	sources string   // in mrkdwn
	notes   []string // plain text; empty ones are skipped

	knowledgeBase string // gets the feedback; "" if there is nothing to rate
	hasFiles      bool   // the answer may quote an attachment
}

// fromFilesBlockID marks the last block of an answer that may quote an attachment.
const fromFilesBlockID = "granary-from-files"

// blocks lays out a reply. The id of the first block names the question, which is how the bot and the connector
// recognize it later.
func (r reply) blocks(question *message) (blocks []slack.Block) {
	room := messageRunes
	var footer []slack.Block
	addFooter := func(text string) {
		if text != "" {
			room -= utf8.RuneCountInString(text)
			footer = append(footer, slack.NewContextBlock("", mrkdwnText(text)))
		}
	}

	addFooter(r.sources)
	for _, note := range r.notes {
		addFooter(shorten(escape(note), noteRunes))
	}
	text, rest := cut(r.text, room)
	if rest != "" {
		addFooter("The answer is too long for Slack, so its end is missing.")
	}

	id := slackexport.ReplyBlockPrefix + question.Timestamp
	for text != "" {
		var section string
		section, text = cut(text, sectionRunes)
		blocks = append(blocks, slack.NewSectionBlock(mrkdwnText(section), nil, nil,
			slack.SectionBlockOptionBlockID(id), slack.SectionBlockOptionExpand(true)))
		id = ""
	}

	blocks = append(blocks, footer...)
	if r.knowledgeBase != "" {
		id := ""
		if r.hasFiles {
			id = fromFilesBlockID
		}
		blocks = append(blocks, feedbackButtons(id, r.knowledgeBase, question.Timestamp))
	}
	return blocks
}

// mrkdwnText is verbatim, or Slack would turn a plain "@here" into a mention.
func mrkdwnText(text string) *slack.TextBlockObject {
	return &slack.TextBlockObject{Type: slack.MarkdownType, Text: text, Verbatim: true}
}

// post delivers a reply into the thread of its question, or else a line that says why it cannot.
func (b *Bot) post(ctx context.Context, question *message, r reply) error {
	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()

	err := b.postOnce(ctx, question, r)
	refused, _ := errors.AsType[slack.SlackErrorResponse](err)
	if strings.HasPrefix(refused.Err, "invalid_blocks") || strings.HasSuffix(refused.Err, "too_long") {
		notice := reply{text: escape("Slack has rejected my answer (" + refused.Err + "). Please ask in Granary.")}
		return errors.Join(err, b.postOnce(ctx, question, notice))
	}
	return err
}

// postOnce retries until ctx ends. Slack has no idempotency key, so after an attempt with an unknown outcome, the thread
// must show that the reply is missing.
func (b *Bot) postOnce(ctx context.Context, question *message, r reply) error {
	options := slack.MsgOptionCompose(
		slack.MsgOptionTS(question.thread()),
		slack.MsgOptionBlocks(r.blocks(question)...),
		slack.MsgOptionText(escape(clip.Runes(unescape(r.text), previewRunes)), false), // for notifications
		slack.MsgOptionParse(false),
		slack.MsgOptionDisableLinkUnfurl(),
		slack.MsgOptionDisableMediaUnfurl(),
	)

	var mayHaveArrived bool
	attempt := func() error {
		if mayHaveArrived {
			// If the bot may not read the thread, a second reply is better than none.
			t, err := b.readThread(ctx, question.Channel, question.thread())
			if isTransient(err) || t.hasReplyTo(question) {
				return err
			}
		}

		_, _, err := b.slack.PostMessageContext(ctx, question.Channel, options)
		_, isLimited := errors.AsType[*slack.RateLimitedError](err)
		mayHaveArrived = mayHaveArrived || !isLimited
		return err
	}

	for {
		if err := b.retry(ctx, attempt); !isTransient(err) || ctx.Err() != nil {
			return err
		}
	}
}
