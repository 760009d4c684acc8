package tools

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const readAbout = "Reads all or part of a document's text, by default from the position in the id, or one page of it. " +
	"The response has next_offset if more text follows."

const (
	readChars    = 12_000
	maxReadChars = 40_000
)

type readIn struct {
	ID       string `json:"id" jsonschema:"id of a document or passage, as another tool returned it"`
	Page     int32  `json:"page,omitempty" jsonschema:"read only this page, slide or sheet, counted from 1"`
	Offset   *int64 `json:"offset,omitempty" jsonschema:"byte offset to start at: 0 for the beginning, or next_offset to continue"`
	MaxChars int    `json:"max_chars,omitempty" jsonschema:"maximum characters to read (default 12000, at most 40000)"`
	Markdown bool   `json:"markdown,omitempty" jsonschema:"format headings and tables as Markdown"`
}

func (t *Set) read(ctx context.Context, in readIn) (*Result, error) {
	p, err := parse(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	if in.Page < 0 {
		return nil, mistaken("page must not be negative.")
	}
	if in.Page > 0 { // the id may be that of a passage on another page
		p.offset = 0
	}
	if in.Offset != nil {
		if p.offset = *in.Offset; p.offset < 0 {
			return nil, mistaken("offset must not be negative.")
		}
	}

	wanted, maxBytes := extent{p.offset, in.Page}, capped(in.MaxChars, readChars, maxReadChars)
	if t.Texts == nil {
		return t.readChunks(ctx, p.name(), wanted, maxBytes)
	}

	foundVersion, label := p.version, ""
	if in.Page > 0 {
		page, err := t.readChunks(ctx, p.name(), wanted, math.MaxInt32)
		if err != nil {
			return nil, err
		}
		first, last := page.Hits[0], page.Hits[len(page.Hits)-1]
		p = p.at(first.GetVersion(), max(p.offset, first.GetStart()))
		maxBytes = min(maxBytes, int(last.GetEnd()-p.offset))
		label = pageSuffix(first)
	}

	format := v1.TextFormat_TEXT_FORMAT_UNSPECIFIED
	if in.Markdown {
		format = v1.TextFormat_TEXT_FORMAT_MARKDOWN
	}
	part, err := t.formatted(ctx, p, maxBytes, format)
	if err != nil {
		return nil, err
	}
	part.was = foundVersion

	if part.total == 0 {
		return text(fmt.Sprintf("%s has no text, or is still being processed.", p.at(0, 0))), nil
	}
	if part.text == "" {
		return nil, mistaken("offset is past the end of the text (%d bytes).", part.total)
	}
	head := fmt.Sprintf("%s%s, bytes %d to %d of %d", p.at(part.version, 0), label, part.from, part.to, part.total)
	if part.next() > 0 {
		head += fmt.Sprintf("; next_offset: %d", part.next())
	}
	if note := part.changed(); note != "" {
		head += "\n" + note
	}

	links, err := t.linksIn(ctx, p.name(), part)
	if err != nil {
		return nil, err
	}
	return text(head + "\n\n" + part.text + links), nil
}

// capped clamps a requested size to a tool's limit.
func capped(asked, usual, most int) int {
	if asked <= 0 {
		return usual
	}
	return min(asked, most)
}

// part is a part of a document's text.
type part struct {
	text         string
	from, to     int64 // offsets into the plain text
	total        int64
	version, was int64 // that of the text, and the one that was found
}

// next returns the offset at which the text continues, or 0 at its end.
func (p part) next() int64 {
	if p.to < p.total && p.text != "" {
		return p.to
	}
	return 0
}

// changed warns that the document has changed since it was found; a previous text is kept only for minutes.
func (p part) changed() string {
	if p.was == 0 || p.was == p.version {
		return ""
	}
	return fmt.Sprintf(
		"The document has changed since the search: this is version %d, not %d. The passage may have moved or been removed.",
		p.version,
		p.was,
	)
}

func (p place) at(version, offset int64) place {
	p.version, p.offset = version, offset
	return p
}

// from reads a text from an offset on.
func (t *Set) from(ctx context.Context, p place, most int) (part, error) {
	return t.formatted(ctx, p, most, v1.TextFormat_TEXT_FORMAT_UNSPECIFIED)
}

func (t *Set) formatted(ctx context.Context, p place, most int, format v1.TextFormat) (part, error) {
	r, err := t.Texts.GetDocumentText(ctx, &v1.GetDocumentTextRequest{
		Name:     p.name(),
		Offset:   p.offset,
		MaxBytes: int32(most),
		Version:  p.version,
		Format:   format,
	})
	if err != nil {
		return part{}, err
	}
	out := part{
		text:    r.GetText(),
		from:    r.GetOffset(),
		to:      r.GetOffset() + int64(len(r.GetText())),
		total:   r.GetTotalBytes(),
		version: r.GetVersion(),
		was:     p.version,
	}
	if r.GetFormat() == v1.TextFormat_TEXT_FORMAT_MARKDOWN {
		out.text, out.to = strings.TrimLeft(out.text, "\n"), cmp.Or(r.GetNextOffset(), out.total)
	}
	return out, nil
}

// part reads a whole text or, if that is too long, the context of a position in it.
func (t *Set) part(ctx context.Context, p place, most int) (part, error) {
	whole, err := t.from(ctx, p.at(p.version, 0), most)
	if err != nil || whole.next() == 0 || p.offset == 0 || p.offset >= whole.total {
		return whole, err
	}
	// Include some text before the passage, starting at a line boundary.
	const before = 2_000
	around, err := t.from(ctx, p.at(p.version, max(0, p.offset-before)), most)
	if cut := strings.IndexByte(around.text, '\n') + 1; err == nil && around.from > 0 && cut > 0 && cut <= before {
		around.from, around.text = around.from+int64(cut), around.text[cut:]
	}
	return around, err
}
