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

	"granary.dev/granary/internal/picturelink"
	"granary.dev/granary/internal/pipeline"
)

// DeclaredKind returns the format that the declared media type indicates, or else the file name.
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

// Extension returns the file name's extension in lower case, with its dot.
func (j *Job) Extension() string {
	return strings.ToLower(path.Ext(strings.ReplaceAll(j.In.Name, `\`, "/")))
}

// charsetParam returns the charset parameter of the declared media type.
func (j *Job) charsetParam() string {
	_, params, err := mime.ParseMediaType(j.In.MediaType)
	if err != nil {
		return ""
	}
	return params["charset"]
}

// Input is a source file to parse, with its limits.
type Input struct {
	Name      string      // file name, used for its extension; may be ""
	MediaType string      // declared media type with parameters; may be ""
	Data      io.ReaderAt // the bytes
	Size      int64       // number of bytes in Data
	Limits    Limits      // zero fields take the values of [DefaultLimits]
	OCR       Recognizer  // reads images and scanned pages; if nil, their result reports that OCR is needed

	// Scan divides only a PDF or TIFF file that is not embedded in another.
	Scan pipeline.ScanPlan

	// Rows, if set, receives the rows of delimited text and of a workbook's visible sheets. The parsed text then
	// lacks them.
	Rows func(Row) error
}

// FromBytes makes an Input of bytes in memory with the default limits.
func FromBytes(name, mediaType string, data []byte) Input {
	return Input{Name: name, MediaType: mediaType, Data: bytes.NewReader(data), Size: int64(len(data))}
}

// Job holds the state of one call of Parse.
type Job struct {
	Ctx    context.Context
	In     Input
	Limits Limits

	Formats  []Format
	Detector func(*Job) (Kind, error) // detects the format of a source

	Zip  *Archive  // set by DetectArchive
	OLE  *Compound // set by DetectCompound
	Head []byte    // first bytes of the source

	CompactTables bool // sheets name their columns once instead of in each row; see [TableText.Compact]

	InMail        bool   // the source is an email attachment, or is embedded in one
	Depth         int    // 0 for the top-level source, 1 for a file embedded in it, and so on
	EmbeddedBytes *int64 // total size of the embedded files parsed so far
	Uneven        *bool  // a table's rows did not match its header, in the source or an embedded file
	LacksOCR      *bool  // see [pipeline.Parsed.LacksOCR]

	Picture    PictureOptions // for an embedded picture
	Inspection *Inspection    // of the embedded pictures so far

	attachments    picturelink.Attachments // the pictures of a page that came in an archive
	linkedPictures map[string]EmbeddedPicture
}

// CheckContext returns an error if the job was canceled or has timed out.
func (j *Job) CheckContext() error {
	switch err := j.Ctx.Err(); {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return Fail(ReasonTimeout, "parsing timed out", err)
	default:
		return fmt.Errorf("parse: %w", err)
	}
}

// ReadAll reads the whole source. It fails if that exceeds Limits.WholeBytes.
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
	if k == KindHTML || k == KindMarkdown {
		raw, j.attachments = picturelink.CutAttachments(raw)
	}
	t := DecodeText(raw, j.DeclaredCharset(k, raw))
	if allText && len(t.Text) > j.Limits.TextBytes {
		return nil, TextTooLarge(j.Limits)
	}
	return f.ReadText(j, t)
}
