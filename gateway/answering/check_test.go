package answering

import "testing"

func TestL3_AnAnswerDrawsOnAPassageByItsNumbersOrItsWording(t *testing.T) {
	const passage = "The limit for a bicycle is 2500 euros."
	for answer, want := range map[string]bool{
		"Sie dürfen bis zu 2500 € ausgeben.": true,
		"Your bicycle has a spending limit.": true,
		"Lima is 2500 km away, at 154 m.":    false,
		"The capital of Peru is Lima.":       false,
	} {
		if drawsOn(answer, passage) != want {
			t.Errorf("%q: want %v", answer, want)
		}
	}
}
