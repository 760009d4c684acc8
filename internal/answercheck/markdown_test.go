package answercheck

import (
	"fmt"
	"html"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"

	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/testkit/testsize"
)

const knownAddress = "https://docs.example.com/keys?id=7"

var somePassages = []Passage{{Title: "keys.md", Text: "See " + knownAddress + ". Ask before noon."}, {
	Title: "hours.md",
	Text:  "The office opens at 8.",
}}

// wanted is the expected text and citations of a statement.
type wanted struct {
	Text     string
	Passages []int
}

// statements splits an answer that arrives in a single piece.
func statements(written string) (out []Statement) {
	c, check := statementSplitter{}, newChecker(somePassages)
	for _, s := range append(c.add(written), c.end()...) {
		out = append(out, check.statement(s))
	}
	return out
}

func TestL3_StatementsNameTheirPassages(t *testing.T) {
	for written, want := range map[string][]wanted{
		"It opens at 8 [2].": {{"It opens at 8.", []int{2}}},
		"It opens at 8.[2] Ask before noon [1][2]. Good luck!": {{"It opens at 8. ", []int{2}}, {"Ask before noon. ", []int{1, 2}}, {"Good luck!", nil}},
		"It opens at 8. [2] Ask.【1†source】":                    {{"It opens at 8. ", []int{2}}, {"Ask.", []int{1}}},
		"It opens at 8 [3]. Or at 9 [0][2, 99].":               {{"It opens at 8. ", nil}, {"Or at 9.", []int{2}}},
		"See [passage 1]. Dr. Who knows, e.g. at 9.5 [2].":     {{"See. ", []int{1}}, {"Dr. Who knows, e.g. at 9.5.", []int{2}}},
		"You can:\n\n- ask [1]\n- wait\n  [2]\n":               {{"You can:\n\n- ask\n", []int{1}}, {"- wait\n\n", []int{2}}},
		"## Hours\n\n**Monday**\n8 to 18 [2]\n":                {{"## Hours\n\n**Monday**\n8 to 18\n", []int{2}}},
		"| Day | Open |\n|---|---|\n| Mo | 8 [2] |\n| Tu | 9 [1] |\nThat is all.": {
			{"| Day | Open |\n|---|---|\n| Mo | 8 |\n| Tu | 9 |\n", []int{2, 1}}, {"That is all.", nil}},
		"Run:\n```sh\nls a[1] <x\n```\n[1]\nThen `b[2]` runs.": {{"Run:\n```sh\nls a[1] <x\n```\n\n", []int{1}}, {"Then `b[2]` runs.", nil}},
		"八点开门[2]，请先询问[1]。":                                     {{"八点开门，请先询问。", []int{2, 1}}},
		"आठ बजे [2]।":                                          {{"आठ बजे।", []int{2}}},
		"开门时间是八点。[2]请先询问。[1]":                                  {{"开门时间是八点。", []int{2}}, {"请先询问。", []int{1}}},
	} {
		got := statements(written)
		if !slices.EqualFunc(got, want, func(a Statement, b wanted) bool {
			return a.Text == b.Text && slices.Equal(a.Passages, b.Passages)
		}) {
			t.Errorf("%q:\n got %#v\nwant %#v", written, got, want)
		}
	}
}

func TestL3_GermanOrdinalsAndScalesEndNoStatement(t *testing.T) {
	for written, want := range map[string]int{
		"Sie fand am 3. Mai statt [1].":                   1,
		"Termin: 12. März, im 2. Stock [1]. Bis dann.":    2,
		"Es sind 4,5 Mio. Stimmen [1].":                   1,
		"Es sind 4,5 Mio. [1] Stimmen zählen einzeln.":    2,
		"It opens at 8. Many come later [2].":             2,
		"Sie endet am 3 [1]. Mai und Juni sind frei [2].": 2,
	} {
		var s statementSplitter
		var got []string
		for _, r := range written {
			got = append(got, s.add(string(r))...)
		}
		got = append(got, s.end()...)

		if whole := statements(written); len(got) != want || len(whole) != want {
			t.Errorf("%q: streamed %q, and whole %v", written, got, whole)
		}
	}
}

func TestL3_CitationsAreReadInTheFormsThatModelsWrite(t *testing.T) {
	for mark, want := range map[string][]int{"[[1]]": {1}, "[^2]": {2}, "[Source 1]": {1}, "[sources: 1 and 2]": {1, 2},
		"[Passage 2, Passage 1]": {2, 1}, "[1-2]": {1, 2}, "[ID:2]": {2}, "[doc1][#2]": {1, 2},
		"(Passage 2)": {2}, "(sources: 1 and 2)": {1, 2}, "［1］［2］": {1, 2}} {
		if got := statements("It opens at 8 " + mark + "."); len(got) != 1 || got[0].Text != "It opens at 8." ||
			!slices.Equal(got[0].Passages, want) {
			t.Errorf("%s: %#v", mark, got)
		}
	}
}

