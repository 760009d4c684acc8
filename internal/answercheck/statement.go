package answercheck

import (
	"slices"
	"strings"
)

// Statement is a part of an answer: a sentence, a table, a block of code.
type Statement struct {
	// Text is Markdown with its trailing white space. The concatenated statements form the answer.
	Text string
	// Passages lists the cited passages, numbered from 1. It is empty if the model cited none.
	Passages []int
	// Unsupported lists the figures of the text that the cited passages do not support.
	Unsupported []string
	// Unanswered means that it names a part of the question that the passages do not answer.
	Unanswered bool

	rows []citedRow
}

// citedRow is a row of a table that has citations of its own.
type citedRow struct {
	line     int32 // in the statement's text, counted from 1
	text     string
	passages []int
}

// RowsCiting returns the lines of the text, counted from 1, that are rows of a table and cite a passage.
func (s Statement) RowsCiting(passage int) (lines []int32) {
	for _, row := range s.rows {
		if slices.Contains(row.passages, passage) {
			lines = append(lines, row.line)
		}
	}
	return lines
}

// Renumber adds offset to the numbers of the cited passages.
func (s *Statement) Renumber(offset int) {
	s.ReplaceCitations(func(n int) []int { return []int{n + offset} })
}

// ReplaceCitations cites other passages in place of each one.
func (s *Statement) ReplaceCitations(replacements func(passage int) []int) {
	replace := func(passages []int) (out []int) {
		for _, old := range passages {
			for _, n := range replacements(old) {
				if !slices.Contains(out, n) {
					out = append(out, n)
				}
			}
		}
		return out
	}

	s.Passages = replace(s.Passages)
	for i := range s.rows {
		s.rows[i].passages = replace(s.rows[i].passages)
	}
}

// StartParagraph puts an empty line between the previous statement and the text.
func (s *Statement) StartParagraph(previous string) {
	lineEnds := len(previous) - len(strings.TrimRight(previous, "\n"))
	missing := max(0, 2-lineEnds)

	s.Text = strings.Repeat("\n", missing) + s.Text
	for i := range s.rows {
		s.rows[i].line += int32(missing)
	}
}
