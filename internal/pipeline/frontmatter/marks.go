package frontmatter

import (
	"regexp"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/draftmark"
)

// Some front matter stays part of the text. Only its marks of a draft are read.

// MarkPrefix starts the keys of metadata that mark a page other than Markdown as a draft. It tells them from a
// file's properties, such as the status of a Word document.
const MarkPrefix = "front_matter."

// HasBlock reports whether [DraftMarks] has a block to parse.
func HasBlock(src string) bool { return End(skipComments(src)) > 0 }

// DraftMarks returns the fields that mark a draft in a closed block, which may follow blank lines and HTML comments.
func DraftMarks(src string) []Field {
	if !HasBlock(src) {
		return nil
	}

	return slices.DeleteFunc(Read(skipComments(src)).Fields, func(f Field) bool {
		mark, isMark := draftmark.Named(f.Name)
		value, _, _ := strings.Cut(f.Text, " #")
		return !isMark || !slices.ContainsFunc(strings.Split(value, ","), mark.Matches)
	})
}

// skipComments returns a text without its leading white space and HTML comments.
func skipComments(src string) string {
	for {
		if src = strings.TrimSpace(src); !strings.HasPrefix(src, "<!--") {
			return src
		}
		_, src, _ = strings.Cut(src, "-->")
	}
}

// misplacedMarks returns the marks of a Markdown text that does not begin with a closed block.
func misplacedMarks(src string) []Field {
	top := skipComments(src[:min(len(src), maxParsedBytes)])
	if HasBlock(top) {
		return DraftMarks(top)
	}
	return withDraftMarks(nil, misplacedBlock(top)+bareHeader(top))
}

var headerKey = regexp.MustCompile(`^([\w-]+) *:`)

// bareHeader returns the top-level lines of a header without an opening line. Hexo ends it with "---". Pelican ends it
// with a blank line and requires a title, which tells it from prose and mail.
func bareHeader(top string) string {
	var keys strings.Builder
	pelican, hasTitle, isFirstParagraph := "", false, true
	for line := range strings.Lines(top) {
		switch key := headerKey.FindStringSubmatch(line); {
		case key != nil:
			keys.WriteString(line)
			hasTitle = hasTitle || strings.EqualFold(key[1], "title")
			if hasTitle && isFirstParagraph {
				pelican = keys.String()
			}
		case strings.HasPrefix(line, "---") && (hasTitle || isFirstParagraph):
			return keys.String()
		case strings.TrimSpace(line) == "":
			isFirstParagraph = false
		case keys.Len() == 0 || !strings.ContainsAny(line[:1], " \t-#"):
			return pelican
		}
	}
	return pelican
}
