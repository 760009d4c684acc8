package parse

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/unpack"
)

// parseArchive returns an archive's media type and no text, because ingestion turns each of its files into a
// document. The files of an attached archive become part of their email instead.
func parseArchive(j *core.Job) (*pipeline.Parsed, error) {
	if j.Depth > 0 {
		return parseAttachedArchive(j)
	}
	return &pipeline.Parsed{
		MediaType: pipeline.ArchiveType(j.Head),
		Metadata:  map[string]string{},
		Warnings:  []string{"this is an archive; when it is added, each file in it becomes a document"},
	}, nil
}

// parseAttachedArchive returns the text of each file, with its name as a heading. An unreadable file causes a
// warning.
func parseAttachedArchive(j *core.Job) (*pipeline.Parsed, error) {
	limits := unpack.DefaultLimits()
	limits.Files = min(1000, j.Limits.ArchiveEntries)
	limits.TotalBytes = min(j.Limits.ArchiveEntryBytes, j.Limits.ArchiveTotalBytes-*j.EmbeddedBytes)
	archive, err := unpack.Open(j.Ctx, unpack.Source{
		Name:       j.In.Name,
		Data:       j.In.Data,
		Size:       j.In.Size,
		Limits:     limits,
		NewScratch: func() (unpack.Scratch, error) { return &memoryScratch{}, nil },
	})
	if err != nil {
		return nil, err
	}
	b, warnings := j.NewBuilder(), archive.Warnings()
	err = archive.Each(j.Ctx, func(m unpack.Member) error {
		data, err := io.ReadAll(m.Body)
		if err != nil {
			return err
		}
		p, err := j.ParseEmbedded(m.Name, "", data)
		if failure, ok := errors.AsType[*pipeline.Error](err); ok {
			warnings = append(warnings, fmt.Sprintf("%.80q was skipped: %s", m.Name, failure.Message))
			return j.CheckContext()
		}
		if err != nil {
			return err
		}
		for _, warning := range p.Warnings {
			warnings = append(warnings, fmt.Sprintf("%.80q: %s", m.Name, warning))
		}
		if err := b.Heading(1, m.Name); err != nil {
			return err
		}
		return b.Include(p, 1)
	})
	if err != nil {
		return nil, err
	}
	out := b.Done(core.TypePlain)
	out.Warnings = warnings
	return out, nil
}

// memoryScratch holds a nested archive, because a parser writes no files.
type memoryScratch struct{ bytes.Buffer }

// ReadAt implements io.ReaderAt.
func (s *memoryScratch) ReadAt(p []byte, offset int64) (int, error) {
	return bytes.NewReader(s.Bytes()).ReadAt(p, offset)
}

// Remove implements [unpack.Scratch].
func (s *memoryScratch) Remove() error { return nil }
