package textdoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// The limits of a chunk list. They equal those of granary.v1.ChunkList.
const (
	maxChunkText     = 16 << 10
	maxChunkHeadings = 6
	maxChunkHeading  = 512
	maxChunksTitle   = 1024
)

type suppliedChunk struct {
	Text     string   `json:"text"`
	Headings []string `json:"headings"`
	Page     int      `json:"page"`

	Vector json.RawMessage `json:"vector"`
}

// ParseChunks reads a list of chunks that the caller has made. Each chunk becomes one block.
func ParseChunks(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	var list struct {
		Title  string          `json:"title"`
		Chunks []suppliedChunk `json:"chunks"`
	}
	d := json.NewDecoder(strings.NewReader(t.Text))
	d.DisallowUnknownFields()
	if err := d.Decode(&list); err != nil {
		return nil, malformedChunks(describeJSONError(err))
	}
	switch _, err := d.Token(); {
	case !errors.Is(err, io.EOF):
		return nil, malformedChunks("there is text after the JSON object")
	case len(list.Chunks) == 0:
		return nil, malformedChunks("it has no chunks")
	case len(list.Title) > maxChunksTitle:
		return nil, malformedChunks(fmt.Sprintf("the title is longer than %d bytes", maxChunksTitle))
	}
	b, headings, pages := j.NewBuilder(), make([][]string, len(list.Chunks)), 0
	for i, c := range list.Chunks {
		if problem := c.check(j.Limits.Pages); problem != "" {
			return nil, malformedChunks(fmt.Sprintf("chunks[%d] %s", i, problem))
		}
		b.Page, pages = c.Page, max(pages, c.Page)
		if err := b.Paragraph(c.Text); err != nil {
			return nil, err
		}
		for _, h := range c.Headings {
			if h = core.Collapse(core.StripControl(h)); h != "" {
				headings[i] = append(headings[i], h)
			}
		}
	}
	out := b.DoneText(core.TypeChunks, t, list.Title)
	out.Pages, out.ChunkHeadings = pages, headings
	out.HasVectors = bytes.ContainsAny(list.Chunks[0].Vector, "0123456789")
	return out, nil
}

// check returns what is wrong with a chunk, or "".
func (c suppliedChunk) check(maxPage int) string {
	switch {
	case len(c.Text) > maxChunkText:
		return fmt.Sprintf("has %d bytes of text; the limit is %d", len(c.Text), maxChunkText)
	case strings.TrimSpace(core.StripControl(c.Text)) == "":
		return "has no text"
	case c.Page < 0 || c.Page > maxPage:
		return fmt.Sprintf("is on page %d; pages go from 1 to %d", c.Page, maxPage)
	case len(c.Headings) > maxChunkHeadings:
		return fmt.Sprintf("has %d headings; the limit is %d", len(c.Headings), maxChunkHeadings)
	}
	for _, h := range c.Headings {
		if len(h) > maxChunkHeading {
			return fmt.Sprintf("has a heading of %d bytes; the limit is %d", len(h), maxChunkHeading)
		}
	}
	return ""
}

func describeJSONError(err error) string {
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Sprintf(
			`unexpected %.40s near byte %d; the form is {"chunks": [{"text": "…", "headings": ["…"], "page": 1}]}`,
			e.Value,
			e.Offset,
		)
	}
	return fmt.Sprintf("%.100s", strings.TrimPrefix(err.Error(), "json: "))
}

func malformedChunks(why string) error {
	return core.Failf(core.ReasonMalformed, "the chunk list is invalid: %s", why)
}
