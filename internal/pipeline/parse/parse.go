// Package parse turns a source file into text with structure.
//
// Authority: none. A parse is a pure function of the bytes, the declared names and the limits; it opens no file
// or socket, and runs no program. Sources are untrusted, so every parser counts what it reads, decompresses and
// emits, and rejects excess with a [pipeline.Error] that has a stable reason.
//
// Invariants, kept for every type (see [Check]):
//   - Parsed.Text is valid UTF-8 without control characters except tab, line feed,
//     carriage return and form feed;
//   - blocks lie inside the text, in order, without overlap, on rune boundaries,
//     and only white space lies outside of them;
//   - for plain text, Markdown and source code Text is the source itself: when
//     the source is clean UTF-8, offsets into Text are offsets into the source
//     (after a byte order mark, if there is one; a lone carriage return becomes
//     a line feed). Front matter is rewritten in place; Base64 data, anchors
//     and MDX syntax are removed, which shifts offsets. In Markdown, a block
//     includes its markers ("## ", "- ", "> ", code fences).
//
// This package detects the format and calls its reader, using the table in formats.go. The readers are grouped
// into packages by family, and share package core. To add a format, write a reader and add a row to that table.
//
// A goroutine cannot be killed and its memory cannot be limited, so servers do not call this package directly.
// They use package sandbox, which runs it in a child process. [Parser.IsShortText] identifies the one exception.
package parse

import (
	"context"
	"errors"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/pdf"
)

// Options configures a [Parser].
type Options struct {
	// CacheDir caches the compiled PDF module (about 40 MB) across processes. If it is empty, each Parser
	// compiles the module when it reads its first PDF.
	CacheDir string
}

// Parser parses sources, and is safe for concurrent use. It holds the PDF module, which is compiled for the
// first PDF, and must be closed.
type Parser struct {
	pdf     *pdf.Engine
	formats []core.Format
}

// New returns a Parser. It is cheap: the PDF module is loaded only when a PDF is parsed.
func New(o Options) *Parser {
	engine := pdf.NewEngine(o.CacheDir)
	return &Parser{pdf: engine, formats: formats(engine)}
}

// Close releases the PDF module. No parse may be running.
func (p *Parser) Close() error { return p.pdf.Close() }

// Parse parses one source with a temporary [Parser].
func Parse(ctx context.Context, in Input) (*pipeline.Parsed, error) {
	p := New(Options{})
	out, err := p.Parse(ctx, in)
	return out, errors.Join(err, p.Close())
}

// Parse detects the format of a source, and extracts its text and structure.
//
// Errors are *pipeline.Error with Stage "parse" and one of the Reason constants, or wrap ctx.Err() if the
// caller canceled. A panic in a parser library is recovered and reported as CRASHED.
func (p *Parser) Parse(ctx context.Context, in Input) (out *pipeline.Parsed, err error) {
	defer recoverAsCrash(&err)

	j, k, err := p.startJob(ctx, in)
	if err != nil {
		return nil, err
	}
	out, err = j.Run(k)
	if isSheet(k) && in.Rows == nil && err != nil && pipeline.ReasonOf(err) == core.ReasonTextTooLarge {
		j.CompactTables, *j.EmbeddedBytes = true, 0
		if _, err = detect(j); err == nil { // reopens an archive, which resets its byte count
			out, err = j.Run(k)
		}
	}
	if err == nil {
		err = addDraftMarks(j, k, out)
	}
	if err != nil {
		// A parser that the context interrupted may report only a symptom of that.
		if ctxErr := j.CheckContext(); ctxErr != nil {
			return nil, ctxErr
		}
		return nil, err
	}

	core.LimitLinks(out)
	out.LacksOCR = *j.LacksOCR
	if *j.Uneven {
		out.Warnings = append(out.Warnings, core.UnevenTable)
	}
	if len(out.Blocks) == 0 && len(out.Warnings) == 0 && in.Rows == nil {
		out.Warnings = append(out.Warnings, "the file has no text")
	}
	return out, nil
}

// startJob checks the size of a source, and detects its format.
func (p *Parser) startJob(ctx context.Context, in Input) (*core.Job, core.Kind, error) {
	in.Limits = in.Limits.OrDefaults()
	if in.Size > in.Limits.SourceBytes {
		return nil, core.KindUnknown, core.Failf(core.ReasonTooLarge, "the file is %d bytes; the limit is %d",
			in.Size, in.Limits.SourceBytes)
	}

	j := &core.Job{
		Ctx:           ctx,
		In:            in,
		Limits:        in.Limits,
		Formats:       p.formats,
		Detector:      detect,
		EmbeddedBytes: new(int64),
		Inspection:    new(core.Inspection),
		Uneven:        new(bool),
		LacksOCR:      new(bool),
	}
	if err := j.CheckContext(); err != nil {
		return nil, core.KindUnknown, err
	}
	k, err := detect(j)
	return j, k, err
}

// isSheet reports whether a kind may hold a table whose text is too large only because each row names its columns.
func isSheet(k core.Kind) bool {
	return k == core.KindCSV || k == core.KindXLSX || k == core.KindXLSB || k == core.KindXLS || k == core.KindODF
}
