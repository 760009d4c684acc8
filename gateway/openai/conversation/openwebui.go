package conversation

import (
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Open WebUI parses attached files itself. It puts their text into a prompt template, which precedes the last user
// message, or follows the system message.
const (
	templateStart = "### Task:"
	contextStart  = "<context>"
	contextEnd    = "</context>"
)

var (
	// sourcesStart recognizes a template that an admin has reworded.
	sourcesStart = lazyregexp.New(`<context>\s*<source id="\d+"`)
	// sourceTag matches a passage. Its groups are the attributes, which are equal within a file, and the text.
	sourceTag  = lazyregexp.New(`(?s)<source((?: [^\n>]*)?)>(.*?)</source>\s*(?:\n|$)`)
	sourceName = lazyregexp.New(` name="([^"]+)"`)
)

// splitContext separates a message's own words from the text of the files in it, which is "" if there is none.
func splitContext(message string) (own, context string) {
	start, end := strings.Index(message, contextStart), strings.LastIndex(message, contextEnd)
	if at := sourcesStart.FindStringIndex(message); at != nil {
		start = at[0]
	} else if !strings.HasPrefix(message, templateStart) {
		return message, ""
	}
	if end < 0 || end < start {
		return message, ""
	}

	if start >= 0 {
		context = message[start+len(contextStart) : end]
	}

	// Nothing marks the beginning of a reworded template, so its instructions stay.
	before, _, _ := strings.Cut(message[:max(start, 0)], templateStart)
	after := message[end+len(contextEnd):]
	if _, query, isTagged := strings.Cut(after, "<user_query>"); isTagged { // older templates
		after, _, _ = strings.Cut(query, "</user_query>")
	}
	return strings.TrimSpace(before + after), context
}

// contextAttachments returns one attachment for each file in a context. None of them fails the question, because Open
// WebUI sends them with every question of a chat.
func contextAttachments(context string) (out []*v1.Attachment) {
	const maxPassages = 10_000

	var sources []string
	texts := make(map[string][]string)
	add := func(source, text string) {
		if strings.TrimSpace(text) == "" {
			return
		}
		if texts[source] == nil {
			sources = append(sources, source)
		}
		texts[source] = append(texts[source], text)
	}

	done := 0
	for _, m := range sourceTag.FindAllStringSubmatchIndex(context, maxPassages) {
		add("", context[done:m[0]])
		add(context[m[2]:m[3]], context[m[4]:m[5]])
		done = m[1]
	}
	add("", context[done:])

	for _, source := range sources {
		var name string
		if m := sourceName.FindStringSubmatch(source); m != nil {
			name = m[1]
		}
		out = append(out, &v1.Attachment{
			Name:       attachmentName(name),
			Text:       strings.Join(texts[source], "\n\n"),
			BestEffort: true,
		})
	}
	return out
}
