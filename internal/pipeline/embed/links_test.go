package embed

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"unicode/utf8"
)

// recordingRunner remembers the last passage.
type recordingRunner struct {
	axisRunner
	passage string
}

func (r *recordingRunner) EmbedPassages(ctx context.Context, texts []string) ([][]float32, error) {
	r.passage = texts[0]
	return r.axisRunner.EmbedPassages(ctx, texts)
}

func TestALocalModelReadsLinksWithoutTheirAddresses_N4(t *testing.T) {
	runner := &recordingRunner{}
	l := NewLocal("m:0123456789abcdef", func() (Runner, error) { return runner, nil })
	long := strings.Repeat("Grain is dry. ", 20) + "\n"

	for name, c := range map[string]struct{ text, want string }{
		"links": {long + "See [silos](https://a.example/s_(1)) and [`dry`](dry.md#x).", long + "See silos and `dry`."},
		"badge": {long + "  - [![Build](/b.svg)](https://ci.example)\nEnd", long + "  - Build\nEnd"},

		// These stay as they are.
		"only a link": {text: "Prices\n[here](https://a.example/wheat)"},
		"bare URLs":   {text: long + "url: https://a.example/x <https://b.example>"},
		"no label":    {text: long + "![](silo-plan.png)"},
		"code span":   {text: long + "Write `[a](https://a.example)`."},
		"code block":  {text: long + "```\n[a](https://a.example)\n```"},
		"source code": {text: long + "handlers[i](r.body); Max[int](a/b)"},
		"cut off":     {text: long + "[a](https://a.exam"},
	} {
		_, err := l.Passages(t.Context(), []Input{{Text: c.text}})
		if err != nil || runner.passage != cmp.Or(c.want, c.text) {
			t.Errorf("%s: the model read %q, %v", name, runner.passage, err)
		}
	}
}

func FuzzOmitLinkAddresses(f *testing.F) {
	f.Add("\t[![ä](/b.svg)](https://ci.example \"t\") ![a [b](#c)](d.png) `[e](#f)`\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		text += strings.Repeat("\n", shortPassageBytes)

		got := omitLinkAddresses(text)
		if len(got) > len(text) || isBlank(got) != isBlank(text) || utf8.ValidString(text) && !utf8.ValidString(got) {
			t.Errorf("%q became %q", text, got)
		}
	})
}