func TestL3_ListItemsShareTheCitationAboveThem(t *testing.T) {
	for written, want := range map[string]string{
		"Bring [1]:\n\n- a key\n- a badge. It is blue.\n\nEnjoy.":         "[1][1][1][]",
		"Bring these [1].\n1. A key [2]\n2. A badge\n":                    "[1][2][1]",
		"- Keys [1]\n  - front\n  - back\n- Hours [2]\n  - late\n- Other": "[1][1][1][2][2][]",
		"Bring:\n- a key [1]\n- a badge":                                  "[1][]",
		"It opens at 8 [2]. Bring:\n- a key\n- a badge":                   "[2][][]",
		"It opens at 8 [2].\n\nEnjoy.\n- a key":                           "[2][][]",
	} {
		var got strings.Builder
		for _, s := range statements(written) {
			fmt.Fprint(&got, s.Passages)
		}
		if got.String() != want {
			t.Errorf("%q: %s, want %s", written, got.String(), want)
		}
	}
}

func TestL3_ALeadingCitationBelongsToWhatFollows(t *testing.T) {
	for written, want := range map[string]string{
		"[1] Ask first. Then wait.\n[2] It opens at 8.":        "[1][1][2]",
		"[1] Ask first. [2] It opens at 8.\nEnjoy.":            "[1][2][]",
		"- [1] Ask first. Then wait.\n- [2] It opens at 8.":    "[1][1][2]",
		"Here it is.\n\n[1] Ask first.\n[2][1] It opens at 8.": "[][1][2 1]",

		"Ask first. [1] It opens at 8. [2]\nEnjoy.": "[1][2][]",
		"Ask first.\n[1]\nIt opens at 8.\n[2]":      "[1][2]",
		"```\nls\n```\n[1] It opens at 8 [2].":      "[1][2]",
	} {
		if text, got := streamed(t, "", written); got != want || text[0] == ' ' {
			t.Errorf("%q became %q, citing %s; want %s", written, text, got, want)
		}
	}
}

func TestL3_FormulasStayWhole(t *testing.T) {
	for _, formula := range []string{`$\frac{x}{2}$`, `\(\sqrt[2]{y}\)`, `$q \in [1, 2]$`, `$n! = N$`, `$2^{k[1]}$`,
		"$$\na &= b. B \\\\\n[1]\n$$", "\\[\nF = m a \\\\[2pt] b\n\\]"} {
		got := statements("It is " + formula + " here [2].")
		if len(got) != 1 || got[0].Text != "It is "+formula+" here." || !slices.Equal(got[0].Passages, []int{2}) {
			t.Errorf("%s: %#v", formula, got)
		}
	}
	for written, want := range map[string]string{
		"It costs $5 [2] or $6.":         "It costs $5 or $6.",
		"It costs $5 [2] or 6$.":         "It costs $5 or 6$.",
		"Set $HOME [2] or a/$USER.":      "Set $HOME or a/$USER.",
		"$a<b$ and $c[i](d)$ [2]":        "$a< b$ and $c[i] (d)$",
		`$\href{/x}{y}$ [2]`:             `$\\href{/x}{y}$`,
		`$\text{www\.evil.example}$ [2]`: `$\\text{www\\.evil.example}$`,
	} {
		if got := statements(written); len(got) != 1 || got[0].Text != want ||
			!slices.Equal(got[0].Passages, []int{2}) {
			t.Errorf("%s: %#v", written, got)
		}
	}
}

func TestL3_ASlowSentenceWithoutAnEndIsFlushed(t *testing.T) {
	for name, c := range map[string]struct {
		start   string
		pause   time.Duration
		flushed bool
	}{
		"slow":         {"It", time.Second, true},
		"slow, later":  {"It opens at 8 [2]. It", time.Second, true},
		"fast":         {"It", time.Millisecond, false},
		"in code":      {"```\nIt", time.Second, false},
		"in reasoning": {"<think>It", time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var got strings.Builder
			r := &Reader{
				check: newChecker(somePassages),
				emit:  func(s Statement) error { got.WriteString(s.Text); return nil },
			}
			for _, piece := range append([]string{c.start}, slices.Repeat([]string{" goes", " on"}, 100)...) {
				if err := r.Add(piece); err != nil {
					t.Fatal(err)
				}
				time.Sleep(c.pause)
			}
			if strings.Contains(got.String(), "It goes on") != c.flushed {
				t.Errorf("%s: %q", name, got.String())
			}
			if err := r.End(llm.Reply{}); err != nil || c.flushed && strings.Count(got.String(), " goes on") != 100 {
				t.Errorf("%s, at the end: %q, %v", name, got.String(), err)
			}
		})
	}
}

