package pdf

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/pdf/tables"
)

// blank is the shortest row of underscores that is meant to be written on.
const blank = "___"

// fillBlanks moves text that was typed onto a printed form into the line that it completes: a value on a row of
// underscores, or a tick on the glyph of a box.
func fillBlanks(lines []pdfLine) []pdfLine {
	if len(lines) > maxFigureLines {
		return lines
	}

	for i := range lines {
		form := &lines[i]
		hasBlank := strings.Contains(form.text, blank) || strings.ContainsAny(form.text, emptyBoxes)
		if !hasBlank || !form.hasPosition() || form.rtl {
			continue
		}

		for k, l := range lines {
			rise := (l.base - form.base) / form.size
			if k == i || l.isEmpty() || !l.hasPosition() || rise < -minRise || rise > maxFragmentShift {
				continue
			}
			cells := l.allCells()
			if rest := slices.DeleteFunc(slices.Clone(cells), form.fillBlank); len(rest) < len(cells) {
				lines[k].setCells(rest)
			}
		}
	}
	return slices.DeleteFunc(lines, pdfLine.isEmpty)
}

// emptyBoxes are the characters that forms print as checkboxes.
const emptyBoxes = "☐□❑❏"

// fillBlank puts a value in place of the blank that it was typed on, and reports whether there is one.
func (l *pdfLine) fillBlank(value pdfCell) bool {
	middle := (value.left + value.right) / 2

	cells := l.allCells()
	for i, c := range cells {
		words := slices.Clone(c.allWords())
		at := slices.IndexFunc(words, func(w pdfCell) bool { return w.left < middle && middle < w.right })
		if at < 0 {
			continue
		}

		before, after, isBlank := strings.Cut(words[at].text, blank)
		after = strings.TrimLeft(after, "_")
		switch {
		case isBlank && !strings.Contains(after+value.text, blank):
			words[at].text = strings.TrimSpace(before + " " + value.text + " " + after)
		case tables.IsTick(value.text) && strings.Trim(words[at].text, emptyBoxes) == "":
			words[at].text = checkedBox
		default:
			continue
		}
		cells[i] = mergeCells(words)
		l.setCells(cells)
		return true
	}
	return false
}
