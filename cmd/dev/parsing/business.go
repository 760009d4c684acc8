package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/cmd/dev/internal/oracle"
	"granary.dev/granary/internal/pipeline"
)

const (
	maxBusinessPages = 12
	minBusinessWords = 30 // a file with fewer is a scan
	maxLabelWords    = 8
)

// businessSources are repositories with forms, invoices, statements, policies and data sheets. Files of one
// repository often share a template, so each repository belongs to one half.
var businessSources = []struct {
	name, half string
	maxFiles   int
}{
	{"sensible-configuration-library", "tune", 150},
	{"invoice2data", "tune", 40},
	{"cognitive-services-REST-api-samples", "tune", 40},
	{"Datasheets", "tune", 20},
	{"Credit-Card-Statement-Parser", "tune", 20},

	{"sensible-docs", "report", 80},
	{"document-ai-samples", "report", 40},
	{"document-intelligence-code-samples", "report", 40},
	{"aws-ai-intelligent-document-processing", "report", 40},
	{"corpus", "report", 40},
	{"safety-datasheets-ml", "report", 30},
	{"electronics-datasheets", "report", 30},
	{"cc-statement-parser", "report", 30},
	{"monopoly", "report", 20},
}

// businessFile is a PDF with what Poppler sees in it.
type businessFile struct {
	Path, Half      string
	Words           [][]string // the different words of each page, folded
	Labels, Amounts []pair
	Rows            []oracle.Row
}

// pair is a phrase and the next one to its right, across a gap.
type pair struct {
	Label, Value string
	Page         int
}

func loadBusiness(o options) (samples []sample, err error) {
	folder, index := filepath.Join(o.folder, "business"), filepath.Join(o.cache, "business-rows.json")
	if _, err := os.Stat(folder); errors.Is(err, fs.ErrNotExist) {
		return nil, nil // the set is optional, because it needs Poppler
	}

	var files []businessFile
	err = readJSON(index, &files)
	if errors.Is(err, fs.ErrNotExist) {
		if files, err = prepareBusiness(folder); err == nil {
			err = writeJSON(index, files)
		}
	}

	for _, f := range files {
		samples = append(samples, sample{path: f.Path, half: f.Half, score: f.score})
	}
	return samples, err
}

// prepareBusiness selects the files of each source in the order of their hashes, without duplicates.
func prepareBusiness(folder string) (files []businessFile, err error) {
	seen := map[string]bool{}
	for _, source := range businessSources {
		paths, err := pathsByHash(filepath.Join(folder, source.name))
		if err != nil {
			return nil, err
		}

		limit := len(files) + source.maxFiles
		for _, hash := range slices.Sorted(maps.Keys(paths)) {
			data, err := os.ReadFile(paths[hash])
			if err != nil {
				return nil, err
			}
			pages, err := oracle.ReadWords(data, maxBusinessPages+1)
			if err != nil {
				return nil, err
			}

			f := describeBusinessFile(pages)
			words := slices.Concat(f.Words...)
			content := strings.Join(words, " ")
			if len(pages) > maxBusinessPages || len(words) < minBusinessWords || seen[content] {
				continue
			}

			seen[content] = true
			f.Path, f.Half = paths[hash], source.half
			if files = append(files, f); len(files) == limit {
				break
			}
		}
	}
	return files, nil
}

func pathsByHash(folder string) (map[string]string, error) {
	paths, err := findFiles(folder, ".pdf")
	if err != nil {
		return nil, err
	}

	byHash := map[string]string{}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		byHash[fmt.Sprintf("%x", sha256.Sum256(data))] = path
	}
	return byHash, nil
}

// money matches a number with a currency sign or with two decimals.
var money = regexp.MustCompile(`^[-+(]?(\p{Sc} ?-?\d[\d.,]*|\d[\d.,]*[.,]\d\d( ?(\p{Sc}|[A-Z]{3}))?)[-)]?$`)

