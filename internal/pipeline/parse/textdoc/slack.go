package textdoc

import (
	"cmp"
	"encoding/json"
	"html"
	"path"
	"strings"
	"time"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/slacktext"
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
			first = slacktext.Time(m.Time)
		}
		text, thread := m.content(names), cmp.Or(m.Thread, m.Time)
		if text == "" || m.Subtype == "channel_join" || m.Subtype == "channel_leave" {
			return nil
		}
		author := cmp.Or(names[m.User], m.Username, m.Bot.Name, m.User, "Bot")
		switch {
		case thread != m.Time && threads[thread] == nil: // the thread began in the file of an earlier day
			author += " (in the thread of " + slacktext.Time(thread).Format(slacktext.TimeFormat) + ")"
		case thread != m.Time:
			author += " (in thread)"
		}
		if threads[thread] == nil {
			order = append(order, thread)
		}
		sent := slacktext.Time(m.Time).Format(slacktext.TimeFormat)
		threads[thread] = append(threads[thread], sent+", "+author+": "+text)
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

// slackTitle names the channel, which is the file's folder, and the day.
func slackTitle(name string, at time.Time) string {
	title := at.Format(time.DateOnly)
	if channel := path.Base(path.Dir(name)); channel != "." && channel != "/" {
		title = "#" + core.Collapse(core.StripControl(channel)) + ", " + title
	}
	return title
}

// content returns the message's text, blocks, attachments and files without Slack's markup.
func (m slackMessage) content(names map[string]string) string {
	parts := slacktext.AppendLines(slacktext.Body(m.Text, m.Blocks), m.Attachments)
	for _, f := range m.Files {
		if f.Name != "" {
			parts = append(parts, "File: "+f.Name)
		}
		parts = slacktext.AppendLines(parts, slacktext.Escape(cmp.Or(f.Email, f.Preview)))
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
