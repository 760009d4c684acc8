package search_test

import (
	"testing"

	"granary.dev/granary/internal/search"
)

// C5: the language of a short query is inferred from the documents that contain its words.
func TestQueryLanguageIsInferredFromTheIndex_C5(t *testing.T) {
	var docs []search.SegmentDoc
	for i, text := range []string{
		"Jag byter lösenord i inställningarna och sparar det.", "Semester söker du hos din chef i god tid.",
		"Rapporten ska lämnas in före månadens slut.", "Kaffet finns i köket på andra våningen.",
	} {
		docs = append(docs, in("sv", "sv"+string(rune('a'+i)), text))
	}
	for i, text := range []string{
		"You change your password in the settings and save it.", "You ask your manager for a holiday in good time.",
		"The report is due before the end of the month.", "There is coffee in the kitchen on the second floor.",
	} {
		docs = append(docs, in("en", "en"+string(rune('a'+i)), text))
	}
	v := indexOf(t, docs...)
	for question, want := range map[string]string{
		"byter lösenord":    "sv",
		"lösenord":          "sv",
		"semester hos chef": "sv",
		"change password":   "en",
		"is there coffee":   "en",
		"QX-7130":           "",
		"Fahrrad":           "",
		"":                  "",
	} {
		if got := v.Language(question); got != want {
			t.Errorf("%q is taken for %q, want %q", question, got, want)
		}
	}
	if got := indexOf(t).Language("lösenord"); got != "" {
		t.Errorf("without any text: %q", got)
	}
}
