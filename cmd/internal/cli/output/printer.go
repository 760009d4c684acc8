// Package output prints results as tables, text or JSON, for a terminal or a pipe. Texts from the server
// are stripped of control characters.
package output

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode"

	"golang.org/x/text/width"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/typedmeta"
)

// Style is how a terminal shows a text.
type Style string

// The styles, as ANSI codes.
const (
	Plain  Style = ""
	Bold   Style = "1"
	Dim    Style = "2"
	Red    Style = "31"
	Green  Style = "32"
	Yellow Style = "33"
	Cyan   Style = "36"
)

// Printer formats results for a terminal, a pipe or a program that reads JSON.
type Printer struct {
	Out, Err io.Writer
	JSON     bool
	TTY      bool // Out is a terminal
	ErrTTY   bool // Err is a terminal that can redraw a line
	Color    bool
	Width    int // columns of the terminal, or 0 if unknown

	WriteErr error // the first error from writing to Out
}

// Show prints the result of a call. It returns err if that is set. Otherwise it prints the response as protobuf
// JSON with --json, or calls text.
func (o *Printer) Show(answer proto.Message, err error, text func()) error {
	switch {
	case err != nil:
		return err
	case o.JSON:
		return o.Message(answer)
	}
	text()
	return o.WriteErr
}

// Message prints m as protobuf JSON.
func (o *Printer) Message(m proto.Message) error {
	raw, err := typedmeta.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode the response: %w", err)
	}
	return o.RawJSON(raw)
}

// RawJSON prints one JSON value. It normalizes the white space, which protojson deliberately randomizes.
func (o *Printer) RawJSON(raw []byte) error {
	var b bytes.Buffer
	var err error
	if o.TTY {
		err = json.Indent(&b, raw, "", "  ")
	} else {
		err = json.Compact(&b, raw)
	}
	if err != nil {
		return fmt.Errorf("encode the response: %w", err)
	}
	b.WriteByte('\n')
	_, err = o.Out.Write(b.Bytes())
	return err
}

// Paint applies a style to text, if colors are enabled.
func (o *Printer) Paint(s Style, text string) string {
	if !o.Color || s == Plain || text == "" {
		return text
	}
	return "\x1b[" + string(s) + "m" + text + "\x1b[0m"
}

// Printf writes to standard output. A write error is recorded, and fails the command when it returns.
func (o *Printer) Printf(format string, args ...any) {
	_, err := fmt.Fprintf(o.Out, format, args...)
	o.WriteErr = cmp.Or(o.WriteErr, err)
}

// Notef prints a line to standard error, for messages that are not results.
func (o *Printer) Notef(format string, args ...any) {
	_, _ = fmt.Fprintf(o.Err, format+"\n", args...)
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

// Truncate shortens text to at most n columns, with an ellipsis where it ends early.
func Truncate(text string, n int) string {
	if columns(text) <= n {
		return text
	}
	used := 1 // the ellipsis
	for i, r := range text {
		used += runeColumns(r)
		if used > n {
			return text[:i] + "…"
		}
	}
	return text
}

// Sanitize removes control characters, so that untrusted text from documents, names and messages cannot inject
// escape sequences. It keeps line feeds and tabs.
func Sanitize(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' || !IsControl(r) {
			return r
		}
		return -1
	}, text)
}

// IsControl reports whether r is a control character or a bidirectional formatting character.
func IsControl(r rune) bool {
	return unicode.IsControl(r) || r >= 0x202a && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}

// OneLine is text without control characters, its white space collapsed.
func OneLine(text string) string {
	return Sanitize(strings.Join(strings.Fields(text), " "))
}

// JSONValue prints v as JSON.
func (o *Printer) JSONValue(v any) error {
	raw, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode the result: %w", err)
	}
	return o.RawJSON(raw)
}
