package output

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// ByteBar is a reader that draws a progress bar if standard error is a terminal.
type ByteBar struct {
	out         *Printer
	in          io.Reader
	label       string
	done, Total int64 // Total may be an estimate
	drawn       time.Time
}

// NewByteBar returns a reader of in that shows how much of total has been read.
func (o *Printer) NewByteBar(label string, total int64, in io.Reader) *ByteBar {
	return &ByteBar{out: o, in: in, label: label, Total: total}
}

// Read implements io.Reader.
func (b *ByteBar) Read(p []byte) (int, error) {
	n, err := b.in.Read(p)
	_, _ = b.Write(p[:n]) // never fails
	return n, err
}

// Write counts bytes that were read elsewhere.
func (b *ByteBar) Write(p []byte) (int, error) {
	b.done += int64(len(p))
	if b.out.ErrTTY && b.Total > 0 && time.Since(b.drawn) >= RedrawInterval {
		b.drawn = time.Now()
		percent := min(99, 100*b.done/b.Total)
		full := BarColumns * int(percent) / 100
		_, _ = fmt.Fprintf(
			b.out.Err,
			"\r\x1b[K%s [%s%s] %d%%  %.1f MB",
			b.label,
			strings.Repeat("█", full),
			strings.Repeat("░", BarColumns-full),
			percent,
			float64(b.done)/1e6,
		)
	}
	return len(p), nil
}

// Close removes the bar.
func (b *ByteBar) Close() {
	if !b.drawn.IsZero() {
		_, _ = fmt.Fprint(b.out.Err, "\r\x1b[K")
	}
}

// The width of progress bars, and how often they are drawn.
const (
	BarColumns     = 24
	RedrawInterval = 100 * time.Millisecond
)
