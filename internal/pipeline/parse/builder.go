package parse

import (
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// aliveEvery is how many blocks pass between two looks at the context.
const aliveEvery = 256

// builder collects the text of formats whose text is not the source itself.
type builder struct {
	job    *job
	text   strings.Builder
	blocks []pipeline.Block
	page   int // page given to new blocks

	listing bool // code that follows code is its next line
}

func (j *job) newBuilder() *builder { return &builder{job: j} }

// add appends one block. Empty text adds nothing. Items of one list and lines
// of one listing stand on consecutive lines, all else is set apart.
func (b *builder) add(kind pipeline.BlockKind, level int, text string) error {
	text = stripControl(strings.ToValidUTF8(text, "\uFFFD"))
	if kind == pipeline.BlockCode {
		text = strings.TrimRight(strings.TrimLeft(text, "\r\n"), " \t\r\n\f")
		if strings.TrimSpace(text) == "" {
			return nil
		}
	} else if text = strings.TrimSpace(text); text == "" {
		return nil
	}
	lim := b.job.lim
	if len(b.blocks) >= lim.Blocks || b.text.Len()+len(text)+2 > lim.TextBytes {
		return textTooLarge(lim)
	}
	if len(b.blocks)%aliveEvery == 0 {
		if err := b.job.alive(); err != nil {
			return err
		}
	}
	if n := len(b.blocks); n > 0 {
		b.text.WriteByte('\n')
		if kind != b.blocks[n-1].Kind || kind != pipeline.BlockListItem && (kind != pipeline.BlockCode || !b.listing) {
			b.text.WriteByte('\n')
		}
	}
	start := b.text.Len()
	b.text.WriteString(text)
	b.blocks = append(b.blocks, pipeline.Block{Kind: kind, Level: level, Start: start, End: b.text.Len(), Page: b.page})
	return nil
}

// codeLine adds code of which each line is a paragraph of its own in the source:
// lines in a row make one block.
func (b *builder) codeLine(text string) error {
	n := len(b.blocks)
	b.listing = true
	err := b.add(pipeline.BlockCode, 0, text)
	b.listing = false
	if n > 0 && len(b.blocks) > n && b.blocks[n-1].Kind == pipeline.BlockCode {
		b.blocks[n-1].End = b.blocks[n].End
		b.blocks = b.blocks[:n]
	}
	return err
}

func (b *builder) paragraph(text string) error { return b.add(pipeline.BlockParagraph, 0, text) }

func (b *builder) heading(level int, text string) error {
	return b.add(pipeline.BlockHeading, min(max(level, 1), 6), collapse(text))
}

// nextPage starts a page, slide, sheet or chapter.
func (b *builder) nextPage() error {
	b.page++
	if b.page > b.job.lim.Pages {
		return tooManyPages(b.job.lim)
	}
	return b.job.alive()
}

// done makes the result. Language is detected unless declared.
func (b *builder) done(mediaType string) *pipeline.Parsed {
	text := b.text.String()
	return &pipeline.Parsed{
		MediaType: mediaType,
		Text:      text,
		Blocks:    b.blocks,
		Pages:     b.page,
		Language:  languageOf(text),
		Metadata:  map[string]string{},
	}
}

func tooManyPages(l Limits) error {
	return failf(ReasonTooManyPages, "the file has more than %d pages, slides or sheets", l.Pages)
}

// collapse makes every run of white space one space.
func collapse(s string) string { return strings.Join(strings.Fields(s), " ") }
