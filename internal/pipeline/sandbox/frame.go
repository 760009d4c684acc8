package sandbox

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
)

// The protocol: the parent sends hello, then jobs; the worker answers each job
// before it reads the next. Everything is a frame (length of 4 bytes, big
// endian, then that many bytes) but the bytes of a streamed source, whose
// number the job tells. An answer is a header in JSON, then the text, then the
// blocks. Before it the worker may ask for the text of pictures, each time by such
// a header and the picture, to which the parent replies.

// maxHeader caps a JSON frame: names, metadata and warnings.
const maxHeader = 1 << 20

// errProtocol is an answer that no sound worker gives.
var errProtocol = errors.New("parse worker protocol violation")

// jobFrame announces a job.
type jobFrame struct {
	ID        uint64       `json:"id"`
	Name      string       `json:"name"`
	MediaType string       `json:"media_type"`
	Path      string       `json:"path"` // of a [Scratch]; "" when Size bytes follow
	Key       []byte       `json:"key,omitempty"`
	Size      int64        `json:"size"`
	Limits    parse.Limits `json:"limits"`
	OCR       bool         `json:"ocr"` // the parent recognises pictures

	// Scan lacks its known readings. If HasReadings is set, they follow in a frame before the source.
	Scan        pipeline.ScanPlan `json:"scan,omitzero"`
	HasReadings bool              `json:"has_readings,omitempty"`

	// StopAtPDF means that the [PDFModule] is not ready.
	StopAtPDF bool `json:"stop_at_pdf,omitempty"`

	// View replaces the parse. See [writeView] for its answer.
	View *viewFrame `json:"view,omitempty"`

	// Tables means that a job of package tablequery follows instead of a source. Its answer is one frame.
	Tables bool `json:"tables,omitempty"`
	// Records means that a frame of options and a file of records follow. An empty frame ends its answer.
	Records bool `json:"records,omitempty"`
}

// allows reports whether a sound worker may answer the job with a part of a scan.
func (j jobFrame) allows(part *pipeline.ScanPart) bool {
	return j.Scan.AllowsPart() && part.LastPage > 0 && part.PageCount <= j.Limits.Pages
}

// answerFrame announces an answer: an error, or a result without its text and
// blocks, which follow in frames of their own.
type answerFrame struct {
	ID     uint64           `json:"id"`
	Error  *errorFrame      `json:"error,omitempty"`
	Parsed *pipeline.Parsed `json:"parsed,omitempty"`
	Text   int              `json:"text"`   // bytes
	Blocks int              `json:"blocks"` // count
	// Media is the number of blocks with a figure, a time or links. Unless it is 0, their frame follows the blocks.
	Media int `json:"media,omitempty"`
	// HasCells announces a frame with the cells of the tables, which follows that.
	HasCells bool `json:"has_cells,omitempty"`
	// Chunked announces one more frame, with Parsed.ChunkHeadings as JSON.
	Chunked bool `json:"chunked,omitempty"`

	// Pages above 0 make it a question: a picture with so many follows.
	Pages int `json:"pages,omitempty"`
}

// maxMessage keeps error messages to a size fit for logs, in bytes.
const maxMessage = 1024

// errorFrame carries a pipeline.Error, or with an empty Reason another error.
type errorFrame struct {
	Reason    string `json:"reason"`
	Message   string `json:"message"`
	Retryable bool   `json:"retryable"`
	Cause     string `json:"cause"`
}

func writeFrame(w io.Writer, payload []byte) error {
	if _, err := w.Write(binary.BigEndian.AppendUint32(nil, uint32(len(payload)))); err != nil {
		return err
	}
	_, err := w.Write(payload)
	return err
}

func writeJSON(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return writeFrame(w, b)
}

// readFrame reads a frame of at most limit bytes.
func readFrame(r io.Reader, limit int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if uint64(n) > uint64(limit) {
		return nil, fmt.Errorf("%w: frame of %d bytes, at most %d", errProtocol, n, limit)
	}
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}

func readJSON(r io.Reader, v any) error {
	b, err := readFrame(r, maxHeader)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%w: %w", errProtocol, err)
	}
	return nil
}

// writeAnswer sends the outcome of a job.
func writeAnswer(w io.Writer, id uint64, out *pipeline.Parsed, err error) error {
	if err != nil {
		return writeJSON(w, answerFrame{ID: id, Error: toErrorFrame(err)})
	}
	meta := *out
	meta.Text, meta.Blocks = "", nil
	media := mediaOf(out.Blocks)
	hasCells := slices.ContainsFunc(out.Blocks, func(b pipeline.Block) bool { return b.Cells != "" })
	if err := writeJSON(
		w,
		answerFrame{
			ID:       id,
			Parsed:   &meta,
			Text:     len(out.Text),
			Blocks:   len(out.Blocks),
			Media:    len(media),
			HasCells: hasCells,
			Chunked:  out.ChunkHeadings != nil,
		},
	); err != nil {
		return err
	}
	if err := writeFrame(w, []byte(out.Text)); err != nil {
		return err
	}
	if err := writeFrame(w, encodeBlocks(out.Blocks)); err != nil {
		return err
	}
	if len(media) > 0 {
		if err := writeJSON(w, media); err != nil {
			return err
		}
	}
	if hasCells {
		if err := writeCells(w, out.Blocks); err != nil {
			return err
		}
	}
	if out.ChunkHeadings == nil {
		return nil
	}

	headings, err := json.Marshal(out.ChunkHeadings)
	if err != nil {
		return err
	}
	return writeFrame(w, headings)
}

