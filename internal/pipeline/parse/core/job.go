package core

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"path"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
)

// DeclaredKind is what the declared type and the name say.
func (j *Job) DeclaredKind() Kind {
	if k := j.KindOfMediaType(j.MediaType()); k != KindUnknown {
		return k
	}
	if k, ok := j.KindOfExtension(j.Extension()); ok {
		return k
	}
	if strings.HasPrefix(j.MediaType(), "text/") {
		return KindText
	}
	return KindUnknown
}

// MediaType is the declared type without parameters.
func (j *Job) MediaType() string {
	t, _, _ := strings.Cut(j.In.MediaType, ";")
	return strings.ToLower(strings.TrimSpace(t))
}

// Extension is that of the name, lower case, with its dot.
func (j *Job) Extension() string {
	return strings.ToLower(path.Ext(strings.ReplaceAll(j.In.Name, `\`, "/")))
}

// charsetParam is the charset the declared type carries.
func (j *Job) charsetParam() string {
	_, params, err := mime.ParseMediaType(j.In.MediaType)
	if err != nil {
		return ""
	}
	return params["charset"]
}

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

// Job is one call of Parse.
type Job struct {
	Ctx    context.Context
	In     Input
	Limits Limits

	Formats  []Format
	Detector func(*Job) (Kind, error) // tells what a source is

	Zip  *Archive  // set by detect for archives
	OLE  *Compound // set by detect for compound files
	Head []byte    // first bytes of the source

	CompactTables bool // sheets name their columns once instead of in each row; see [TableText.Compact]

	InMail bool   // the source is an attachment, or lies in one
	Depth  int    // 0 for the source, 1 for a file inside of it, and so on
	Inside *int64 // bytes of all files inside of the source that were parsed so far
	Uneven *bool  // the rows of a table did not fit its header, in the source or a file inside of it
}

// Alive returns the error of a finished context.
func (j *Job) Alive() error {
	switch err := j.Ctx.Err(); {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return Fail(ReasonTimeout, "parsing timed out", err)
	default:
		return fmt.Errorf("parse: %w", err)
	}
}

// ReadAll reads the whole source, if it is not too large for that.
func (j *Job) ReadAll() ([]byte, error) {
	if j.In.Size > j.Limits.WholeBytes {
		return nil, Failf(ReasonTooLarge, "the file is %d bytes; the limit for this file type is %d",
			j.In.Size, j.Limits.WholeBytes)
	}
	return j.ReadFirst(j.In.Size)
}

// ReadFirst reads the first size bytes of the source.
func (j *Job) ReadFirst(size int64) ([]byte, error) {
	data := make([]byte, size)
	n, err := io.ReadFull(io.NewSectionReader(j.In.Data, 0, size), data)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, fmt.Errorf("parse: read source: %w", err)
	}
	return data[:n], nil
}

// Run dispatches to the parser of kind k.
func (j *Job) Run(k Kind) (*pipeline.Parsed, error) {
	f := j.FormatOf(k)
	if f.Read != nil {
		return f.Read(j)
	}
	allText := !f.Verbose
	if allText && j.In.Size/utf8.UTFMax > int64(j.Limits.TextBytes) { // in any encoding
		return nil, TextTooLarge(j.Limits)
	}
	raw, err := j.ReadAll()
	if err != nil {
		return nil, err
	}
	t := DecodeText(raw, j.DeclaredCharset(k, raw))
	if allText && len(t.Text) > j.Limits.TextBytes {
		return nil, TextTooLarge(j.Limits)
	}
	return f.ReadText(j, t)
}
