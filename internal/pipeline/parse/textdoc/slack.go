package textdoc

import (
	"cmp"
	"encoding/json"
	"html"
	"path"
	"strconv"
	"strings"
	"time"
	"unicode"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// slackMessage is an element of the file that a Slack export has for each channel and day.
type slackMessage struct {
	Type     string `json:"type"`
	Subtype  string `json:"subtype"`
	Time     string `json:"ts"`
	Thread   string `json:"thread_ts"`
	Text     string `json:"text"`
	User     string `json:"user"`
	Username string `json:"username"` // of a bot
	Profile  struct {
		RealName string `json:"real_name"`
		Name     string `json:"name"`
	} `json:"user_profile"`
	Bot struct {
		Name string `json:"name"`
	} `json:"bot_profile"`
	Files []struct {
		Name    string `json:"name"`
		Email   string `json:"plain_text"` // of an email that was sent to the channel
		Preview string `json:"preview"`    // the first lines of a snippet
	} `json:"files"`
	Blocks      any `json:"blocks"`
	Attachments any `json:"attachments"`
}

var (
	slackTimestamp = lazyregexp.New(`^\d{9,10}\.\d{6}$`)
	slackReference = lazyregexp.New(`<([^<>|]+)(?:\|([^<>]*))?>`)
)

// isSlackDay reports whether text is an array whose first element is a Slack message.
func isSlackDay(text string) bool {
	dec := json.NewDecoder(strings.NewReader(text[:min(len(text), 1<<20)]))
	if tok, err := dec.Token(); err != nil || tok != json.Delim('[') {
		return false
	}
	var m slackMessage
	return dec.Decode(&m) == nil && m.Type == "message" && slackTimestamp.MatchString(m.Time)
}

// parseSlackDay makes a paragraph of each message, with its time in UTC and its author. Replies follow
// the first message of their thread.
func parseSlackDay(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	names, threads := map[string]string{}, map[string][]string{}
	var order []string
	var first time.Time
	size := 0
	err := eachJSON(j, json.RawMessage(t.Text), func(m slackMessage) error {
		if name := cmp.Or(m.Profile.RealName, m.Profile.Name); name != "" && len(name) < 200 {
			names[m.User] = name
		}
		if first.IsZero() {
			first = slackTime(m.Time)
		}
		text, thread := m.content(names), cmp.Or(m.Thread, m.Time)
		if text == "" || m.Subtype == "channel_join" || m.Subtype == "channel_leave" {
			return nil
		}
		author := cmp.Or(names[m.User], m.Username, m.Bot.Name, m.User, "Bot")
		switch {
		case thread != m.Time && threads[thread] == nil: // the thread began in the file of an earlier day
			author += " (in the thread of " + slackTime(thread).Format(slackTimeFormat) + ")"
		case thread != m.Time:
			author += " (in thread)"
		}
		if threads[thread] == nil {
			order = append(order, thread)
		}
		threads[thread] = append(threads[thread], slackTime(m.Time).Format(slackTimeFormat)+", "+author+": "+text)
		size += len(author) + len(text)
		if size > j.Limits.TextBytes {
			return core.TextTooLarge(j.Limits)
		}
		return nil
	})
	b := j.NewBuilder()
	for _, thread := range order {
		for i := 0; i < len(threads[thread]) && err == nil; i++ {
			err = b.Paragraph(threads[thread][i])
		}
	}
	if err != nil {
		return nil, err
	}
	out := b.DoneText(core.TypeJSON, t, slackTitle(j.In.Name, first))
	out.Metadata["created"] = first.Format(time.RFC3339)
	return out, nil
}

const slackTimeFormat = "2006-01-02 15:04 UTC"

func slackTime(timestamp string) time.Time {
	seconds, _ := strconv.ParseFloat(timestamp, 64) // 0 if it is malformed
	return time.Unix(int64(seconds), 0).UTC()
}

// slackTitle names the channel, which is the file's folder, and the day.
func slackTitle(name string, at time.Time) string {
	title := at.Format(time.DateOnly)
	if channel := path.Base(path.Dir(name)); channel != "." && channel != "/" {
		title = "#" + core.Collapse(core.StripControl(channel)) + ", " + title
	}
	return title
}

// bodyLines returns the text and the blocks of a message, or only one of them if it has all words of the other.
// A person's blocks repeat the text. An app's text may repeat its blocks, summarize them, or say something else.
func (m slackMessage) bodyLines() []string {
	lines := slackLines(nil, m.Blocks)
	textWords := slackWords(m.Text)
	blockWords := slackWords(strings.Join(lines, " "))

	switch {
	case m.Text != "" && isSubsequence(blockWords, textWords):
		return []string{m.Text}
	case isSubsequence(textWords, blockWords):
		return lines
	}
	return append([]string{m.Text}, lines...)
}

// slackStyles removes the marks of bold, italic, struck and code text, which may be inside a word.
var slackStyles = strings.NewReplacer("*", "", "_", "", "~", "", "`", "")

func slackWords(text string) []string {
	return strings.FieldsFunc(slackStyles.Replace(html.UnescapeString(text)), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
}

// isSubsequence reports whether whole has all words of part, in their order.
func isSubsequence(part, whole []string) bool {
	for _, word := range whole {
		if len(part) > 0 && part[0] == word {
			part = part[1:]
		}
	}
	return len(part) == 0
}

// content returns the message's text, blocks, attachments and files without Slack's markup.
func (m slackMessage) content(names map[string]string) string {
	parts := slackLines(m.bodyLines(), m.Attachments)
	for _, f := range m.Files {
		if f.Name != "" {
			parts = append(parts, "File: "+f.Name)
		}
		parts = slackLines(parts, slackEscapes.Replace(cmp.Or(f.Email, f.Preview)))
	}
	text := slackReference.ReplaceAllStringFunc(
		strings.TrimSpace(strings.Join(parts, "\n")),
		func(reference string) string {
			target, label, _ := strings.Cut(reference[1:len(reference)-1], "|")
			switch {
			case target[0] == '@' || target[0] == '#':
				return target[:1] + cmp.Or(label, names[target[1:]], target[1:])
			case target[0] == '!':
				return cmp.Or(label, "@"+target[1:])
			case label == "" || strings.HasSuffix(target, label):
				return cmp.Or(label, target)
			}
			return label + " (" + target + ")"
		},
	)
	return html.UnescapeString(text)
}
