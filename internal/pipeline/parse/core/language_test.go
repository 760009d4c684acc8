package core

import (
	"strings"
	"testing"
)

func TestOnlyClearEnglishSkipsTheDetector_K4(t *testing.T) {
	const (
		english = "The miller carries the sacks over the bridge, and when he comes home they eat bread that was made from their own flour. "
		german  = "Der Müller trägt die Säcke über die Brücke, und was er am Abend in die Mühle bringt, will er an die Bäcker verkaufen. "
		dutch   = "Het is in de molen of in de schuur, want we weten dat het graan in de zomer droog is of in de winter nat was. "
		chinese = "磨坊主扛着麻袋走过桥唱着关于老河的歌，晚上回到家里和妻子一起吃用自己的面粉做的面包。"
	)
	for _, c := range []struct {
		name, text string
		plain      bool
	}{
		{"English", strings.Repeat(english, 3), true},
		{"one sentence", english, false},
		{"German", strings.Repeat(german, 3), false},
		{"Dutch, with the short words of English", strings.Repeat(dutch, 3), false},
		{"German that quotes English", strings.Repeat(german, 6) + english + english, false},
		{"Chinese that quotes English", strings.Repeat(chinese, 10) + " " + english + english, false},
	} {
		if got := isClearlyEnglish(c.text); got != c.plain {
			t.Errorf("%s: plainly English is %v", c.name, got)
		}
		if got, want := LanguageOf(c.text), detectLanguage(c.text); got != want {
			t.Errorf("%s: %q, and the detector says %q", c.name, got, want)
		}
	}
}
