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
//     a line feed). In Markdown a block includes its markers
//     ("## ", "- ", "> ", the fences of code).
//
// A goroutine cannot be killed and memory of a goroutine cannot be capped, so
// servers do not call this package: they go through package sandbox, which
// runs it in a child process.
package parse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
)

// Input is one source.
type Input struct {
	Name      string      // file name, used for its extension; may be ""
	MediaType string      // declared media type with parameters; may be ""
	Data      io.ReaderAt // the bytes
	Size      int64       // number of bytes in Data
	Limits    Limits      // zero fields take the values of [DefaultLimits]
	OCR       Recognizer  // reads pictures and scanned pages; nil: they say that they need it
}

// FromBytes makes an Input of bytes in memory with the default limits.
func FromBytes(name, mediaType string, data []byte) Input {
	return Input{Name: name, MediaType: mediaType, Data: bytes.NewReader(data), Size: int64(len(data))}
}

// Options configures a [Parser].
type Options struct {
	// CacheDir keeps the compiled PDF module between processes (about 40 MB).
	// Empty: the module is compiled again by the first PDF of every Parser.
	CacheDir string
}

// Parser parses sources one at a time or in parallel. It holds the compiled PDF
// module, made by the first PDF, and must be closed.
type Parser struct {
	pdf pdfEngine
}

// New makes a Parser. It does no work: a process that never sees a PDF never
// pays for one.
func New(o Options) *Parser {
	return &Parser{pdf: pdfEngine{cacheDir: o.CacheDir}}
}

// Close releases the PDF module. No parse may be running.
func (p *Parser) Close() error { return p.pdf.close() }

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
			out, err = nil, fail(ReasonCrashed, "the parser failed on this file", fmt.Errorf("panic: %v", r))
		}
	}()
	in.Limits = in.Limits.OrDefaults()
	if in.Size > in.Limits.SourceBytes {
		return nil, failf(ReasonTooLarge, "the file is %d bytes; the limit is %d", in.Size, in.Limits.SourceBytes)
	}
	j := &job{ctx: ctx, in: in, lim: in.Limits, pdf: &p.pdf, inside: new(int64), uneven: new(bool)}
	if err := j.alive(); err != nil {
		return nil, err
	}
	k, err := j.detect()
	if err != nil {
		return nil, err
	}
	out, err = j.run(k)
	if err != nil {
		// A parser that was cut short by the context tells of its symptom.
		if alive := j.alive(); alive != nil {
			return nil, alive
		}
		return nil, err
	}
	if *j.uneven {
		out.Warnings = append(out.Warnings, unevenTable)
	}
	if len(out.Blocks) == 0 && len(out.Warnings) == 0 {
		out.Warnings = append(out.Warnings, "the file has no text")
	}
	return out, nil
}

// job is one call of Parse.
type job struct {
	ctx  context.Context
	in   Input
	lim  Limits
	pdf  *pdfEngine
	zip  *archive  // set by detect for archives
	ole  *compound // set by detect for compound files
	head []byte    // first bytes of the source

	depth  int    // 0 for the source, 1 for a file inside of it, and so on
	inside *int64 // bytes of all files inside of the source that were parsed so far
	uneven *bool  // the rows of a table did not fit its header, in the source or a file inside of it
}

// alive returns the error of a finished context.
func (j *job) alive() error {
	switch err := j.ctx.Err(); {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return fail(ReasonTimeout, "parsing timed out", err)
	default:
		return fmt.Errorf("parse: %w", err)
	}
}

// readAll reads the whole source, if it is not too large for that.
func (j *job) readAll() ([]byte, error) {
	if j.in.Size > j.lim.WholeBytes {
		return nil, failf(ReasonTooLarge, "the file is %d bytes; the limit for this file type is %d", j.in.Size, j.lim.WholeBytes)
	}
	return j.readFirst(j.in.Size)
}

// readFirst reads the first size bytes of the source.
func (j *job) readFirst(size int64) ([]byte, error) {
	data := make([]byte, size)
	n, err := io.ReadFull(io.NewSectionReader(j.in.Data, 0, size), data)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, fmt.Errorf("parse: read source: %w", err)
	}
	return data[:n], nil
}

// run dispatches to the parser of kind k.
func (j *job) run(k kind) (*pipeline.Parsed, error) {
	ofBytes := map[kind]func() (*pipeline.Parsed, error){
		kindPDF: j.parsePDF, kindDOCX: j.parseDOCX, kindPPTX: j.parsePPTX, kindXLSX: j.parseXLSX, kindXLSB: j.parseXLSB,
		kindEPUB: j.parseEPUB, kindODF: j.parseODF, kindRTF: j.parseRTF, kindDOC: j.parseDOC, kindXLS: j.parseXLS,
		kindPPT: j.parsePPT, kindMail: j.parseMail, kindMSG: j.parseMSG, kindPicture: j.parsePicture,
	}
	if parse := ofBytes[k]; parse != nil {
		return parse()
	}
	allText := k != kindHTML && k != kindXML && k != kindNotebook
	if allText && j.in.Size/utf8.UTFMax > int64(j.lim.TextBytes) { // in any encoding
		return nil, textTooLarge(j.lim)
	}
	raw, err := j.readAll()
	if err != nil {
		return nil, err
	}
	t := decodeText(raw, j.declaredCharset(k, raw))
	if allText && len(t.text) > j.lim.TextBytes {
		return nil, textTooLarge(j.lim)
	}
	ofText := map[kind]func(decoded) (*pipeline.Parsed, error){
		kindText: j.parsePlain, kindMarkdown: j.parseMarkdown, kindHTML: j.parseHTML, kindCSV: j.parseCSV, kindJSON: j.parseJSON,
		kindXML: j.parseXML, kindCode: j.parseCode, kindNotebook: j.parseNotebook, kindSubtitles: j.parseSubtitles, kindMarkup: j.parseMarkup,
	}
	return ofText[k](t)
}
