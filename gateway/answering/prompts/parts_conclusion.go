package prompts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm"
)

// Each part of a long attachment adds its statements without knowing the others. A last call reads those statements
// as its passages, because the cited passages themselves would not fit. A citation of a statement then becomes the
// citations that the statement has.

// conclusionNote precedes the reminder in that call.
const conclusionNote = "The user's files were read in parts, and each passage is a finding from one part. The user " +
	"already has these findings. Write only their conclusion: one to three sentences that answer the question " +
	"for the files as a whole, in the language of the findings. If findings disagree, say so. Never present a " +
	"count or total of one part as that of the whole. "

const errNoConclusion llm.ReplyError = "wrote none that cites them"

// findings are the cited statements of all parts.
type findings []finding

type finding struct {
	text     string
	part     int
	passages []int // of the whole question, numbered from 1
}

func (f *findings) add(s answercheck.Statement, part int) {
	if len(s.Passages) > 0 {
		*f = append(*f, finding{text: strings.TrimSpace(s.Text), part: part, passages: s.Passages})
	}
}

// question returns the question of the conclusion.
func (f findings) question(asked Question) Question {
	q := Question{
		Text:         asked.Text,
		History:      asked.History,
		Style:        asked.Style,
		Today:        asked.Today,
		MaxTokens:    asked.MaxTokens,
		MaxPrompt:    asked.MaxPrompt,
		Usage:        asked.Usage,
		Instructions: asked.Instructions,
		DividesRows:  asked.DividesRows,
		isConclusion: true,
	}
	for i, each := range f {
		q.Passages = append(q.Passages, answercheck.Passage{
			Title:    fmt.Sprintf("finding in part %d", each.part),
			Text:     each.text,
			Position: i,
		})
	}
	return q
}

// conclude writes the conclusion. The parts are an answer without it, so only the errors of emit and ctx are returned.
func (w *Writer) conclude(
	ctx context.Context,
	asked Question,
	found findings,
	emit func(answercheck.Statement) error,
) (Fallback, error) {
	q := found.question(asked)
	built := builtPrompt{mark: llm.NewMark(), maxBytes: w.maxPrompt(q)}
	if built.messages, built.given = prompt(q, built.mark, built.maxBytes); built.given < len(found) {
		return Fallback{Message: noConclusion + ", because they are too long for one prompt.", Partial: true}, nil
	}

	// It is short, and is held back so that a failure or a refusal leaves no half of it.
	var statements []answercheck.Statement
	end, err := w.write(ctx, q, built, func(s answercheck.Statement) error {
		statements = append(statements, s)
		return nil
	})
	switch {
	case ctx.Err() != nil:
		return Fallback{}, ctx.Err()
	case err != nil:
	case end.Truncated:
		err = llm.ErrOutOfTokens
	case end.Refused || end.Cited == 0:
		err = errNoConclusion
	}
	if err != nil {
		fallback := w.reportFallback(ctx, noConclusion, err)
		fallback.Partial = true
		return fallback, nil
	}

	for _, s := range statements {
		isRepeated := slices.ContainsFunc(found, func(f finding) bool { return f.text == strings.TrimSpace(s.Text) })
		if isRepeated || s.Unanswered { // the findings do not show what the files lack
			continue
		}

		s.ReplaceCitations(func(n int) []int { return found[n-1].passages })
		if err := emit(s); err != nil {
			return Fallback{}, err
		}
	}
	return Fallback{}, nil
}
