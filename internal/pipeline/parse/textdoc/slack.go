package textdoc

import (
	"encoding/json"
	"html"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"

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
		Name string `json:"name"`
	} `json:"files"`
	Attachments []struct {
		Title    string `json:"title"`
		Text     string `json:"text"`
		Fallback string `json:"fallback"`
	} `json:"attachments"`
}

var (
	slackTimestamp = regexp.MustCompile(`^\d{9,10}\.\d{6}$`)
	slackReference = regexp.MustCompile(`<([^<>|]+)(?:\|([^<>]*))?>`)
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

// parseSlackDay makes a paragraph of each message, with its time in UTC and its author.
func parseSlackDay(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	b, names := j.NewBuilder(), map[string]string{}
	var first time.Time
	err := eachJSON(j, json.RawMessage(t.Text), func(m slackMessage) error {
		if name := core.FirstOf(m.Profile.RealName, m.Profile.Name); name != "" && len(name) < 200 {
			names[m.User] = name
		}
		seconds, _ := strconv.ParseFloat(m.Time, 64) // 0 if it is malformed
		at, text := time.Unix(int64(seconds), 0).UTC(), m.content(names)
		if first.IsZero() {
			first = at
		}
		if text == "" || m.Subtype == "channel_join" || m.Subtype == "channel_leave" {
			return nil
		}
		author := core.FirstOf(names[m.User], m.Username, m.Bot.Name, m.User, "Bot")
		if m.Thread != "" && m.Thread != m.Time {
			author += " (in thread)"
		}
		return b.Paragraph(at.Format("2006-01-02 15:04 UTC") + ", " + author + ": " + text)
	})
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

// content returns the message's text, attachments and file names without Slack's markup.
func (m slackMessage) content(names map[string]string) string {
	parts := []string{m.Text}
	for _, a := range m.Attachments {
		parts = append(parts, core.FirstOf(strings.TrimSpace(a.Title+"\n"+a.Text), a.Fallback))
	}
	for _, f := range m.Files {
		if f.Name != "" {
			parts = append(parts, "File: "+f.Name)
		}
	}
	text := slackReference.ReplaceAllStringFunc(strings.TrimSpace(strings.Join(parts, "\n")), func(reference string) string {
		target, label, _ := strings.Cut(reference[1:len(reference)-1], "|")
		switch {
		case target[0] == '@' || target[0] == '#':
			return target[:1] + core.FirstOf(label, names[target[1:]], target[1:])
		case target[0] == '!':
			return core.FirstOf(label, "@"+target[1:])
		case label == "" || strings.HasSuffix(target, label):
			return core.FirstOf(label, target)
		}
		return label + " (" + target + ")"
	})
	return html.UnescapeString(text)
}
