package textdoc

import (
	"cmp"
	"strconv"
	"strings"
)

// slackEscapes turns plain text into the markup of a message's text.
var slackEscapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// slackTextKeys are the keys of blocks and attachments that have text, in the order in which Slack shows them.
var slackTextKeys = []string{
	"pretext", "author_name", "title", "text", "description", "value", "fields", "elements", "blocks", "footer",
}

// slackObject is a Block Kit block or element, or a legacy attachment. Apps fill them loosely, so
// a value of an unexpected type is ignored.
type slackObject map[string]any

// str returns a string or a number as text.
func (o slackObject) str(key string) string {
	switch v := o[key].(type) {
	case string:
		return v
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return ""
}

// slackLines appends the lines of text in a value of a message's blocks or attachments.
func slackLines(lines []string, value any) []string {
	switch v := value.(type) {
	case string:
		if v = strings.TrimSpace(v); v != "" {
			lines = append(lines, v)
		}
	case []any:
		for _, element := range v {
			lines = slackLines(lines, element)
		}
	case map[string]any:
		return slackObject(v).appendLines(lines)
	}
	return lines
}

func (o slackObject) appendLines(lines []string) []string {
	switch o.str("type") {
	case "actions", "input", "button":
		return lines
	case "rich_text_section", "rich_text_quote", "rich_text_preformatted":
		return slackLines(lines, o.inlineText())
	case "table":
		rows, _ := o["rows"].([]any)
		for _, row := range rows {
			lines = slackLines(lines, strings.Join(slackLines(nil, row), " | "))
		}
		return lines
	}
	if title, value := o.str("title"), o.str("value"); title != "" && value != "" { // a field of an attachment
		return append(lines, title+": "+value)
	}
	before := len(lines)
	for _, key := range slackTextKeys {
		lines = slackLines(lines, o[key])
	}
	if len(lines) == before {
		return slackLines(lines, cmp.Or(o.str("fallback"), o.str("alt_text")))
	}
	return lines
}

// inlineText writes the elements of rich text in the markup of a message's text.
func (o slackObject) inlineText() string {
	var b strings.Builder
	elements, _ := o["elements"].([]any)
	for _, element := range elements {
		fields, _ := element.(map[string]any)
		switch e := slackObject(fields); e.str("type") {
		case "user":
			b.WriteString("<@" + e.str("user_id") + "|" + e.str("user_name") + ">")
		case "channel":
			b.WriteString("<#" + e.str("channel_id") + ">")
		case "link":
			b.WriteString("<" + e.str("url") + "|" + slackEscapes.Replace(e.str("text")) + ">")
		case "broadcast":
			b.WriteString("<!" + e.str("range") + ">")
		case "date":
			b.WriteString(
				slackEscapes.Replace(cmp.Or(e.str("fallback"), slackTime(e.str("timestamp")).Format(slackTimeFormat))),
			)
		case "emoji":
			b.WriteString(":" + e.str("name") + ":")
		default:
			b.WriteString(slackEscapes.Replace(e.str("text")))
		}
	}
	return b.String()
}