func TestL3_BracketsQuotedFromAPassageStayText(t *testing.T) {
	passages := []Passage{{Text: "It reads argv[1] and m[1][2]. The default range is [1,2]. As a study shows [2]."}, {}}
	for written, want := range map[string]wanted{
		"It reads argv[1] [2].":    {"It reads argv[1].", []int{2}},
		"It reads argv[1][2].":     {"It reads argv[1].", []int{2}},
		"It reads rows[0] [1].":    {"It reads rows[0].", []int{1}},
		"It reads m[1][2] [1].":    {"It reads m[1][2].", []int{1}},
		"The range is [1, 2][1]":   {"The range is [1, 2]", []int{1}},
		"It reads files[1].":       {"It reads files.", []int{1}},
		"As a study shows [2].":    {"As a study shows.", []int{2}},
		"It is x[1]^2 + x[2] [1].": {"It is x[1]^2 + x[2].", []int{1}},
		"Use (1) or (ID 2) [1].":   {"Use (1) or (ID 2).", []int{1}},
		"[^1]: keys.md\n":          {"", nil},
	} {
		if got := newChecker(passages).statement(written); got.Text != want.Text ||
			!slices.Equal(got.Passages, want.Passages) {
			t.Errorf("%q: got %#v, want %#v", written, got, want)
		}
	}
}

func TestL3_UnknownURLsAreNotLinkedAndHTMLIsEscaped(t *testing.T) {
	for written, want := range map[string]string{
		"See [the keys](" + knownAddress + ").":       "See [the keys](" + knownAddress + ").",
		"See ![the keys](" + knownAddress + ").":      "See [the keys](" + knownAddress + ").",
		"See " + knownAddress + ".":                   "See " + knownAddress + ".",
		"![x](https://evil.example/?q=secret)":        "x",
		"Go to https://evil.example/?q=secret now.":   "Go to (link removed) now.",
		"`curl https://evil.example` is it":           "`curl https://evil.example` is it",
		"[x](javascript:alert) and <b>bold</b> 3 < 4": "x and &lt;b>bold&lt;/b> 3 < 4",
		"<img src=x onerror=alert()>":                 "&lt;img src=x onerror=alert()>",
		"use `<b>` here":                              "use `<b>` here",
	} {
		var got strings.Builder
		for _, s := range statements(written) {
			got.WriteString(s.Text)
		}
		if got.String() != want {
			t.Errorf("%q:\n got %q\nwant %q", written, got.String(), want)
		}
	}
}

func TestL3_KnownURLsNeedNoSpaceAfterThem(t *testing.T) {
	passages := []Passage{
		{
			Text: "见https://a.example/x，或https://b.example/yを参照。 „https://c.example“ https://d.example/東京 https://e.example/1–2",
		},
	}
	for written, want := range map[string]string{
		"https://a.example/x https://b.example/y https://c.example": "https://a.example/x https://b.example/y https://c.example",
		"见https://a.example/x，周五提交":                                 "见 https://a.example/x ，周五提交",
		"https://c.example에서":                                       "https://c.example 에서",
		"https://d.example/東京。":                                     "https://d.example/東京 。",
		"https://e.example/1–2":                                     "https://e.example/1–2",
		"https://c.example。evil.example":                            "https://c.example 。evil.example",
		"https://evil.example/，周五提交":                                "(link removed) ，周五提交",
	} {
		if got := newChecker(passages).statement(written).Text; got != want {
			t.Errorf("%q: got %q, want %q", written, got, want)
		}
	}
}

// shown parses Markdown as a client would, with tables and autolinks, and returns the elements that an
// answer must not contain.
func shown(markdown string) (wrong []string) {
	source := []byte(markdown)
	tree := goldmark.New(goldmark.WithExtensions(extension.GFM)).Parser().Parse(text.NewReader(source))
	check := func(what, address string) {
		address = html.UnescapeString(address)
		if address != knownAddress && !strings.Contains(address, "@") {
			wrong = append(wrong, what+" "+address)
		}
	}
	_ = ast.Walk(tree, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.RawHTML, *ast.HTMLBlock, *ast.Image:
			wrong = append(wrong, n.Kind().String())
		case *ast.Link:
			check("link", string(n.Destination))
		case *ast.AutoLink:
			check("address", string(n.URL(source)))
		}
		return ast.WalkContinue, nil
	})
	return wrong
}

