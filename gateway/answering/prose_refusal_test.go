package answering

import (
	"strings"
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL9_ASentenceCountsAsARefusalOnlyIfNothingElseIsSaid(t *testing.T) {
	for reply, isRefusal := range map[string]bool{
		"The passages do not contain this information.":        true,
		"I'm sorry, but the provided context doesn't say who.": true,
		"I can't find that.": true,
		"No_Answer":          true,

		"no_answer [1]":            false,
		"`no_answer`":              false,
		"no_answer is the status.": false,

		"The passages do not say when. It is yearly [1].":    false,
		"The passages do not say when, but it is yearly.":    false,
		"The documents do not include personal data [1].":    false,
		"It is yearly [1]. The passages do not say when.":    false,
		"The documents do not have to be signed by a notary": false,

		`Ошибка гласит "I cannot find the file".`: false,
	} {
		var d draft
		for text := range strings.SplitAfterSeq(reply, ". ") {
			d.statements = append(
				d.statements,
				&v1.AnswerStatement{Text: text, Uncited: !strings.Contains(text, "[1]")},
			)
		}

		if d.isRefusal() != isRefusal {
			t.Errorf("%q: want a refusal: %v", reply, isRefusal)
		}
	}
}

func TestL9_AnOpenPartIsRecognizedInTheModelsOwnWords(t *testing.T) {
	for text, want := range map[string]bool{
		"The passages do not explicitly mention Oslo.":         true,
		"The price isn't specified in the provided documents.": true,
		"Zu Oslo enthalten die Passagen keine Angaben.":        true,
		"Les passages n'indiquent pas le prix.":                true,
		"Los pasajes no mencionan el precio.":                  true,

		"The documents do not include personal data.": false,
		"If you cannot find it, ask your manager.":    false,
		"Die Dokumente brauchen keine Unterschrift.":  false,
		"The documents do not specify a limit [1].":   false,
	} {
		if admitsGap(&v1.AnswerStatement{Text: text, Uncited: !strings.Contains(text, "[1]")}) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}
