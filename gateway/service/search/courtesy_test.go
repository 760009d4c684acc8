package search

import "testing"

func TestOnlyAMessageWithoutAQuestionIsThanks_M5(t *testing.T) {
	for message, want := range map[string]bool{
		"thanks!":                  true,
		"OK, thank you so much ❤️": true,
		"Thanks, that's helpful.":  true,
		"Vielen Dank!":             true,
		"谢谢！":                      true,
		"thanks, and in March":     false,
		"thank you letter":         false,
		"Thanksgiving":             false,
		"merci?":                   false,
		"great":                    false,
		"!":                        false,
	} {
		if got := courtesyReply(message); (got != "") != want {
			t.Errorf("%q: %q", message, got)
		}
	}
}
