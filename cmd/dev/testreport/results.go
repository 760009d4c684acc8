package main

import (
	"io"
	"slices"
	"strings"
)

// printResults prints each package's result when the package ends, after the output of its tests that did not pass.
func printResults(out io.Writer, in io.Reader, verbose bool) error {
	held := map[string]*packageOutput{}

	err := readEvents(in, func(e event) error {
		// The compiler's messages have no package.
		if verbose || e.Package == "" {
			_, err := io.WriteString(out, e.Output)
			return err
		}

		if held[e.Package] == nil {
			held[e.Package] = &packageOutput{running: map[string][]string{}}
		}
		if ended := held[e.Package].add(e); !ended {
			return nil
		}

		_, err := io.WriteString(out, held[e.Package].String())
		delete(held, e.Package)
		return err
	})

	// These packages were interrupted.
	for _, p := range held {
		if _, err := io.WriteString(out, p.String()); err != nil {
			return err
		}
	}
	return err
}

// packageOutput holds what may have to be printed of one package.
type packageOutput struct {
	failed  []string
	running map[string][]string // by test
	own     []string            // printed outside any test, and ending with the result
}

// add records an event, and reports whether it ends the package.
func (p *packageOutput) add(e event) bool {
	isResult := slices.Contains([]string{"pass", "fail", "skip"}, e.Action)

	switch {
	case isResult && e.Test == "":
		return true
	case isResult:
		if e.Action == "fail" {
			p.failed = append(p.failed, headingFirst(p.running[e.Test])...)
		}
		delete(p.running, e.Test)
	case e.isProgress(), e.Output == "PASS\n", e.Output == "testing: warning: no tests to run\n":
	case e.Test == "":
		p.own = append(p.own, e.Output)
	default:
		p.running[e.Test] = append(p.running[e.Test], e.Output)
	}
	return false
}

// String includes the tests that never ended, because one of them holds the message of a crash or a timeout.
func (p *packageOutput) String() string {
	lines := slices.Clone(p.failed)
	for _, unfinished := range p.running {
		lines = append(lines, unfinished...)
	}
	return strings.Join(append(lines, p.own...), "")
}

// headingFirst moves the line "--- FAIL" before a test's messages, where go test prints it without -v.
func headingFirst(lines []string) []string {
	at := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "--- FAIL") })
	if at < 0 {
		return lines
	}
	return slices.Concat(lines[at:at+1], lines[:at], lines[at+1:])
}
