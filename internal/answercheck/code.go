package answercheck

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/mdscan"
)

var (
	// delimiterRow matches a line that may make a table of the lines around it.
	delimiterRow = lazyregexp.New(`^[\s>|:]*-[\s|:-]*$`)
	spacedMark   = lazyregexp.New(`[\[(] [^\[\]()\n]{1,30}[\])]`)
	pipe         = lazyregexp.New(`\\*\|`)
)

// codeBlockAt returns the code block at the start of text, or nil. Indented lines with citations are prose.
func (c *checker) codeBlockAt(text string) *mdscan.Block {
	block := mdscan.BlockAt(c.read, text)
	if block == nil || !block.Indented {
		return block
	}

	isOwn := func(citation string) bool { return !c.quotes(citation) }
	if slices.ContainsFunc(citedLine.FindAllString(block.Code, -1), isOwn) {
		return nil
	}
	return block
}

// codeBlock writes code as it is. Nothing in it is a link, so its URLs need no check, unless a client draws it.
func (r *markdownRewriter) codeBlock(block *mdscan.Block) {
	block.Code = r.restoreCode(block.Code)
	if r.isUnsafeDiagram(block) {
		block.Language = "text"
	}

	r.putChecked(block.Markdown(r.sent + r.text()))
	r.table = tableState{}
}

// restoreCode undoes the escapes of the prompt, also where the model has copied only their visible part.
func (c *checker) restoreCode(code string) string {
	return spacedMark.ReplaceAllStringFunc(Unescape(code), func(mark string) string {
		if c.quotes(mark[:1]+tokenEscape+mark[1:]) && !c.quotes(mark) {
			return mark[:1] + mark[2:]
		}
		return mark
	})
}

// tableState tells where a pipe in a code span or a link needs an escape. In a table it would end the cell, and the
// rest would be read as unchecked Markdown. Elsewhere a code span would show the escape.
type tableState struct {
	isOpen     bool // a table may have begun since the last blank line
	hasRawPipe bool // since then, a code span or a link has kept its pipe, so no table may begin
}

// mayCloseLink reports whether a code span could complete a link or its definition, which some parsers look for first.
func (r *markdownRewriter) mayCloseLink(span string) bool {
	return (r.inLabel || r.brackets > 0) && (strings.Contains(span, "](") || strings.Contains(span, "]:"))
}

// codeSpan writes a code span with its backticks.
func (r *markdownRewriter) codeSpan(span string) { r.putInOneCell(r.restoreCode(span)) }

// putInOneCell writes a checked code span or link, so that no table can split it at a pipe.
func (r *markdownRewriter) putInOneCell(span string) {
	if r.table.isOpen {
		span = pipe.ReplaceAllStringFunc(span, func(p string) string {
			if backslashes := len(p) - 1; backslashes%2 == 0 {
				return `\` + p
			}
			return p
		})
	} else if strings.Contains(span, "|") {
		r.table.hasRawPipe = true
	}
	r.putChecked(span)
}

// endLine follows paragraphs and tables after a line, whose output starts at from.
func (r *markdownRewriter) endLine(from int, startsLine bool) {
	r.checkURLs()
	written := string(r.out[from:])
	if startsLine && strings.Trim(written, " \t") == "" {
		r.table, r.brackets = tableState{}, 0
		return
	}

	for line := range strings.Lines(written) { // a formula has several
		if delimiterRow.MatchString(line) {
			if r.table.hasRawPipe {
				r.out = slices.Insert(r.out, from, '\n', '\n')
				r.checked = len(r.out)
			}
			r.table = tableState{isOpen: r.table.isOpen || strings.ContainsAny(line, "|:")}
		}
		from += len(line)
	}
}

// maskClosedCode overwrites the complete fenced blocks of text with spaces.
func maskClosedCode(text string) string {
	var out strings.Builder
	for part, block := range mdscan.Parts(text) {
		if block != nil && block.Closed {
			part = strings.Repeat(" ", len(part))
		}
		out.WriteString(part)
	}
	return out.String()
}
