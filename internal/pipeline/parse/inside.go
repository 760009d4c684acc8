package parse

import (
	"bytes"

	"granary.dev/granary/internal/pipeline"
)

// maxInside is how deep files may lie in one another: a sheet in a letter in a forwarded mail.
const maxInside = 8

func tooDeepInside() error {
	return failf(ReasonTooDeep, "embedded files are nested more than %d levels deep", maxInside)
}

// parseInside parses a file that lies in the source, such as an attachment or a body in HTML.
// All of them together count against the limit of what a source unpacks to.
func (j *job) parseInside(name, mediaType string, data []byte) (*pipeline.Parsed, error) {
	if j.depth >= maxInside {
		return nil, tooDeepInside()
	}
	if err := j.countInside(int64(len(data))); err != nil {
		return nil, err
	}
	inner := *j
	inner.in.Name, inner.in.MediaType, inner.in.Data, inner.in.Size = name, mediaType, bytes.NewReader(data), int64(len(data))
	inner.zip, inner.ole, inner.depth = nil, nil, j.depth+1
	k, err := inner.detect()
	if err != nil {
		return nil, err
	}
	return inner.run(k)
}

// include adds the blocks of a file that lies in the source, its headings so many levels lower.
func (b *builder) include(p *pipeline.Parsed, lower int) error {
	for _, block := range p.Blocks {
		level := block.Level
		if level > 0 {
			level = min(level+lower, 6)
		}
		n := len(b.blocks)
		if err := b.add(block.Kind, level, p.Text[block.Start:block.End]); err != nil {
			return err
		}
		if block.Header > 0 && len(b.blocks) > n && b.blocks[n].End-b.blocks[n].Start == block.End-block.Start {
			b.blocks[n].Header = b.blocks[n].Start + block.Header - block.Start
		}
	}
	return nil
}
