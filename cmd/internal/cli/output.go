package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"

	"golang.org/x/text/width"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/typedmeta"
)

// style is how a terminal shows a text.
type style string

const (
	plain  style = ""
	bold   style = "1"
	dim    style = "2"
	red    style = "31"
	green  style = "32"
	yellow style = "33"
	cyan   style = "36"
)

// output prints results for whoever reads them: a terminal, a pipe or a program.
type output struct {
	out, err io.Writer
	json     bool
	tty      bool // out is a terminal
	errTTY   bool // err is a terminal that can redraw a line
	color    bool
	width    int // columns of the terminal, 0 unknown

	writeErr error // the first error of writing to out
}

// output settles the shared output flags.
func (a *app) output() (*output, error) {
	o := &output{
		out:    a.env.Stdout,
		err:    a.env.Stderr,
		json:   a.flags.json,
		tty:    a.env.IsTerminal(a.env.Stdout),
		errTTY: a.env.IsTerminal(a.env.Stderr) && a.env.Getenv("TERM") != "dumb",
	}
	if o.tty {
		o.width = a.env.Width()
	}
	switch a.flags.color {
	case "auto", "":
		o.color = o.tty && a.env.Getenv("NO_COLOR") == "" && a.env.Getenv("TERM") != "dumb"
	case "always":
		o.color = true
	case "never":
	default:
		return nil, usagef("--color must be auto, always or never")
	}
	return o, nil
}

// show prints what a call came to: its error is returned, and its answer printed as
// protobuf JSON with --json, else by text.
func (o *output) show(answer proto.Message, err error, text func()) error {
	switch {
	case err != nil:
		return err
	case o.json:
		return o.message(answer)
	}
	text()
	return o.writeErr
}

// message prints m as protobuf JSON.
func (o *output) message(m proto.Message) error {
	raw, err := typedmeta.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode the response: %w", err)
	}
	return o.rawJSON(raw)
}

// rawJSON prints one JSON value. protojson varies its white space on purpose,
// so it is settled here.
func (o *output) rawJSON(raw []byte) error {
	var b bytes.Buffer
	var err error
	if o.tty {
		err = json.Indent(&b, raw, "", "  ")
	} else {
		err = json.Compact(&b, raw)
	}
	if err != nil {
		return fmt.Errorf("encode the response: %w", err)
	}
	b.WriteByte('\n')
	_, err = o.out.Write(b.Bytes())
	return err
}

// paint gives text a style where colours are wanted.
func (o *output) paint(s style, text string) string {
	if !o.color || s == plain || text == "" {
		return text
	}
	return "\x1b[" + string(s) + "m" + text + "\x1b[0m"
}

// printf writes to standard output. The command fails at its end if a write did.
func (o *output) printf(format string, args ...any) {
	_, err := fmt.Fprintf(o.out, format, args...)
	o.writeErr = cmp.Or(o.writeErr, err)
}

// notef tells the reader something that is no result.
func (o *output) notef(format string, args ...any) {
	_, _ = fmt.Fprintf(o.err, format+"\n", args...)
}

// columns is the number of terminal cells text takes.
func columns(text string) int {
	n := 0
	for _, r := range text {
		n += runeColumns(r)
	}
	return n
}

func runeColumns(r rune) int {
	if unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf) {
		return 0
	}
	switch width.LookupRune(r).Kind() {
	case width.EastAsianWide, width.EastAsianFullwidth:
		return 2
	}
	return 1
}

// cut shortens text to at most n columns, with an ellipsis where it ends early.
func cut(text string, n int) string {
	if columns(text) <= n {
		return text
	}
	used := 1 // the ellipsis
	for i, r := range text {
		if used += runeColumns(r); used > n {
			return text[:i] + "…"
		}
	}
	return text
}

// sanitize drops what could steer a terminal: texts of documents, names and
// messages come from elsewhere. Line feeds and tabs stay.
func sanitize(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' || !steers(r) {
			return r
		}
		return -1
	}, text)
}

// steers reports whether r is a control character, or one that turns the
// direction of writing.
func steers(r rune) bool {
	return unicode.IsControl(r) || r >= 0x202a && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}

// oneLine is text without control characters, its white space collapsed.
func oneLine(text string) string {
	return sanitize(strings.Join(strings.Fields(text), " "))
}

// stamp prints a time in UTC.
func stamp(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return t.AsTime().UTC().Format(time.RFC3339)
}

// bytesText prints a size: exact in a pipe, short on a terminal.
func (o *output) bytesText(n int64) string {
	if !o.tty || n < 1000 {
		return fmt.Sprint(n)
	}
	value, unit := float64(n), ""
	for _, unit = range []string{"kB", "MB", "GB", "TB", "PB", "EB"} {
		if value /= 1000; value < 999.95 {
			break
		}
	}
	return fmt.Sprintf("%.1f %s", value, unit)
}

// yesNo formats a boolean.
func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// value prints v as JSON.
func (o *output) value(v any) error {
	raw, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode the result: %w", err)
	}
	return o.rawJSON(raw)
}
