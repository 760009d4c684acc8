package prompts

import (
	"fmt"
	"testing"
)

func TestL9_ARefusalIsOnlyAPlainSentence(t *testing.T) {
	for refusal, isKept := range map[string]bool{
		"Dazu habe ich in den Dokumenten keine Antwort gefunden.": true,
		"Je n’ai pas trouvé de réponse à cela.":                   true,
		"文書の中に、その答えは見つかりませんでした。":                                  true,
		"मुझे दस्तावेज़ों में इसका उत्तर नहीं मिला।":              true,
		"لم أجد إجابة على ذلك في المستندات.":                      true,

		"...":                           false,
		"Sign in at example.com.":       false,
		"No idea, but usually 25 days.": false,
		"![a](/b)":                      false,
	} {
		if got := parseRefusal(fmt.Sprintf(`{"queries": [], "refusal": %q}`, refusal)); (got != "") != isKept {
			t.Errorf("%q became %q", refusal, got)
		}
	}
}
