package core

import (
	"bytes"

	"granary.dev/granary/internal/pipeline"
)

// MaxEmbeddingDepth is the maximum nesting depth of embedded files, such as a spreadsheet in a document in a
// forwarded email.
const MaxEmbeddingDepth = 8

// EmbeddedTooDeep is the error for exceeding [MaxEmbeddingDepth].
func EmbeddedTooDeep() error {
	return Failf(ReasonTooDeep, "embedded files are nested more than %d levels deep", MaxEmbeddingDepth)
}

// ParseEmbedded parses an embedded file, such as an attachment or an HTML body. The total size of all embedded
// files counts against Limits.ArchiveTotalBytes.
func (j *Job) ParseEmbedded(name, mediaType string, data []byte) (*pipeline.Parsed, error) {
	if j.Depth >= MaxEmbeddingDepth {
		return nil, EmbeddedTooDeep()
	}
	if err := j.CountEmbedded(int64(len(data))); err != nil {
		return nil, err
	}
	inner := *j
	inner.In.Name = name
	inner.In.MediaType = mediaType
	inner.In.Data = bytes.NewReader(data)
	inner.In.Size = int64(len(data))
	inner.In.Rows = nil
	inner.Zip, inner.OLE, inner.Depth = nil, nil, j.Depth+1
	k, err := j.Detector(&inner)
	if err != nil {
		return nil, err
	}
	return inner.Run(k)
}

// Include appends the blocks of an embedded file, and demotes its headings by the given number of levels.
func (b *Builder) Include(p *pipeline.Parsed, demote int) error {
	for _, block := range p.Blocks {
		level := block.Level
		if level > 0 {
			level = min(level+demote, 6)
		}
		n, from := len(b.Blocks), b.Text.Len()
		if err := b.Add(block.Kind, level, p.Text[block.Start:block.End]); err != nil {
			return err
		}
		b.LinkText(from, LinkedText{p.Text[block.Start:block.End], block.Links})
		if len(b.Blocks) == n || b.Blocks[n].End-b.Blocks[n].Start != block.End-block.Start {
			continue
		}

		b.Blocks[n].Cells = block.Cells
		if block.Header > 0 {
			b.Blocks[n].Header = b.Blocks[n].Start + block.Header - block.Start
		}
	}
	return nil
}

// CountEmbedded counts the bytes of an embedded file against Limits.ArchiveTotalBytes.
func (j *Job) CountEmbedded(size int64) error {
	*j.EmbeddedBytes += size
	if *j.EmbeddedBytes > j.Limits.ArchiveTotalBytes {
		return Failf(ReasonArchiveTooLarge, "the embedded files total more than %d bytes", j.Limits.ArchiveTotalBytes)
	}
	return nil
}

// ReadsArchives reports whether the source may be an archive. One that is embedded in a document is not read.
func (j *Job) ReadsArchives() bool { return j.Depth == 0 || j.InMail }
