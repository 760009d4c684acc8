// Package pagetext checks an LLM's transcription of a page against the text that was extracted from it, and puts it
// in the place of that text.
//
// No extracted sentence is lost: a reply that lacks much is rejected, and what an accepted one lacks is kept after it.
// The package is pure. It runs outside of the sandbox, so it reads a reply line by line instead of parsing it.
package pagetext

import (
	"html"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// block is a block with its text. Its offsets are not set, and Header counts from its start.
type block struct {
	pipeline.Block
	text string
}

// rewrites turn the markup of a reply into plain lines of Markdown. Models write tables in HTML even if asked not to,
// and those of the Docling family write DocTags.
var rewrites = []struct {
	pattern *lazyregexp.Regexp
	with    string
}{
	{lazyregexp.New("(?m)^ *```.*$|<\\|\\w+\\|>|<end_of_utterance>|<!--.*?-->"), ""},

	{lazyregexp.New(`<(?:title|section_header_level_\d|h\d)>(?:<loc_\d+>)*`), "\n\n## "},
	{lazyregexp.New(`<(?:list_item|li)>(?:<loc_\d+>)*(?:[-•·] )?`), "\n- "},
	{lazyregexp.New(`<checkbox_selected>(?:<loc_\d+>)*`), "\n\n☒ "},
	{lazyregexp.New(`<checkbox_unselected>(?:<loc_\d+>)*`), "\n\n☐ "},
	{lazyregexp.New(`\s*</t[dh]>\s*|</?(?:b|i|u|em|strong)>|\s*</?t(?:head|body)>\s*`), ""},
	{lazyregexp.New(`<(?:[felux]cel|[cr]hed|srow)>|<t[dh]\b[^>]*>\s*`), "| "},
	{lazyregexp.New(`\s*<tr\b[^>]*>\s*`), ""},
	{lazyregexp.New(`<nl>|</tr>`), " |\n"},
	{lazyregexp.New(`<br ?/?>`), " "},
	{lazyregexp.New(`(?:<loc_\d+>)+|<(?:table|div|p) [^>]*>|</?(?:` + blockTags + `)>`), "\n\n"},

	// A page shows no addresses behind its text, so these are invented.
	{lazyregexp.New(`!\[[^\[\]\n]*\]\([^()\n]*\)`), ""},
	{lazyregexp.New(`\[([^\[\]\n]*)\]\(\w+:[^()\n]*\)`), "$1"},

	{lazyregexp.New(`(^|[^*])\*\*([^*\s][^*\n]*)\*\*`), "$1$2"},
	{lazyregexp.New(`\\([$%&_*#.])`), "$1"},
}

const blockTags = `doctag|text|title|section_header_level_\d|page_(?:header|footer|break)|(?:un)?ordered_list|` +
	`list_item|checkbox_\w+|otsl|caption|footnote|picture|logo|other|formula|code|table|div|p|h\d|[ou]l|li`

var (
	headingLine = lazyregexp.New(`^(#{1,6}) +(.+)`)
	listLine    = lazyregexp.New(`^(?:[-*+•]|\d{1,3}[.)]) `)
	ruleLine    = lazyregexp.New(`^[|: ]*--[-|: ]*$`)
)

// blocksOf returns the blocks of a reply, in the form that the PDF parser gives them.
func blocksOf(reply string) (blocks []block) {
	for _, r := range rewrites {
		reply = r.pattern.ReplaceAllString(reply, r.with)
	}
	reply = core.StripControl(strings.ToValidUTF8(html.UnescapeString(reply), "\uFFFD"))

	isOpen := false // the next line may continue the last block
	for line := range strings.Lines(reply) {
		line = core.Collapse(line)
		next, last := blockOf(line), len(blocks)-1
		hasLines := next.Kind == pipeline.BlockTable || next.Kind == pipeline.BlockParagraph

		switch {
		case ruleLine.MatchString(line):
			if isOpen && blocks[last].Kind == pipeline.BlockTable && blocks[last].Header == 0 {
				blocks[last].Header = len(blocks[last].text)
			}
		case line == "":
			isOpen = false
		case strings.Trim(next.text, "| ") == "":
		case isOpen && hasLines && blocks[last].Kind == next.Kind:
			blocks[last].text += "\n" + next.text
		default:
			blocks, isOpen = append(blocks, next), true
		}
	}
	return blocks
}

func blockOf(line string) block {
	b := block{text: line}
	switch heading := headingLine.FindStringSubmatch(line); {
	case heading != nil:
		b.Kind, b.Level, b.text = pipeline.BlockHeading, len(heading[1]), heading[2]
	case strings.HasPrefix(line, "|"):
		cells := strings.TrimSuffix(line[1:], "|")
		b.Kind, b.text = pipeline.BlockTable, core.Collapse(strings.ReplaceAll(cells, "|", " | "))
	case listLine.MatchString(line):
		b.Kind = pipeline.BlockListItem
	}
	return b
}

func textOf(blocks []block) string {
	var text strings.Builder
	for _, b := range blocks {
		text.WriteString(b.text + "\n")
	}
	return text.String()
}
