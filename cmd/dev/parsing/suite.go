package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
)

// set is a public data set.
type set struct {
	name     string
	load     func(options) ([]sample, error) // in a fixed order, which decides the halves
	hasScans bool
}

// sample is a file, and the comparison of its parsed form with its labels.
type sample struct {
	path  string
	half  string // if it is empty, the files of the set alternate
	score func(*pipeline.Parsed, *scores)
}

// ratio is the number of checks that passed, and of all checks.
type ratio struct{ passed, total int }

// scores holds the ratios of a set by the names of their measures, and the failures of the current file.
type scores struct {
	ratios   map[string]ratio
	failures []string
}

func newScores() *scores { return &scores{ratios: map[string]ratio{}} }

func (s *scores) add(measure string, passed, total int) {
	r := s.ratios[measure]
	s.ratios[measure] = ratio{r.passed + passed, r.total + total}
}

func (s *scores) check(measure string, passed bool, subject string) {
	if passed {
		s.add(measure, 1, 1)
		return
	}
	s.add(measure, 0, 1)
	s.failures = append(s.failures, measure+": "+subject)
}

// compare scores the precision and recall of a multiset.
func (s *scores) compare(measure string, got, want []string) {
	missing := map[string]int{}
	for _, item := range want {
		missing[item]++
	}

	shared := 0
	for _, item := range got {
		if missing[item] > 0 {
			missing[item]--
			shared++
		}
	}

	s.add(measure+", precision", shared, len(got))
	s.add(measure+", recall", shared, len(want))
	if shared < max(len(got), len(want)) {
		s.failures = append(s.failures,
			fmt.Sprintf("%s: %d missing, %d extra", measure, len(want)-shared, len(got)-shared))
	}
}

type suite struct {
	options
	parser *parse.Parser
}

func (s *suite) run(ctx context.Context, out io.Writer, sets []set) error {
	table := []byte("| Set | Files | Measure | Checks | Score |\n|---|---|---|---|---|\n")
	for _, set := range sets {
		samples, err := set.load(s.options)
		if err != nil {
			return fmt.Errorf("load the set %q: %w", set.name, err)
		}
		samples = s.selectSamples(set, samples)

		total := newScores()
		for _, sample := range samples {
			if err := s.scoreFile(ctx, set, sample, total); err != nil {
				return fmt.Errorf("%s: %w", sample.path, err)
			}
		}

		for _, measure := range slices.Sorted(maps.Keys(total.ratios)) {
			r := total.ratios[measure]
			score := float64(r.passed) / float64(max(r.total, 1))
			table = fmt.Appendf(
				table,
				"| %s | %d | %s | %d | %.3f |\n",
				set.name,
				len(samples),
				measure,
				r.total,
				score,
			)
		}
	}

	_, err := out.Write(table)
	return err
}

func (s *suite) selectSamples(set set, all []sample) (selected []sample) {
	for i, sample := range all {
		half := cmp.Or(sample.half, []string{"tune", "report"}[i%2])
		inHalf := s.half == "" || s.half == half
		if inHalf && (s.files == nil || s.files.MatchString(set.name+"/"+filepath.Base(sample.path))) {
			selected = append(selected, sample)
		}
	}
	return selected
}

// scoreFile parses a file and adds its scores to total. A file that is rejected counts as empty.
func (s *suite) scoreFile(ctx context.Context, set set, sample sample, total *scores) error {
	data, err := readUnzipped(sample.path)
	if err != nil {
		return err
	}
	in := parse.FromBytes(strings.TrimSuffix(filepath.Base(sample.path), ".gz"), "", data)
	if s.ocr && set.hasScans {
		if in.OCR, err = newCachedOCR(filepath.Join(s.cache, "ocr")); err != nil {
			return err
		}
	}

	total.failures = nil
	parsed, err := s.parser.Parse(ctx, in)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		parsed = &pipeline.Parsed{}
		total.check("files that were rejected", false, err.Error())
	}
	sample.score(parsed, total)

	if s.results == "" {
		return nil
	}
	result := map[string]any{"Path": sample.path, "Failures": total.failures, "Parsed": parsed}
	return writeJSON(filepath.Join(s.results, set.name, in.Name+".json"), result)
}

// findFiles returns the sorted paths below a folder that have a suffix.
func findFiles(folder, suffix string) (paths []string, err error) {
	err = filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, suffix) {
			paths = append(paths, path)
		}
		return err
	})
	return paths, err
}

func readJSON(path string, value any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, value)
}

func writeJSON(path string, value any) error {
	data, err := json.MarshalIndent(value, "", " ")
	if err != nil {
		return err
	}
	return writeFile(path, data)
}

func writeFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}
