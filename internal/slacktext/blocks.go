// Package slacktext reads the text that a Slack message shows in its blocks and attachments. The parser of exports, and
// so the connector, shares it with the bot. Its input is decoded JSON, and its output has the markup of a message's
// text.
package slacktext

import (
	"cmp"
	"strconv"
	"strings"
	"time"
)

// TimeFormat is how a message's time, or a date in it, is written.
const TimeFormat = "2006-01-02 15:04 UTC"

// Time returns the time of a timestamp, in UTC.
func Time(timestamp string) time.Time {
	seconds, _ := strconv.ParseFloat(timestamp, 64) // 0 if it is malformed
	return time.Unix(int64(seconds), 0).UTC()
}

var escapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// Escape turns plain text into the markup of a message's text.
func Escape(text string) string { return escapes.Replace(text) }

// textKeys are the keys of blocks and attachments that have text, in the order in which Slack shows them.
var textKeys = []string{
	"pretext", "author_name", "title", "text", "description", "value", "fields", "elements", "blocks", "footer",
}

// object is a Block Kit block or element, or a legacy attachment. Apps fill them loosely, so
// a value of an unexpected type is ignored.
type object map[string]any

// str returns a string or a number as text.
func (o object) str(key string) string {
	switch v := o[key].(type) {
	case string:
		return v
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return ""
}

// AppendLines appends the lines of text in a value of a message's blocks or attachments.
func AppendLines(lines []string, value any) []string {
	switch v := value.(type) {
	case string:
		if v = strings.TrimSpace(v); v != "" {
			lines = append(lines, v)
		}
	case []any:
		for _, element := range v {
			lines = AppendLines(lines, element)
		}
	case map[string]any:
		return object(v).appendLines(lines)
	}
	return lines
}

func (o object) appendLines(lines []string) []string {
	switch o.str("type") {
	case "actions", "input", "button":
		return lines
	case "rich_text_section", "rich_text_quote", "rich_text_preformatted":
		return AppendLines(lines, o.inlineText())
	case "table":
		for _, cells := range o.table() {
			if strings.Join(cells, "") != "" {
				lines = AppendLines(lines, strings.Join(cells, " | "))
			}
		}
		return lines
	}
	if title, value := o.str("title"), o.str("value"); title != "" && value != "" { // a field of an attachment
		return append(lines, title+": "+value)
	}
	before := len(lines)
	for _, key := range textKeys {
		lines = AppendLines(lines, o[key])
	}
	if len(lines) == before {
		return AppendLines(lines, cmp.Or(o.str("fallback"), o.str("alt_text")))
	}
	return lines
}

// inlineText writes the elements of rich text in the markup of a message's text.
func (o object) inlineText() string {
	var b strings.Builder
	elements, _ := o["elements"].([]any)
	for _, element := range elements {
		fields, _ := element.(map[string]any)
		switch e := object(fields); e.str("type") {
		case "user":
			b.WriteString("<@" + e.str("user_id") + "|" + e.str("user_name") + ">")
		case "channel":
			b.WriteString("<#" + e.str("channel_id") + ">")
		case "link":
			b.WriteString("<" + e.str("url") + "|" + Escape(e.str("text")) + ">")
		case "broadcast":
			b.WriteString("<!" + e.str("range") + ">")
		case "date":
			b.WriteString(Escape(cmp.Or(e.str("fallback"), Time(e.str("timestamp")).Format(TimeFormat))))
		case "emoji":
			b.WriteString(":" + e.str("name") + ":")
		default:
			b.WriteString(Escape(e.str("text")))
		}
	}
	return b.String()
}
