package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/cmd/dev/internal/oracle"
	"granary.dev/granary/internal/pipeline"
)

// loadOffice returns the Office files in the optional folders office/tune and office/report.
func loadOffice(o options) (samples []sample, err error) {
	for _, half := range []string{"tune", "report"} {
		paths, err := findFiles(filepath.Join(o.folder, "office", half), "")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}

		for _, path := range paths {
			if oracle.IsOffice(path) {
				score := func(p *pipeline.Parsed, s *scores) { scorePairs(path, p, s) }
				samples = append(samples, sample{path: path, half: half, score: score})
			}
		}
	}
	return samples, nil
}

func scorePairs(path string, p *pipeline.Parsed, s *scores) {
	data, err1 := os.ReadFile(path)
	tables, err2 := oracle.ReadTables(path, data)
	if err := errors.Join(err1, err2); err != nil {
		s.check("files that could not be checked", false, err.Error())
		return
	}

	pairs := oracle.FalsePairs(tables, p.Text)
	s.check("files without a false pair", len(pairs) == 0, strings.Join(pairs, "; "))

	for _, name := range oracle.ClearHeaders(tables) {
		isRepeated := func(b pipeline.Block) bool { return strings.Contains(p.Text[b.Start:max(b.Start, b.Header)], name) }
		isKept := strings.Contains(p.Text, "; "+name+": ") || slices.ContainsFunc(p.Blocks, isRepeated)
		s.check("clear headers that name their values or are repeated", isKept, name)
	}
}
