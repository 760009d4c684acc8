package oracle

import (
	"bytes"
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

// TextBox is a word or a phrase. Its coordinates are in points from the top left corner of the page.
type TextBox struct {
	Text                     string
	Left, Top, Right, Bottom float64
}

func (b TextBox) height() float64 { return b.Bottom - b.Top }

// IsLevelWith reports whether two boxes are on one line.
func (b TextBox) IsLevelWith(o TextBox) bool {
	return min(b.Bottom, o.Bottom)-max(b.Top, o.Top) > 0.6*max(b.height(), o.height())
}

var popplerWord = regexp.MustCompile(`<word xMin="(.*?)" yMin="(.*?)" xMax="(.*?)" yMax="(.*?)">(.*?)</word>`)

// ReadWords returns the words on each of the first pages of a PDF. A file that Poppler rejects has no pages.
func ReadWords(pdf []byte, maxPages int) (pages [][]TextBox, err error) {
	args := []string{"-bbox", "-cropbox", "-l", strconv.Itoa(maxPages), "-", "-"}
	command := exec.CommandContext(context.Background(), "pdftotext", args...)
	command.Stdin = bytes.NewReader(pdf)

	out, err := command.Output()
	if _, rejected := errors.AsType[*exec.ExitError](err); rejected {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("install Poppler's pdftotext: %w", err)
	}

	// The output is no valid XML if the PDF has control characters.
	for _, page := range strings.Split(string(out), "<page ")[1:] {
		var words []TextBox
		for _, match := range popplerWord.FindAllStringSubmatch(page, -1) {
			w := TextBox{Text: html.UnescapeString(match[5])}
			if _, err := fmt.Sscan(strings.Join(match[1:5], " "), &w.Left, &w.Top, &w.Right, &w.Bottom); err != nil {
				return nil, err
			}
			words = append(words, w)
		}
		pages = append(pages, words)
	}
	return pages, nil
}

// PhrasesOf joins the level words that only a space separates, and sorts the result from left to right.
func PhrasesOf(words []TextBox) (phrases []TextBox) {
	const maxSpace = 0.6 // relative to the height

	words = slices.Clone(words)
	slices.SortStableFunc(words, func(a, b TextBox) int { return cmp.Compare(a.Left, b.Left) })

	for _, w := range words {
		isTurned := utf8.RuneCountInString(w.Text) > 3 && w.height() > w.Right-w.Left
		isFiller := strings.Trim(w.Text, "._…") == ""
		if isTurned || isFiller {
			continue
		}

		at := slices.IndexFunc(phrases, func(p TextBox) bool {
			return p.IsLevelWith(w) && w.Left-p.Right < maxSpace*w.height()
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
