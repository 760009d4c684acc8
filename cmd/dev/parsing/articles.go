package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
)

// loadArticles loads Zyte's article extraction benchmark: news pages and blog posts with the text of their bodies.
func loadArticles(o options) (samples []sample, err error) {
	folder := filepath.Join(o.folder, "article-extraction-benchmark")
	var labels map[string]struct{ ArticleBody string }
	if err := readJSON(filepath.Join(folder, "ground-truth.json"), &labels); err != nil {
		return nil, err
	}

	for _, id := range slices.Sorted(maps.Keys(labels)) {
		samples = append(
			samples,
			sample{path: filepath.Join(folder, "html", id+".html.gz"), score: func(p *pipeline.Parsed, s *scores) {
				s.compare("main text", shingles(p.Text), shingles(labels[id].ArticleBody))
			}},
		)
	}
	return samples, nil
}

// shingles returns all runs of four words, which the benchmark compares.
func shingles(text string) (runs []string) {
	const length = 4

	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	for end := length; end <= len(words); end++ {
		runs = append(runs, strings.Join(words[end-length:end], " "))
	}
	return runs
}

func readUnzipped(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil || filepath.Ext(path) != ".gz" {
		return data, err
	}
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}
