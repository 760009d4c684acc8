package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

// What is counted.
const (
	statements    = "statements"
	allocations   = "allocations"
	sqlStatements = "sql"
)

// counts has the work of one request, by "workload/metric".
type counts map[string]float64

func (c counts) lower(name string, value float64) {
	if old, found := c[name]; !found || value < old {
		c[name] = value
	}
}

// tolerance returns by how much a count may exceed its baseline.
func tolerance(name string, accepted float64) float64 {
	switch path.Base(name) {
	case statements:
		return 0.02 * accepted
	case allocations:
		return 0.05 * accepted
	default:
		return 0.5 // one more statement in each request fails
	}
}

// compare prints each count, and reports whether all are near the baseline. A large gain fails too: unless the baseline
// follows, it could be lost again unnoticed.
func (c counts) compare(out io.Writer, baseline counts) (isWithin bool) {
	const gainFactor = 5 // times the tolerance

	isWithin = len(c) == len(baseline)
	for _, name := range slices.Sorted(maps.Keys(c)) {
		var verdict string
		switch accepted, found := baseline[name]; {
		case !found:
			verdict = "  NEW"
		case c[name] > accepted+tolerance(name, accepted):
			verdict = "  MORE"
		case c[name] < accepted-gainFactor*tolerance(name, accepted):
			verdict = "  LESS"
		}

		isWithin = isWithin && verdict == ""
		_, _ = fmt.Fprintf(out, "%-32s %12.1f, baseline %12.1f%s\n", name, c[name], baseline[name], verdict)
	}
	return isWithin
}

func readCounts(file string) (counts, error) {
	text, err := os.ReadFile(file)
	c := counts{}
	for line := range strings.Lines(string(text)) {
		var name string
		var value float64
		if _, err := fmt.Sscan(line, &name, &value); err != nil {
			return nil, fmt.Errorf("%s: %q: %w", file, line, err)
		}
		c[name] = value
	}
	return c, err
}

func (c counts) write(file string) error {
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(c)) {
		text = fmt.Appendf(text, "%s %.1f\n", name, c[name])
	}
	return os.WriteFile(file, text, 0o644)
}
