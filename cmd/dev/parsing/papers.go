package main

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
)

// paper is a copy of a PDF without its bookmarks and tags. The titles of the bookmarks are its labels.
type paper struct {
	File   string
	Titles []string
}

func loadPapers(o options) (samples []sample, err error) {
	folder := filepath.Join(o.cache, "papers")
	index := filepath.Join(folder, "index.json")

	var papers []paper
	err = readJSON(index, &papers)
	if errors.Is(err, fs.ErrNotExist) {
		if papers, err = preparePapers(o, folder); err == nil {
			err = writeJSON(index, papers)
		}
	}

	for _, paper := range papers {
		path := filepath.Join(folder, paper.File)
		samples = append(samples, sample{path: path, score: func(p *pipeline.Parsed, s *scores) {
			scoreHeadings(p, paper.Titles, s)
			scoreCaptions(p, s)
		}})
	}
	return samples, err
}

// sectionLabel matches the numbers of sections that have letters, such as "IV-B" and "A.1".
var sectionLabel = regexp.MustCompile(`^(?i:appendix )?([IVX]+(-[A-Z]\d?)?|[A-Z])[.:\d]* `)

// titleKey makes a title comparable, because a bookmark may lack the number and the capitals of its heading.
func titleKey(title string) string {
	title = strings.TrimLeft(title, "0123456789.) ")
	for sectionLabel.MatchString(title) {
		title = sectionLabel.ReplaceAllString(title, "")
	}
	return fold(title, unicode.Letter)
}

// scoreHeadings compares headings with bookmarks. Many true headings have no bookmark, such as the title and
// "References", so the second measure is only a lower bound of the precision.
func scoreHeadings(p *pipeline.Parsed, titles []string, s *scores) {
	unmatched := map[string]int{}
	for _, title := range titles {
		unmatched[titleKey(title)]++
	}

	found := map[string]int{}
	for _, b := range p.Blocks {
		if b.Kind == pipeline.BlockHeading {
			text := p.Text[b.Start:b.End]
			key := titleKey(text)
			s.check("headings that have a bookmark", unmatched[key] > 0, text)
			unmatched[key]--
			found[key]++
		}
	}

	for _, title := range titles {
		key := titleKey(title)
		s.check("bookmarks found as headings", found[key] > 0, title)
		found[key]--
	}
}

var figureNumber = regexp.MustCompile(`(?i)\bfig(?:ure|\.) ?(\d+(?:\.\d+)?)`)

// scoreCaptions checks that each figure that a paper mentions is a figure block with that caption. Whether its box
// shows the right picture can be judged only by looking at it.
func scoreCaptions(p *pipeline.Parsed, s *scores) {
	hasFigure := map[string]bool{}
	for _, mention := range figureNumber.FindAllStringSubmatch(p.Text, -1) {
		hasFigure[mention[1]] = false
	}

	for _, b := range p.Blocks {
		if b.Kind != pipeline.BlockFigure {
			continue
		}
		text := p.Text[b.Start:b.End]
		if label := figureNumber.FindStringSubmatch(text); label != nil && strings.HasPrefix(text, label[0]) {
			hasFigure[label[1]] = true
		}
	}

	for _, number := range slices.Sorted(maps.Keys(hasFigure)) {
		s.check("numbered figures found", hasFigure[number], number)
	}
}
