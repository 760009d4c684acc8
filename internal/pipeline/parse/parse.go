// Package parse turns a source file into text with structure.
//
// Authority: none. A parse is a pure function of the bytes, the declared names
// and the limits; it opens no file, no socket and runs no program. Sources are
// written by strangers, so every parser counts what it reads, what it unpacks
// and what it emits, and refuses with a [pipeline.Error] of a stable reason.
//
// Invariants, kept for every type (see [Check]):
//   - Parsed.Text is valid UTF-8 without control characters but tab, line feed,
//     carriage return and form feed;
//   - blocks lie inside the text, in order, without overlap, on rune borders,
//     and only white space lies outside of them;
//   - for plain text, Markdown and source code Text is the source itself: when
//     the source is clean UTF-8, offsets into Text are offsets into the source
//     (after a byte order mark, if there is one; a lone carriage return becomes
//     a line feed). Front matter is rewritten in its place; Base64 data, anchors
//     and the syntax of MDX are removed, which shifts offsets. In Markdown a block includes its markers
//     ("## ", "- ", "> ", the fences of code).
//
// This package detects the format and calls its reader, by the table in formats.go. The readers
// are in packages by family, over package core. A new format is a reader and a row of that table.
//
// A goroutine cannot be killed and memory of a goroutine cannot be capped, so
// servers do not call this package: they go through package sandbox, which
// runs it in a child process. [IsShortText] names the one exception.
package parse

import (
	"context"
	"errors"
	"fmt"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/pdf"
)

// Options configures a [Parser].
type Options struct {
	// CacheDir keeps the compiled PDF module between processes (about 40 MB).
	// Empty: the module is compiled again by the first PDF of every Parser.
	CacheDir string
}

// Parser parses sources one at a time or in parallel. It holds the compiled PDF
// module, made by the first PDF, and must be closed.
type Parser struct {
	pdf *pdf.Engine
}

// New makes a Parser. It does no work: a process that never sees a PDF never
// pays for one.
func New(o Options) *Parser {
	return &Parser{pdf: pdf.NewEngine(o.CacheDir)}
}

// Close releases the PDF module. No parse may be running.
func (p *Parser) Close() error { return p.pdf.Close() }

// Parse is [Parser.Parse] of a Parser made for this one source.
func Parse(ctx context.Context, in Input) (*pipeline.Parsed, error) {
	p := New(Options{})
	out, err := p.Parse(ctx, in)
	return out, errors.Join(err, p.Close())
}

// Parse finds out what the source is and extracts its text and structure.
//
// Failures are *pipeline.Error with Stage "parse" and one of the Reason
// constants, or wrap ctx.Err() when the caller gave up. A bug in a parser
// library that panics is reported as CRASHED, not passed on.
func (p *Parser) Parse(ctx context.Context, in Input) (out *pipeline.Parsed, err error) {
	defer func() {
		if r := recover(); r != nil {
			out, err = nil, core.Fail(core.ReasonCrashed, "the parser failed on this file", fmt.Errorf("panic: %v", r))
		}
	}()
	in.Limits = in.Limits.OrDefaults()
	if in.Size > in.Limits.SourceBytes {
		return nil, core.Failf(core.ReasonTooLarge, "the file is %d bytes; the limit is %d",
			in.Size, in.Limits.SourceBytes)
	}
	j := &core.Job{
		Ctx:           ctx,
		In:            in,
		Limits:        in.Limits,
		Formats:       formats(p.pdf),
		Detector:      detect,
		EmbeddedBytes: new(int64),
		Uneven:        new(bool),
	}
	if err := j.CheckContext(); err != nil {
		return nil, err
	}
	k, err := detect(j)
	if err != nil {
		return nil, err
	}
	out, err = j.Run(k)
	if isSheet(k) && err != nil && pipeline.ReasonOf(err) == core.ReasonTextTooLarge {
		j.CompactTables, *j.EmbeddedBytes = true, 0
		if _, err = detect(j); err == nil { // opens an archive again, which resets what it has counted
			out, err = j.Run(k)
		}
	}
	if err != nil {
		// A parser that was cut short by the context tells of its symptom.
		if alive := j.CheckContext(); alive != nil {
			return nil, alive
		}
		return nil, err
	}
	if *j.Uneven {
		out.Warnings = append(out.Warnings, core.UnevenTable)
	}
	if len(out.Blocks) == 0 && len(out.Warnings) == 0 {
		out.Warnings = append(out.Warnings, "the file has no text")
	}
	return out, nil
}

// isSheet reports whether a kind may hold a table whose text is too large only because each row names its columns.
func isSheet(k core.Kind) bool {
	return k == core.KindCSV || k == core.KindXLSX || k == core.KindXLSB || k == core.KindXLS || k == core.KindODF
}
