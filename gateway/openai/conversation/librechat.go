package conversation

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// LibreChat's "Upload as Text" puts the whole text of files into one code block before the user's words.
const (
	fence        = "```"
	inlinedStart = "Attached document(s):\n" + fence + "md"
)

var (
	// inlinedHeading starts a file in that block. Its group is the name.
	inlinedHeading = lazyregexp.New(`(?:^|\n\n\n---\n\n)# "([^\n]*)"\n`)
	// inlinedEnd may end the block. The files and the user's words can have such lines too.
	inlinedEnd = lazyregexp.New(`(?m)\n\n` + fence + `$`)
)

// cutInlinedFiles separates LibreChat's files from the rest of a message.
func cutInlinedFiles(message string) (rest string, files []*file) {
	const maxFiles = 1000

	// Anywhere but at the start of a line, somebody is only quoting it.
	before, block, found := strings.Cut(message, inlinedStart)
	if !found || before != "" && !strings.HasSuffix(before, "\n") || !strings.HasPrefix(block, `# "`) {
		return message, nil
	}
	block, after := cutAtClosingFence(block)

	headings := inlinedHeading.FindAllStringSubmatchIndex(block, maxFiles)
	if len(headings) == 0 || headings[0][0] > 0 {
		return message, nil
	}
	for i, heading := range headings {
		end := len(block)
		if i+1 < len(headings) {
			end = headings[i+1][0]
		}
		if text := block[heading[1]:end]; strings.TrimSpace(text) != "" {
			files = append(files, &file{name: block[heading[2]:heading[3]], text: text})
		}
	}
	return strings.TrimSpace(before + after), files
}

// cutAtClosingFence ends the block at the last fence after which all code blocks are complete. Those are the user's.
// In doubt the block is too long, because a question is logged and a file is not.
func cutAtClosingFence(text string) (block, after string) {
	fencesAfter, counted := 0, len(text)
	for i, at := range slices.Backward(inlinedEnd.FindAllStringIndex(text, -1)) {
		fencesAfter += strings.Count(text[at[1]:counted], "\n"+fence)
		counted = at[1]

		if fencesAfter%2 == 0 || i == 0 {
			return text[:at[0]+1], text[at[1]:]
		}
	}
	return text, ""
}
