package slackbot

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"granary.dev/granary/internal/slacktext"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxQuotedBytes is how much of forwarded messages and alerts joins a question. More becomes an attachment, because a
// prompt cuts a long question.
const maxQuotedBytes = 2000

// message is a message of Slack. The library's type drops the blocks that it does not know, and rejects others.
type message struct {
	Type        string `json:"type"`
	Subtype     string `json:"subtype"`
	Channel     string `json:"channel"`      // only in an event
	ChannelType string `json:"channel_type"` // likewise
	Timestamp   string `json:"ts"`
	Thread      string `json:"thread_ts"`

	User       string `json:"user"`
	BotID      string `json:"bot_id"`
	WorkflowID string `json:"workflow_id"`

	Text        string            `json:"text"`
	Blocks      json.RawMessage   `json:"blocks"`
	Attachments []json.RawMessage `json:"attachments"`
	Files       []file            `json:"files"`
}

func (m *message) thread() string { return cmp.Or(m.Thread, m.Timestamp) }

// quote is what Slack calls an attachment: a forwarded message, a pasted table, an app's alert, or a link's preview.
type quote struct {
	IsShare       bool   `json:"is_share"`
	IsMessageLink bool   `json:"is_msg_unfurl"`
	IsAppPreview  bool   `json:"is_app_unfurl"`
	FromURL       string `json:"from_url"`
	OriginalURL   string `json:"original_url"`

	// Of a forwarded message.
	Files    []file `json:"files"`
	Messages []struct {
		Message struct{ Blocks any }
	} `json:"message_blocks"`
}

func (q quote) isForwarded() bool { return q.IsShare || q.IsMessageLink }

// isPreview is true for the words of a linked page, which nobody in the conversation has chosen.
func (q quote) isPreview() bool {
	return !q.isForwarded() && (q.IsAppPreview || q.FromURL != "" || q.OriginalURL != "")
}

// content is what people see of a message.
type content struct {
	text   string           // without the mention of the bot
	files  []file           // in Slack
	pasted []*v1.Attachment // its tables, so that they are calculated and cited like a file, and long quotes
}

func (c content) hasFiles() bool { return len(c.files)+len(c.pasted) > 0 }

// pointer matches what people add to a mention to point at the message above, and a "+1" below that message.
var pointer = regexp.MustCompile(`^(?::(?:point_up|point_up_2|arrow_up|\+1|skin-tone-\d):|\+1|[\s?^↑,:])*$`)

// isBare reports whether a message asks nothing itself.
func (c content) isBare() bool { return pointer.MatchString(c.text) && !c.hasFiles() }

// summary stands for a message without words in the history and in feedback.
func (c content) summary() string { return cmp.Or(c.text, "(an attachment without words)") }

func (b *Bot) read(m *message) content {
	c := content{files: slices.Clone(m.Files)}
	blocks, tables := slacktext.CutTables(decode[any](m.Blocks))

	// An alert is quoted as a whole, because nobody can be asked to shorten it.
	lines := slacktext.Body(m.Text, blocks)
	if m.BotID == "" {
		c.text, lines = b.plainText(lines), nil
	}

	for _, raw := range m.Attachments {
		q := decode[quote](raw)
		if q.isPreview() {
			continue
		}

		rest, found := slacktext.CutTables(decode[any](raw))
		lines, tables = append(lines, q.linesOf(rest)...), append(tables, found...)
		for _, forwarded := range q.Messages {
			_, found := slacktext.CutTables(forwarded.Message.Blocks)
			tables = append(tables, found...)
		}

		// An app writes its own attachments, and could name any file that the bot may read.
		if q.isForwarded() && m.BotID == "" {
			c.files = append(c.files, q.Files...)
		}
	}

	for _, t := range tables {
		c.pasted = append(c.pasted, &v1.Attachment{Name: "table.csv", Content: csvOf(t)})
	}
	if quoted := b.plainText(lines); len(quoted) > maxQuotedBytes {
		c.pasted = append(c.pasted, &v1.Attachment{Name: "message.txt", Text: quoted})
	} else {
		c.text = strings.TrimSpace(c.text + "\n\n" + quoted)
	}
	return c
}

// linesOf returns the text of the quote, given as decoded JSON. Of a forwarded message, it leaves out the author and
// the channel, which are no part of a question.
func (q quote) linesOf(decoded any) []string {
	if !q.isForwarded() {
		return slacktext.AppendLines(nil, decoded)
	}

	fields, _ := decoded.(map[string]any)
	blocks := []any{fields["blocks"]}
	for _, forwarded := range q.Messages {
		rest, _ := slacktext.CutTables(forwarded.Message.Blocks)
		blocks = append(blocks, rest)
	}
	text, _ := fields["text"].(string)
	return slacktext.Body(text, blocks)
}

// decode keeps what it can read of a value. Apps fill their messages loosely.
func decode[T any](raw json.RawMessage) (value T) {
	_ = json.Unmarshal(raw, &value)
	return value
}

var userMention = regexp.MustCompile(`<@(\w+)(?:\|[^<>]*)?>`)

func (b *Bot) plainText(lines []string) string {
	text := userMention.ReplaceAllStringFunc(strings.Join(lines, "\n"), func(mention string) string {
		if userMention.FindStringSubmatch(mention)[1] == b.self.UserID {
			return ""
		}
		return mention
	})
	return strings.TrimSpace(unescape(text))
}

func csvOf(t slacktext.Table) []byte {
	var out bytes.Buffer
	w := csv.NewWriter(&out)
	for _, row := range t {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = unescape(cell)
		}
		_ = w.Write(cells) // a buffer cannot fail
	}

	w.Flush()
	return out.Bytes()
}
