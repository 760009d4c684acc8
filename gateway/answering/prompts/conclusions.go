package prompts

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/mdscan"
)

// doneWord matches the word that ends a research, with the emphasis and punctuation that touch it.
var doneWord = lazyregexp.New("[*_`\"'“«]*" + done + "[*_`\"'”».:,]*")

// note keeps what a reply of the model says. The last reply sums up the earlier ones, and so replaces them.
func (r *research) note(text string, last bool) {
	if at := doneWord.FindStringIndex(text); at != nil {
		text = text[:at[0]] + text[at[1]:]
	}
	if !strings.ContainsFunc(answercheck.MaskCitations(text), unicode.IsLetter) {
		return
	}

	if last {
		r.notes = nil
	}
	r.notes = append(r.notes, text)
}

// conclusions returns the latest notes that fit into the writer's prompt, with the writer's numbers of passages.
func (r *research) conclusions() string {
	maxBytes := r.config.MaxPrompt / conclusionsShare

	var out string
	for _, note := range slices.Backward(r.notes) {
		note = strings.TrimSpace(r.renumber(note))
		if out != "" && len(note)+len(out) >= maxBytes {
			break
		}
		out = strings.TrimSpace(note + "\n" + out)
	}
	return clip.Bytes(out, maxBytes)
}

// renumber sanitizes a note, because it may repeat a passage, and has its citations count the chosen passages.
func (r *research) renumber(note string) string {
	// The researcher knows its own delimiter, and the writer gets another.
	note = strings.ReplaceAll(note, r.mark, "")

	code := func(code string) string { return answercheck.Sanitize(answercheck.Unescape(code)) }
	return answercheck.EscapeTokens(
		mdscan.Map(note, r.renumberProse, code),
	) // removing a citation may have joined a token
}

func (r *research) renumberProse(note string) string {
	var out strings.Builder

	end := 0
	for _, at := range answercheck.Citations.FindAllStringIndex(note, -1) {
		out.WriteString(answercheck.Sanitize(note[end:at[0]]))
		for _, n := range answercheck.CitedNumbers(note[at[0]:at[1]]) {
			if i := slices.Index(r.Passages, n-1); i >= 0 {
				fmt.Fprintf(&out, "[%d]", i+1)
			}
		}
		end = at[1]
	}
	out.WriteString(answercheck.Sanitize(note[end:]))
	return out.String()
}
