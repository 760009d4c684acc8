package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// orderTest is a test of olmOCR-Bench: both passages occur with at most MaxDiffs edits each, and in this order.
type orderTest struct {
	PDF      string `json:"pdf"`
	Before   string `json:"before"`
	After    string `json:"after"`
	MaxDiffs int    `json:"max_diffs"`
}

func loadOrderTests(o options) (samples []sample, err error) {
	folder := filepath.Join(o.folder, "olmocr", "cleaned_multi_columns")
	lines, err := os.ReadFile(filepath.Join(folder, "dataset.jsonl"))
	if err != nil {
		return nil, err
	}

	tests := map[string][]orderTest{}
	for line := range bytes.Lines(lines) {
		var t orderTest
		if err := json.Unmarshal(line, &t); err != nil {
			return nil, err
		}
		tests[t.PDF] = append(tests[t.PDF], t)
	}

	paths, err := findFiles(folder, ".pdf")
	for _, path := range paths {
		samples = append(samples, sample{path: path, score: func(p *pipeline.Parsed, s *scores) {
			text := normalize(p.Text)
			for _, t := range tests[filepath.Base(path)] {
				failure := t.run(text)
				s.check("reading order", failure == "", failure)
			}
		}})
	}
	return samples, err
}

// run returns why the test fails, or "".
func (t orderTest) run(text []rune) string {
	before := findApproximately(normalize(t.Before), text, t.MaxDiffs)
	after := findApproximately(normalize(t.After), text, t.MaxDiffs)
	switch {
	case before == nil:
		return "missing: " + t.Before
	case after == nil:
		return "missing: " + t.After
	case slices.Min(before) >= slices.Max(after):
		return "swapped: " + t.Before + " <> " + t.After
	}
	return ""
}

// plainSigns has the replacements that the benchmark's own scorer makes.
var plainSigns = strings.NewReplacer(
	"‘", "'", "’", "'", "‚", "'",
	"“", `"`, "”", `"`, "„", `"`,
	"–", "-", "—", "-", "‑", "-", "‒", "-", "−", "-",
	"＿", "_", "\u00b5", "\u03bc",
)

func normalize(text string) []rune {
	return []rune(plainSigns.Replace(strings.Join(strings.Fields(text), " ")))
}

// findApproximately returns the offsets at which a pattern starts in a text, with at most maxEdits edits. It is
// Sellers' algorithm with Ukkonen's cutoff, run backwards so that it yields starts instead of ends.
func findApproximately(pattern, text []rune, maxEdits int) (starts []int) {
	edits := make([]int, len(pattern)+1)
	for i := range edits {
		edits[i] = i
	}

	active := min(maxEdits, len(pattern)) // the longest suffix of the pattern that still matches
	for at, r := range slices.Backward(text) {
		active = min(active+1, len(pattern))
		diagonal := 0
		for i := 1; i <= active; i++ {
			if pattern[len(pattern)-i] != r {
				diagonal++
			}
			diagonal, edits[i] = edits[i], min(diagonal, edits[i]+1, edits[i-1]+1)
		}

		for edits[active] > maxEdits {
			active--
		}
		if active == len(pattern) {
			starts = append(starts, at)
		}
	}
	return starts
}
