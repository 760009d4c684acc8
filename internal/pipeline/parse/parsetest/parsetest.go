package parsetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// WantReason fails the test unless parsing in fails with the given reason.
func WantReason(t *testing.T, in core.Input, reason string) {
	t.Helper()
	out, err := Parser.Parse(t.Context(), in)
	if err == nil {
		t.Fatalf("%s was parsed to %d bytes of text, want %s", in.Name, len(out.Text), reason)
	}
	e, ok := errors.AsType[*pipeline.Error](err)
	if !ok || e.Stage != "parse" || e.Reason != reason || e.Message == "" {
		t.Fatalf("%s: got %v, want %s", in.Name, err, reason)
	}
}

// WantResultOrClearError fails the test unless parsing data returns a valid result or a clear error.
func WantResultOrClearError(t *testing.T, name string, data []byte) {
	t.Helper()
	out, err := Parser.Parse(t.Context(), core.FromBytes(name, "", data))
	if err != nil {
		e, ok := errors.AsType[*pipeline.Error](err)
		if !ok || e.Reason == "" || e.Message == "" {
			t.Errorf("%s: unclear error %v for %q", name, err, data)
		}
		if ok && e.Reason == core.ReasonCrashed {
			t.Errorf("%s: %v for %q", name, err, data)
		}
		return
	}
	if err := core.Check(out); err != nil {
		t.Errorf("%s: %v for %q", name, err, data)
	}
}

// IsPipelineError reports whether err has a reason.
func IsPipelineError(err error) bool {
	_, ok := errors.AsType[*pipeline.Error](err)
	return ok
}

// Service is a *parse.Parser. The readers' own tests cannot import that package, which imports them.
type Service interface {
	Parse(context.Context, core.Input) (*pipeline.Parsed, error)
	Close() error
}

// Parser is set by [Main], so that the PDF module is compiled once for all tests of a package.
var Parser Service

// Main runs the tests of a package with p, closes it, and returns the exit code.
func Main(m *testing.M, p Service) int {
	Parser = p
	code := m.Run()
	if p.Close() != nil {
		return 1
	}
	return code
}

// MustParse parses and checks the invariants.
func MustParse(t *testing.T, name, mediaType string, data []byte) *pipeline.Parsed {
	t.Helper()
	out, err := Parser.Parse(t.Context(), core.FromBytes(name, mediaType, data))
	if err != nil {
		t.Fatalf("parse %s: %v", name, err)
	}
	if err := core.Check(out); err != nil {
		t.Fatalf("parse %s: %v\n%q %v", name, err, out.Text, out.Blocks)
	}
	return out
}

var kindNames = map[pipeline.BlockKind]string{
	pipeline.BlockParagraph: "p", pipeline.BlockHeading: "h", pipeline.BlockListItem: "li",
	pipeline.BlockTable: "table", pipeline.BlockCode: "code", pipeline.BlockQuote: "quote",
	pipeline.BlockFigure: "figure",
}

// Outline shows the blocks one per line, as "kind[level][@page] text".
func Outline(p *pipeline.Parsed) string {
	var b strings.Builder
	for _, bl := range p.Blocks {
		b.WriteString(kindNames[bl.Kind])
		if bl.Level > 0 {
			fmt.Fprint(&b, bl.Level)
		}
		if bl.Page > 0 {
			fmt.Fprintf(&b, "@%d", bl.Page)
		}
		fmt.Fprintf(&b, " %s\n", strings.ReplaceAll(p.Text[bl.Start:bl.End], "\n", "⏎"))
	}
	return b.String()
}

// WantOutline compares the [Outline] of a result.
func WantOutline(t *testing.T, p *pipeline.Parsed, want string) {
	t.Helper()
	if got := Outline(p); strings.TrimSpace(got) != strings.TrimSpace(want) {
		t.Errorf("blocks are\n%s\nwant\n%s", got, want)
	}
}