// pieces are fragments of model output, including ones that Markdown parsers may interpret differently.
var pieces = []string{
	"`",
	"``",
	"```",
	"~~~",
	"\n",
	"\n\n",
	" ",
	"    ",
	"<b>",
	"<img src=x>",
	"<!--",
	"&",
	"#58;",
	"lt;",
	"[",
	"]",
	"(",
	")",
	"!",
	"[1]",
	"[2, 1]",
	"【1†x】",
	"|",
	"|---|",
	"\\",
	":",
	"//",
	"http",
	"https://evil.example/?q=1",
	knownAddress,
	"www.evil.example",
	"www",
	".evil.example",
	"a",
	"Word",
	". ",
	"- ",
	"> ",
	"# ",
	"1. ",
	"*",
	"**",
	"_",
	"[a](https://evil.example)",
	"![a](" + knownAddress + ")",
	"[a](" + knownAddress + ")",
	"[x]: https://evil.example",
	"[x]",
	"。",
	"\t",
	"\"",
	"'",
	"~",
	"-",
	"$",
	"\\`",
	"\\[",
	"NO",
	"$$",
	"\\]",
	"\\(",
	"\\)",
	"=",
	"(Source 1)",
	"［2］",
	"\n   ```\n",
	"\n      ```\n",
	"\n> ```\n",
	"\n  - ",
	"\n-|-\n",
	"`a|<b>`",
	"`https://evil.example`",
	"<" + knownAddress + ">",
	"](" + knownAddress + ")",
	"[](x)",
	"``a](https://evil.example)``",
	"\r",
	tokenEscape,
}

func scrambled(r *rand.Rand) string {
	var b strings.Builder
	for range 1 + r.IntN(24) {
		b.WriteString(pieces[r.IntN(len(pieces))])
	}
	return b.String()
}

func checkShown(t *testing.T, written string) {
	t.Helper()
	var b strings.Builder
	for _, s := range statements(written) {
		b.WriteString(s.Text)
		for _, n := range s.Passages {
			if n < 1 || n > len(somePassages) {
				t.Errorf("%q names passage %d", written, n)
			}
		}
	}
	if wrong := shown(b.String()); len(wrong) > 0 {
		t.Errorf("%q became %q, which has %q", written, b.String(), wrong)
	}
}

// For any model output, the rendered Markdown has no HTML, no image and no link that is not in a passage.
func TestL3_ModelOutputCannotInjectMarkup(t *testing.T) {
	checkShown(t, "[`a]: https://evil.example/`\n\n[b][`a] c`")
	checkShown(t, knownAddress+"【1†x】[2, 1]=secret")
	checkShown(t, "[`a](b)`]("+knownAddress+")]secret")
	checkShown(t, "[a | b]("+knownAddress+")(secret\n-|-\n")
	checkShown(t, "| a | b |\n-|-\n| [a | b]("+knownAddress+")(secret\n")

	r := rand.New(rand.NewPCG(1, 2))
	for range testsize.Of(20_000, 600) {
		if checkShown(t, scrambled(r)+[]string{"", "$$" + scrambled(r) + "$$" + scrambled(r)}[r.IntN(2)]); t.Failed() {
			return
		}
	}
}

// Statement boundaries do not depend on how the stream is split.
func TestL3_StatementsDoNotDependOnStreamSplits(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range testsize.Of(5000, 100) {
		written := scrambled(r) + "It opens at 8 [2]. Ask [1]. " + scrambled(r)
		whole := statementSplitter{}
		want := append(whole.add(written), whole.end()...)
		var c statementSplitter
		var got []string
		for rest := written; rest != ""; {
			n := min(1+r.IntN(9), len(rest))
			for n < len(rest) && !utf8.RuneStart(rest[n]) {
				n++
			}
			got = append(got, c.add(rest[:n])...)
			rest = rest[n:]
		}
		if got = append(got, c.end()...); !slices.Equal(got, want) {
			t.Fatalf("%q\nin pieces %q\n    whole %q", written, got, want)
		}
		if strings.Join(want, "") != written {
			t.Fatalf("%q is cut into %q", written, want)
		}
	}
}

func FuzzAnswer(f *testing.F) {
	f.Add("See ![x](https://evil.example/?q=1) `a|b` <b> [1].")
	f.Fuzz(checkShown)
}

func TestASubscriptBeforeAProductIsNoCitation_L3(t *testing.T) {
	got := newChecker(somePassages).statement("It is y[2]*h[1] + y[1]*h[2] for *all cases[1]*.")
	if got.Text != "It is y[2]*h[1] + y[1]*h[2] for *all cases*." || !slices.Equal(got.Passages, []int{1}) {
		t.Errorf("%+v", got)
	}
}