// describeBusinessFile collects the words of a file, and its different pairs.
func describeBusinessFile(pages [][]oracle.TextBox) (f businessFile) {
	f.Rows = oracle.RowsOf(pages)

	seen := map[string]bool{}
	for i, words := range pages {
		folded := map[string]bool{}
		for _, w := range words {
			folded[alphanumeric(w.Text)] = true
		}
		delete(folded, "")
		f.Words = append(f.Words, slices.Sorted(maps.Keys(folded)))

		// A currency sign often stands apart from its number.
		phrases := slices.DeleteFunc(oracle.PhrasesOf(words), func(p oracle.TextBox) bool {
			return strings.TrimFunc(p.Text, func(r rune) bool { return unicode.Is(unicode.Sc, r) }) == ""
		})
		for k, label := range phrases {
			next := slices.IndexFunc(phrases[k+1:], label.IsLevelWith)
			isName := len(fold(label.Text, unicode.Letter)) >= 3 && len(strings.Fields(label.Text)) <= maxLabelWords
			if next < 0 || !isName {
				continue
			}

			p := pair{label.Text, phrases[k+1+next].Text, i + 1}
			isAnotherLabel := strings.Contains(p.Value+" ", ": ")
			if isAnotherLabel || alphanumeric(p.Value) == "" || seen[p.Label+p.Value] {
				continue
			}

			seen[p.Label+p.Value] = true
			if strings.HasSuffix(p.Label, ":") {
				f.Labels = append(f.Labels, p)
			}
			if money.MatchString(p.Value) {
				f.Amounts = append(f.Amounts, p)
			}
		}
	}
	return f
}

func alphanumeric(text string) string { return fold(text, unicode.Letter, unicode.Digit) }

func (f businessFile) score(p *pipeline.Parsed, s *scores) {
	text, pages := alphanumeric(p.Text), map[int]string{}
	for _, b := range p.Blocks {
		pages[b.Page] += alphanumeric(p.Text[b.Start:b.End])
	}

	// Running headers are meant to be missing from their later pages, but not from the file.
	for i, words := range f.Words {
		for _, word := range words {
			subject := fmt.Sprintf("page %d: %s", i+1, word)
			s.check("words kept on their page", strings.Contains(pages[i+1], word), subject)
			s.check("words kept in the file", strings.Contains(text, word), subject)
		}
	}

	const wholeRows = "bookings that are whole"
	broken := oracle.BrokenRows(f.Rows, p.Text)
	s.add(wholeRows, len(f.Rows)-len(broken), len(f.Rows)-len(broken))
	for _, row := range broken {
		s.check(wholeRows, false, row)
	}

	cells := adjacentCells(p)
	for _, pair := range f.Labels {
		s.check("labels followed by their value", pair.isIn(text, cells), pair.String())
	}
	for _, pair := range f.Amounts {
		s.check("amounts that follow their label", pair.isIn(text, cells), pair.String())
	}
}

func (p pair) String() string { return fmt.Sprintf("page %d: %s -> %s", p.Page, p.Label, p.Value) }

// isIn reports whether the value directly follows the label. In a table, either may be one line of a wrapped cell.
func (p pair) isIn(text string, cells []pair) bool {
	label, value := alphanumeric(p.Label), alphanumeric(p.Value)
	return strings.Contains(text, label+value) || slices.ContainsFunc(cells, func(c pair) bool {
		return c.Page == p.Page && strings.Contains(c.Label, label) && strings.HasPrefix(c.Value, value)
	})
}

// adjacentCells returns each filled cell of a table with the next one in its row, both folded.
func adjacentCells(p *pipeline.Parsed) (pairs []pair) {
	for _, b := range p.Blocks {
		if b.Kind != pipeline.BlockTable {
			continue
		}

		for row := range strings.Lines(p.Text[b.Start:b.End]) {
			previous := ""
			for cell := range strings.SplitSeq(row, "|") {
				if cell = alphanumeric(cell); cell != "" {
					pairs = append(pairs, pair{previous, cell, b.Page})
					previous = cell
				}
			}
		}
	}
	return pairs
}
