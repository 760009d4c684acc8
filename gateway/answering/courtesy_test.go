package answering

import (
	"strings"
	"testing"
)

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
		if got := CourtesyReply(message); (got != "") != want {
			t.Errorf("%q: %q", message, got)
		}
	}
}

func TestL3_OnlyAGreetingGetsAGreeting(t *testing.T) {
	for message, want := range map[string]string{
		"Hi there, how are you?": "Hello",
		"hello?":                 "Hello",
		"Guten Morgen zusammen!": "Hallo",
		"¡Hola! 👋":               "¡Hola",
		"你好！":                    "你好",

		"Hi, how do I book a train?": "",
		"hello world":                "",
		"Hi-Fi":                      "",
		"How are you paid?":          "",
		"there":                      "",
	} {
		if got, _, _ := strings.Cut(strings.ReplaceAll(CourtesyReply(message), "！", "!"), "!"); got != want {
			t.Errorf("%q gets %q, want %q", message, got, want)
		}
	}
}
