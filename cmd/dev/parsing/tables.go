package main

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"granary.dev/granary/internal/pipeline"
)

// tableLabels is a structure file of the ICDAR 2013 table competition.
type tableLabels struct {
	Regions []struct {
		Cells []struct {
			Row     int    `xml:"start-row,attr"`
			Column  int    `xml:"start-col,attr"`
			Content string `xml:"content"`
		} `xml:"cell"`
	} `xml:"table>region"`
}

func loadTables(o options) (samples []sample, err error) {
	const suffix = "-str.xml"

	paths, err := findFiles(filepath.Join(o.folder, "tabula-java"), suffix)
	if err != nil {
		return nil, err
	}

	for _, path := range paths {
		pdf := strings.TrimSuffix(path, suffix) + ".pdf"
		if _, err := os.Stat(pdf); err != nil {
			continue // a second reading of another file's tables
		}
		samples = append(samples, sample{path: pdf, score: func(p *pipeline.Parsed, s *scores) {
			want, err := labeledNeighbors(path)
			if err != nil {
				s.check("labels that cannot be read", false, err.Error())
				return
			}
			s.compare("adjacent cells", parsedNeighbors(p), want)
		}})
	}
	return samples, nil
}

func labeledNeighbors(path string) (pairs []string, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var labels tableLabels
	if err := xml.Unmarshal(data, &labels); err != nil {
		return nil, err
	}

	for _, region := range labels.Regions {
		var rows [][]string
		for _, c := range region.Cells {
			row, column := max(c.Row+1, 0), max(c.Column+1, 0) // some files count from -1
			for len(rows) <= row {
				rows = append(rows, nil)
			}
			for len(rows[row]) <= column {
				rows[row] = append(rows[row], "")
			}
			rows[row][column] = c.Content
		}
		pairs = append(pairs, neighbors(rows)...)
	}
	return pairs, nil
}

func parsedNeighbors(p *pipeline.Parsed) (pairs []string) {
	for _, b := range p.Blocks {
		if b.Kind != pipeline.BlockTable {
			continue
		}
		var rows [][]string
		for line := range strings.Lines(p.Text[b.Start:b.End]) {
			rows = append(rows, strings.Split(line, "|"))
		}
		pairs = append(pairs, neighbors(rows)...)
	}
	return pairs
}

// neighbors pairs each filled cell with the next one to its right and below it, as the competition does.
func neighbors(rows [][]string) (pairs []string) {
	above := map[int]string{}
	for _, row := range rows {
		left := ""
		for column, cell := range row {
			cell = fold(cell, unicode.Letter, unicode.Digit)
			if cell == "" {
				continue
			}

			if left != "" {
				pairs = append(pairs, left+" beside "+cell)
			}
			if above[column] != "" {
				pairs = append(pairs, above[column]+" above "+cell)
			}
			left, above[column] = cell, cell
		}
	}
	return pairs
}

// fold keeps only some classes of characters, in lower case and without accents.
func fold(text string, classes ...*unicode.RangeTable) string {
	return strings.Map(func(r rune) rune {
		if unicode.In(r, classes...) {
			return unicode.ToLower(r)
		}
		return -1
	}, norm.NFKD.String(text))
}
