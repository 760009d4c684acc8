package slackbot

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/slacktext"
)

// Slack's own markup is called mrkdwn. All that can notify somebody is written in angle brackets.

const (
	fence        = "```"
	maxLinkBytes = 2000
)

func escape(text string) string { return slacktext.Escape(text) }

var reference = regexp.MustCompile(`<[^<>]+>`)

// unescape returns the text that a message shows, with the addresses of its links.
func unescape(mrkdwn string) string {
	text := reference.ReplaceAllStringFunc(mrkdwn, func(match string) string {
		target, label, _ := strings.Cut(match[1:len(match)-1], "|")
		switch {
		case label == "":
			return target
		case strings.HasPrefix(target, "#"):
			return "#" + label
		case strings.HasPrefix(target, "http") && !strings.HasSuffix(target, "//"+label) && target != label:
			return label + " (" + target + ")"
		}
		return label
	})
	return strings.NewReplacer("&amp;", "&", "&lt;", "<", "&gt;", ">").Replace(text)
}

// linkTarget returns an address that is safe in angle brackets, or "". A link to "!channel" would be a mention.
func linkTarget(address string) string {
	u, err := url.Parse(address)
	if err != nil || !slices.Contains([]string{"http", "https", "mailto"}, u.Scheme) {
		return ""
	}

	safe := strings.NewReplacer("&", "&amp;", "<", "%3C", ">", "%3E", "|", "%7C", " ", "%20", "`", "%60")
	if target := safe.Replace(u.String()); len(target) <= maxLinkBytes {
		return target
	}
	return ""
}

// cut splits mrkdwn after about n characters, preferably between lines, and not within a link or an entity. A code block
// is closed, and opened again.
func cut(text string, n int) (head, rest string) {
	if utf8.RuneCountInString(text) <= n {
		return text, ""
	}

	head = strings.TrimSuffix(clip.Runes(text, n), "…")
	for _, separator := range []string{"\n", " "} {
		if at := strings.LastIndex(head, separator); at > len(head)/2 {
			head = head[:at]
			break
		}
	}
	for _, pair := range []string{"<>", "&;"} {
		if at := strings.LastIndexByte(head, pair[0]); at > max(len(fence)+1, strings.LastIndexByte(head, pair[1])) {
			head = head[:at]
		}
	}

	rest = strings.TrimLeft(text[len(head):], "\n")
	if strings.Count(head, fence)%2 == 1 {
		return head + "\n" + fence, fence + "\n" + rest
	}
	return head, rest
}

func shorten(text string, n int) string {
	if head, rest := cut(text, n); rest != "" {
		return head + " …"
	}
	return text
}
