package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Poppler shares no code with the parser, so its words and their positions can stand in for labels.

// textBox is a word or a phrase. Its coordinates are in points from the top left corner of the page.
type textBox struct {
	Text                     string
	Left, Top, Right, Bottom float64
}

func (b textBox) height() float64 { return b.Bottom - b.Top }

// isLevelWith reports whether two boxes are on one line.
func (b textBox) isLevelWith(o textBox) bool {
	return min(b.Bottom, o.Bottom)-max(b.Top, o.Top) > 0.6*max(b.height(), o.height())
}

var popplerWord = regexp.MustCompile(`<word xMin="(.*?)" yMin="(.*?)" xMax="(.*?)" yMax="(.*?)">(.*?)</word>`)

// readWords returns the words on each of the first pages of a PDF. A file that Poppler rejects has no pages.
func readWords(path string, maxPages int) (pages [][]textBox, err error) {
	args := []string{"-bbox", "-cropbox", "-l", strconv.Itoa(maxPages), path, "-"}
	out, err := exec.CommandContext(context.Background(), "pdftotext", args...).Output()
	if _, rejected := errors.AsType[*exec.ExitError](err); rejected {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("install Poppler's pdftotext: %w", err)
	}

	// The output is no valid XML if the PDF has control characters.
	for _, page := range strings.Split(string(out), "<page ")[1:] {
		var words []textBox
		for _, match := range popplerWord.FindAllStringSubmatch(page, -1) {
			w := textBox{Text: html.UnescapeString(match[5])}
			if _, err := fmt.Sscan(strings.Join(match[1:5], " "), &w.Left, &w.Top, &w.Right, &w.Bottom); err != nil {
				return nil, err
			}
			words = append(words, w)
		}
		pages = append(pages, words)
	}
	return pages, nil
}

// phrasesOf joins the level words that only a space separates, and sorts the result from left to right.
func phrasesOf(words []textBox) (phrases []textBox) {
	const maxSpace = 0.6 // relative to the height

	words = slices.Clone(words)
	slices.SortStableFunc(words, func(a, b textBox) int { return cmp.Compare(a.Left, b.Left) })

	for _, w := range words {
		isTurned := utf8.RuneCountInString(w.Text) > 3 && w.height() > w.Right-w.Left
		isFiller := strings.Trim(w.Text, "._…") == ""
		if isTurned || isFiller {
			continue
		}

		at := slices.IndexFunc(phrases, func(p textBox) bool {
			return p.isLevelWith(w) && w.Left-p.Right < maxSpace*w.height()
		})
		if at < 0 {
			phrases = append(phrases, w)
			continue
		}
		phrases[at].Text += " " + w.Text
		phrases[at].Right = w.Right
	}
	return phrases
}
