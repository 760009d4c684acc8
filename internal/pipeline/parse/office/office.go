package office

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// officeReader is the state that all readers of this package share: warnings and the text budget.
type officeReader struct {
	hasScan      bool  // see [officeReader.warnOfScan]
	hiddenSlides []int // their page numbers

	job       *core.Job
	warnings  []string
	textBytes int             // bytes of text so far, including text buffered for cells, boxes and notes
	visited   map[string]bool // parts and repeating texts that were read
}

func newOfficeReader(j *core.Job) *officeReader {
	return &officeReader{job: j, visited: map[string]bool{}}
}

const (
	maxOfficeWarnings = 20

	warnOfficeHidden  = "hidden text was skipped"
	warnOfficeRuby    = "phonetic guides (ruby text) were skipped"
	warnOfficeChanges = "tracked changes were read as if all were accepted"
)

func (o *officeReader) warn(warning string) {
	switch {
	case slices.Contains(o.warnings, warning):
	case len(o.warnings) < maxOfficeWarnings:
		o.warnings = append(o.warnings, warning)
	case len(o.warnings) == maxOfficeWarnings:
		o.warnings = append(o.warnings, "more content was skipped than is listed here")
	}
}

// warnOfHiddenSlides names the slides that the show skips. They stay in the text, because they often hold the details.
func (o *officeReader) warnOfHiddenSlides() {
	if o.hiddenSlides != nil {
		pages := pipeline.PageNumbers(o.hiddenSlides)
		o.warnings = append(o.warnings, "the text of hidden slides is searchable: "+pages)
	}
}

// countText counts text against the limit as soon as it is produced, because it may be buffered long before it
// reaches the builder.
func (o *officeReader) countText(bytes int) error {
	o.textBytes += bytes
	if o.textBytes > o.job.Limits.TextBytes {
		return core.TextTooLarge(o.job.Limits)
	}
	return nil
}

// firstVisit records key, and reports whether it is new.
func (o *officeReader) firstVisit(key string) bool {
	was := o.visited[key]
	o.visited[key] = true
	return !was
}

// skipOnError turns the failure of an optional part into a warning. It returns errors that affect the whole source,
// such as a timeout or an exceeded limit.
func (o *officeReader) skipOnError(what string, err error) error {
	e, ok := errors.AsType[*pipeline.Error](err)
	if !ok ||
		slices.Contains([]string{core.ReasonTimeout, core.ReasonTextTooLarge, core.ReasonArchiveTooLarge}, e.Reason) {
		return err
	}
	o.warn(fmt.Sprintf("%s was skipped: %s", what, e.Message))
	return nil
}

// includeWithoutHeadings adds the blocks of p with its headings turned into paragraphs, so that they do not start a
// section of the surrounding text.
func includeWithoutHeadings(b *core.Builder, p *pipeline.Parsed) error {
	for i := range p.Blocks {
		if block := &p.Blocks[i]; block.Kind == pipeline.BlockHeading {
			block.Kind, block.Level = pipeline.BlockParagraph, 0
		}
	}
	return b.Include(p, 0)
}

// contentOf returns the content of a temporary builder, so that another builder can include it.
func contentOf(b *core.Builder) *pipeline.Parsed {
	return &pipeline.Parsed{Text: b.Text.String(), Blocks: b.Blocks}
}

// note adds the body of a note or comment as one labeled paragraph.
func note(b *core.Builder, label string, body *core.Builder) error {
	if len(body.Blocks) == 0 {
		return nil
	}
	defer b.LinkText(b.Text.Len(), body.Linked())
	return b.Paragraph(label + " " + strings.ReplaceAll(body.Text.String(), "\n\n", "\n"))
}

func officeCommentLabel(label, author string) string {
	if author = core.Collapse(author); author == "" {
		return label + ":"
	}
	return label + " (" + author + "):"
}

// officeAltText returns an image's alternative text, or "" if that is machine-generated or only a file name.
func officeAltText(text string) string {
	text = core.Collapse(text)
	lower := strings.ToLower(text)
	made := strings.Contains(lower, "automatically generated") || strings.Contains(lower, "ai-generated")
	file := slices.Contains(
		strings.Fields(".png .jpg .jpeg .gif .bmp .tif .tiff .wmf .emf .svg .pdf .eps"),
		path.Ext(lower),
	)
	if made || file || strings.Contains(text, `\`) || strings.Contains(text, "://") ||
		!strings.Contains(text, " ") && len(text) == len([]rune(text)) {
		return ""
	}
	return text
}

// officeBlockKind detects quotations and code by their lowercase style name.
func officeBlockKind(style string) pipeline.BlockKind {
	for word := range strings.FieldsSeq(style) {
		switch word {
		case "quote", "quotation", "quotations", "blockquote":
			return pipeline.BlockQuote
		case "code", "sourcecode", "codeblock", "preformatted":
			return pipeline.BlockCode
		}
	}
	return pipeline.BlockParagraph
}

// officeParagraph is a paragraph of a text document, with its styles resolved.
type officeParagraph struct {
	text  string
	links []pipeline.Link // in text
	label string          // its number, as in "2.1"
	style string          // name of the style in lower case
	level int             // of a heading
	list  bool
}

// officeTitle holds the candidates for a document's title: the first paragraph in the Title style, and the
// first top-level heading.
type officeTitle struct{ styled, heading string }

func (t *officeTitle) consider(p officeParagraph) {
	switch {
	case p.style == "title" && t.styled == "":
		t.styled = core.Collapse(core.StripControl(p.text))
	case p.level == 1 && t.heading == "":
		t.heading = core.Collapse(core.StripControl(p.text))
	}
}

func (p officeParagraph) addTo(b *core.Builder) error {
	text := p.text
	if strings.TrimSpace(text) == "" {
		return nil
	}
	if p.label != "" {
		text = p.label + " " + strings.TrimSpace(text)
	}
	defer b.LinkText(b.Text.Len(), core.LinkedText{Text: p.text, Links: p.links})

	kind := officeBlockKind(p.style)
	switch {
	case p.level > 0:
		return b.Heading(p.level, text)
	case p.list:
		kind = pipeline.BlockListItem
	case kind == pipeline.BlockCode:
		return b.CodeLine(text)
	}
	return b.Add(kind, 0, text)
}

// addMargin adds the paragraphs of a header or footer that have not been added before. It skips bare page numbers.
func (o *officeReader) addMargin(b, body *core.Builder) error {
	p := contentOf(body)
	p.Blocks = slices.DeleteFunc(p.Blocks, func(block pipeline.Block) bool {
		text := p.Text[block.Start:block.End]
		number := strings.Trim(text, " \t-–—/|.")
		return len(number) <= 3 && strings.Trim(number, "0123456789") == "" || !o.firstVisit("margin "+text)
	})
	return includeWithoutHeadings(b, p)
}
