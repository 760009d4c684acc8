package conversation

import (
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/attachment"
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
	// sourcesStart recognizes a template that an admin has reworded, even one without the context's tags.
	sourcesStart = lazyregexp.New(`<context>\s*<source id="\d+"|<source id="1"[^\n]* resource-id="`)
	sourcesEnd   = lazyregexp.New(`</source>\s*</context>`)

	// sourceTag matches a passage. Its groups are the attributes, which are equal within a file, and the text.
	sourceTag  = lazyregexp.New(`(?s)<source((?: [^\n>]*)?)>(.*?)</source>\s*(?:\n|$)`)
	sourceName = lazyregexp.New(` name="([^"]+)"`)
	sourceID   = lazyregexp.New(`(?m)^\s*<source id="(\d+)"`)

	// fileList precedes the words of each message that came with files. It has their ids, for Open WebUI's own tools.
	fileList = lazyregexp.New(`^(\s*)<attached_files>\n(?:<file [^\n]*/>\n)+</attached_files>\s*`)
)

// maxPassages bounds the work for one context.
const maxPassages = 10_000

// excerpts are the passages that Open WebUI has chosen from the files of a chat.
type excerpts struct {
	attachments []*v1.Attachment
	sources     int      // how many numbers it has given out
	listed      []string // the names of the files that came with this message
}

// cutFileList removes the list of files from the start of a user's words, and returns their names.
func cutFileList(words string) (rest string, names []string) {
	m := fileList.FindStringSubmatch(words)
	if m == nil {
		return words, nil
	}

	for _, name := range sourceName.FindAllStringSubmatch(m[0], attachment.MaxFiles) {
		names = append(names, attachmentName(name[1]))
	}
	return m[1] + words[len(m[0]):], names
}

// cutExcerpts separates a message's own words from the template with the text of files, and from their list.
func cutExcerpts(message string) (own string, out excerpts) {
	start, end, found := findContext(message)
	if !found {
		own, out.listed = cutFileList(message)
		return own, out
	}

	context := strings.TrimSuffix(strings.TrimPrefix(message[start:end], contextStart), contextEnd)
	out.attachments, out.sources = contextAttachments(context), countSources(context)

	// Nothing marks the beginning of a reworded template, so its instructions stay.
	before, _, _ := strings.Cut(message[:start], templateStart)
	after := message[end:]
	if _, query, isTagged := strings.Cut(after, "<user_query>"); isTagged { // older templates
		after, _, _ = strings.Cut(query, "</user_query>")
	}
	after, out.listed = cutFileList(after)
	return strings.TrimSpace(before + after), out
}

// findContext returns where the text of the files is in a message, with the tags around it.
func findContext(message string) (start, end int, found bool) {
	if start = indexOfSources(message); start >= 0 {
		end = endOfSources(message)
		return start, end, end > start
	}

	// Older versions number no sources. People write prompts with the same heading and tags, but then their question
	// precedes the context, or nothing follows it.
	start, end = strings.Index(message, contextStart), strings.LastIndex(message, contextEnd)
	if !strings.HasPrefix(message, templateStart) || start < 0 || end < start {
		return 0, 0, false
	}
	end += len(contextEnd)
	return start, end, !strings.Contains(message[:start], "?") && strings.TrimSpace(message[end:]) != ""
}

// indexOfSources returns where [sourcesStart] matches, or -1. It searches only around the first tag, because a regular
// expression takes seconds for a long message.
func indexOfSources(message string) int {
	const window = 64 << 10

	tag := strings.Index(message, `<source id="`)
	if tag < 0 {
		return -1
	}

	from := max(0, tag-window)
	if at := sourcesStart.FindStringIndex(message[from:min(len(message), tag+window)]); at != nil {
		return from + at[0]
	}
	return -1
}

// endOfSources takes the last end that it finds, because a file can have the same tags, and its text must not become
// the question. It returns 0 if there is none.
func endOfSources(message string) int {
	if ends := sourcesEnd.FindAllStringIndex(message, -1); len(ends) > 0 {
		return ends[len(ends)-1][1]
	}
	for _, tag := range []string{contextEnd, "</source>"} {
		if at := strings.LastIndex(message, tag); at >= 0 {
			return at + len(tag)
		}
	}
	return 0
}

// startsWithExcerpts tells a question with files from a task, which has the same heading. A task may quote excerpts
// too, but only within its chat.
func startsWithExcerpts(message string) bool {
	head, _, _ := strings.Cut(message, "<chat_history>")
	return indexOfSources(head) >= 0
}

// countSources follows the ids of a context, which count up from 1. A tag in the text of a file is thus passed over.
func countSources(context string) (count int) {
	for _, m := range sourceID.FindAllStringSubmatchIndex(context, maxPassages) {
		if context[m[2]:m[3]] == strconv.Itoa(count+1) {
			count++
		}
	}
	return count
}

// contextAttachments returns one attachment for each file in a context. None of them fails the question, because Open
// WebUI sends them with every question of a chat.
func contextAttachments(context string) (out []*v1.Attachment) {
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
			Excerpts:   true,
		})
	}
	return out
}
