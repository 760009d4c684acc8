package core

import (
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// ContextCheckInterval is the number of blocks between two checks for cancellation.
const ContextCheckInterval = 256

// Builder assembles the text and blocks of a result, for formats whose text is extracted from the source rather
// than being the source itself.
type Builder struct {
	Job    *Job
	Text   strings.Builder
	Blocks []pipeline.Block
	Page   int // page number of new blocks

	Anchors map[int]string // see [pipeline.Parsed]; nil if they are not wanted

	Pictures *Pictures // receives the pictures of a web page; nil if they are not wanted

	listing bool // a code block that follows another continues it on the next line
}

// NewBuilder returns an empty builder.
func (j *Job) NewBuilder() *Builder { return &Builder{Job: j} }

// Add appends one block, unless its text is empty. Consecutive list items and lines of code are separated by a
// newline, and all other blocks by a blank line.
func (b *Builder) Add(kind pipeline.BlockKind, level int, text string) error {
	text = StripControl(strings.ToValidUTF8(text, "\uFFFD"))
	if kind == pipeline.BlockCode {
		text = strings.TrimRight(strings.TrimLeft(text, "\r\n"), " \t\r\n\f")
		if strings.TrimSpace(text) == "" {
			return nil
		}
	} else if text = strings.TrimSpace(text); text == "" {
		return nil
	}
	lim := b.Job.Limits
	if len(b.Blocks) >= lim.Blocks || b.Text.Len()+len(text)+2 > lim.TextBytes {
		return TextTooLarge(lim)
	}
	if len(b.Blocks)%ContextCheckInterval == 0 {
		if err := b.Job.CheckContext(); err != nil {
			return err
		}
	}
	if n := len(b.Blocks); n > 0 {
		b.Text.WriteByte('\n')
		if kind != b.Blocks[n-1].Kind || kind != pipeline.BlockListItem && (kind != pipeline.BlockCode || !b.listing) {
			b.Text.WriteByte('\n')
		}
	}
	start := b.Text.Len()
	b.Text.WriteString(text)
	b.Blocks = append(b.Blocks, pipeline.Block{Kind: kind, Level: level, Start: start, End: b.Text.Len(), Page: b.Page})
	return nil
}

// CodeLine adds one line of code, for sources that store each line as a paragraph. Consecutive lines are merged
// into one block.
func (b *Builder) CodeLine(text string) error {
	n := len(b.Blocks)
	b.listing = true
	err := b.Add(pipeline.BlockCode, 0, text)
	b.listing = false
	if n > 0 && len(b.Blocks) > n && b.Blocks[n-1].Kind == pipeline.BlockCode {
		b.Blocks[n-1].End = b.Blocks[n].End
		b.Blocks = b.Blocks[:n]
	}
	return err
}

// Paragraph adds a paragraph.
func (b *Builder) Paragraph(text string) error { return b.Add(pipeline.BlockParagraph, 0, text) }

// Heading adds a heading, with its level clamped to 1 to 6.
func (b *Builder) Heading(level int, text string) error {
	return b.Add(pipeline.BlockHeading, min(max(level, 1), 6), Collapse(text))
}

// NextPage starts a page, slide, sheet or chapter.
func (b *Builder) NextPage() error {
	b.Page++
	if b.Page > b.Job.Limits.Pages {
		return TooManyPages(b.Job.Limits)
	}
	return b.Job.CheckContext()
}

// Done returns the result with its detected language. Readers override that if the file declares one.
func (b *Builder) Done(mediaType string) *pipeline.Parsed {
	text := b.Text.String()
	return &pipeline.Parsed{
		MediaType: mediaType,
		Text:      text,
		Blocks:    b.Blocks,
		Pages:     b.Page,
		Language:  LanguageOf(text),
		Metadata:  map[string]string{},
	}
}

// TooManyPages is the error for exceeding Limits.Pages.
func TooManyPages(l Limits) error {
	return Failf(ReasonTooManyPages, "the file has more than %d pages, slides or sheets", l.Pages)
}

// Collapse trims s and replaces each run of white space with one space.
func Collapse(s string) string { return strings.Join(strings.Fields(s), " ") }

// DoneText is [Builder.Done] for a text format. It also sets the title, the charset and the decoding warnings.
func (b *Builder) DoneText(mediaType string, t Decoded, title string) *pipeline.Parsed {
	out := b.Done(mediaType)
	out.Charset, out.Warnings = t.Charset, t.Warnings
	out.Title = Collapse(StripControl(strings.ToValidUTF8(title, "\uFFFD")))
	return out
}
