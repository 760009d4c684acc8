package cli

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// byteBar is a reader that draws a progress bar if standard error is a terminal.
type byteBar struct {
	out         *output
	in          io.Reader
	label       string
	done, total int64 // total may be an estimate
	drawn       time.Time
}

func (o *output) newByteBar(label string, total int64, in io.Reader) *byteBar {
	return &byteBar{out: o, in: in, label: label, total: total}
}

func (b *byteBar) Read(p []byte) (int, error) {
	n, err := b.in.Read(p)
	b.done += int64(n)
	if b.out.errTTY && b.total > 0 && time.Since(b.drawn) >= redrawEvery {
		b.drawn = time.Now()
		percent := min(99, 100*b.done/b.total)
		full := barColumns * int(percent) / 100
		_, _ = fmt.Fprintf(b.out.err, "\r\x1b[K%s [%s%s] %d%%  %.1f MB", b.label, strings.Repeat("█", full), strings.Repeat("░", barColumns-full),
			percent, float64(b.done)/1e6)
	}
	return n, err
}

// close removes the bar.
func (b *byteBar) close() {
	if !b.drawn.IsZero() {
		_, _ = fmt.Fprint(b.out.err, "\r\x1b[K")
	}
}