// readChunkHeadings reads the frame that [answerFrame.Chunked] announces.
func readChunkHeadings(r io.Reader, out *pipeline.Parsed, lim parse.Limits) error {
	const maxEscape = 6 // bytes of JSON for one byte of the source
	data, err := readFrame(r, maxEscape*lim.TextBytes)
	if err == nil && json.Unmarshal(data, &out.ChunkHeadings) != nil {
		return fmt.Errorf("%w: bad headings", errProtocol)
	}
	return err
}

// readAnswer reads the answer to job id, and leaves the questions before it to asked, if there
// may be any. The first error is that of the job, the second that of the worker, which is then
// not to be used any more.
func readAnswer(
	r io.Reader,
	id uint64,
	lim parse.Limits,
	asked func(pages int) (failed, broken error),
) (out *pipeline.Parsed, failed, broken error) {
	a, failed, broken := readHeader(r, id, lim, asked)
	if broken != nil {
		return nil, failed, broken
	}
	if (a.Error == nil) == (a.Parsed == nil) || a.Text < 0 || a.Text > lim.TextBytes || a.Blocks < 0 ||
		a.Blocks > lim.Blocks {
		return nil, nil, fmt.Errorf("%w: invalid response", errProtocol)
	}
	if a.Error != nil {
		return nil, a.Error.toError(), nil
	}
	text, err := readFrame(r, a.Text)
	if err != nil {
		return nil, nil, err
	}
	raw, err := readFrame(r, a.Blocks*blockBytes)
	if err != nil {
		return nil, nil, err
	}
	out = a.Parsed
	out.Text = string(text)
	if out.Blocks, err = decodeBlocks(raw, a.Blocks); err != nil {
		return nil, nil, err
	}
	if a.Media > 0 {
		if err := readMedia(r, out.Blocks); err != nil {
			return nil, nil, err
		}
	}
	if a.HasCells {
		if err := readCells(r, out); err != nil {
			return nil, nil, err
		}
	}
	if a.Chunked {
		if err := readChunkHeadings(r, out, lim); err != nil {
			return nil, nil, err
		}
	}
	if err := parse.Check(out); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errProtocol, err)
	}
	return out, nil, nil
}

// readHeader is the part of [readAnswer] that ends with the header of the answer.
func readHeader(
	r io.Reader,
	id uint64,
	lim parse.Limits,
	asked func(pages int) (failed, broken error),
) (a answerFrame, failed, broken error) {
	for {
		a = answerFrame{}
		if err := readJSON(r, &a); err != nil {
			return a, nil, err
		}
		if a.ID != id {
			return a, nil, fmt.Errorf("%w: invalid response", errProtocol)
		}
		if asked == nil || a.Pages <= 0 || a.Pages > lim.Pages {
			return a, nil, nil
		}
		if failed, broken = asked(a.Pages); broken != nil {
			return a, failed, broken
		}
	}
}

func toErrorFrame(err error) *errorFrame {
	if e, ok := errors.AsType[*pipeline.Error](err); ok {
		f := &errorFrame{Reason: e.Reason, Message: e.Message, Retryable: e.Retryable}
		if e.Err != nil {
			f.Cause = clip.Bytes(e.Err.Error(), maxMessage)
		}
		return f
	}
	return &errorFrame{Cause: clip.Bytes(err.Error(), maxMessage)}
}

func (f *errorFrame) toError() error {
	var cause error
	if f.Cause != "" {
		cause = errors.New(clip.Bytes(f.Cause, maxMessage))
	}
	if f.Reason == "" {
		return fmt.Errorf("parse worker: %w", cause)
	}
	return &pipeline.Error{
		Stage:     "parse",
		Reason:    clip.Bytes(f.Reason, maxMessage),
		Message:   clip.Bytes(f.Message, maxMessage),
		Retryable: f.Retryable,
		Err:       cause,
	}
}

// blockBytes is the most one encoded block takes: six varints of 32 bits.
const blockBytes = 6 * binary.MaxVarintLen32

// encodeBlocks writes kind, level, gap to the block before, length, page and
// the length of a table's header.
func encodeBlocks(blocks []pipeline.Block) []byte {
	b := make([]byte, 0, 8*len(blocks))
	end := 0
	for _, bl := range blocks {
		for _, v := range [6]int{int(bl.Kind), bl.Level, bl.Start - end, bl.End - bl.Start, bl.Page, max(0, bl.Header-bl.Start)} {
			b = binary.AppendUvarint(b, uint64(v))
		}
		end = bl.End
	}
	return b
}

func decodeBlocks(b []byte, count int) ([]pipeline.Block, error) {
	blocks := make([]pipeline.Block, 0, min(count, len(b)))
	end := 0
	for range count {
		var v [6]int
		for i := range v {
			u, n := binary.Uvarint(b)
			if n <= 0 || u > 1<<31-1 {
				return nil, fmt.Errorf("%w: bad block", errProtocol)
			}
			v[i], b = int(u), b[n:]
		}
		if v[0] > int(pipeline.BlockFigure) {
			return nil, fmt.Errorf("%w: bad kind of block", errProtocol)
		}
		start := end + v[2]
		end = start + v[3]
		block := pipeline.Block{Kind: pipeline.BlockKind(v[0]), Level: v[1], Start: start, End: end, Page: v[4]}
		if v[5] > 0 {
			block.Header = start + v[5]
		}
		blocks = append(blocks, block)
	}
	if len(b) > 0 {
		return nil, fmt.Errorf("%w: bytes after the last block", errProtocol)
	}
	return blocks, nil
}
