package answercheck

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm"
)

// streamed returns the answer for output that arrives character by character, and the citations of its statements.
func streamed(t *testing.T, passage, output string) (text, cited string) {
	t.Helper()
	r := &Reader{
		check: newChecker([]Passage{{Text: passage}, {}}),
		style: StylePlain,
		emit: func(s Statement) error {
			text += s.Text
			cited += fmt.Sprint(s.Passages)
			return nil
		},
	}

	for _, c := range output {
		if err := r.Add(string(c)); err != nil {
			t.Fatalf("%q: %v", output, err)
		}
	}
	if err := r.End(llm.Reply{}); err != nil {
		t.Fatalf("%q: %v", output, err)
	}
	return text, cited
}

const ordinaryCode = "\tif m[1][2] < len(argv[1]) && ok { \n\n  xs = [1]; ys := [1, 2, 3] // [^0-9] [DEFAULT]\n" +
	"cat <<EOF >a.html\n<p>&amp; List<String> <API_KEY> f <| x</p>\nGET https://api.example/{id}?a=1&copy=2  "

func TestL3_SpecialTokensAreEscapedForTheModelAndRestoredInCode(t *testing.T) {
	for _, token := range []string{
		"<|im_start|>", "<｜User｜>", "</s>", "[INST]", "<<SYS>>", "<start_of_turn>", "<turn|>", "<tool_call>",
		"</think>", "[TOOL_RESULTS]", NoAnswer,
	} {
		block := "```\nx = " + token + "\n```\n"
		hidden := token[:1] + "\U000E0049" + token[1:]
		if sent := Sanitize(block + hidden + " `" + hidden + "`"); strings.Contains(sent, token) {
			t.Errorf("the model gets %q", sent)
		}

		for _, copied := range []string{Sanitize(block), block} {
			if got, _ := streamed(t, block, "Write [1]:\n"+copied); got != "Write:\n"+block {
				t.Errorf("%q became %q", copied, got)
			}
		}
	}
}

func TestL3_CodeWithoutFencesGetsItsMarksBack(t *testing.T) {
	const code = "return [2] or [ 3]"
	for _, copied := range []string{Sanitize(code), strings.ReplaceAll(Sanitize(code), tokenEscape, "")} {
		if got, _ := streamed(t, code, "`"+copied+"`:\n```\n"+copied); got != "`"+code+"`:\n```\n"+code+"\n```\n" {
			t.Errorf("%q became %q", copied, got)
		}
	}
}

func TestL3_ACopiedMarkCitesNothing(t *testing.T) {
	for _, passage := range []string{
		"It is free [2]", "It is free.[2]", "It is free[2]", "It is free [[2]]", "It is = [2]", "It is free [1, 2]",
		"`It is free [2]`", "It is free (Source 2)", "免费【2】",
	} {
		if got, cited := streamed(t, passage, strings.Trim(Sanitize(passage), "`")); strings.Contains(cited, "2") {
			t.Errorf("%q became %q, which cites %s", passage, got, cited)
		}
	}
}

func TestL3_OrdinaryMarkdownStaysAsWritten(t *testing.T) {
	for _, output := range []string{
		"Run [1]:\n```go\n" + ordinaryCode + "\n```\n",
		"Run this [1].\n\n```\nls\n\n```\n",
		"## 2. Build it. Then run\nUse make [1].",
		"**2. Build**\nUse make [1].",
		"1. **Build**\n   Use make [1].",
		"1. Run [1]:\n   ```make\n   all:\n\n   \tcc a.c\n   ```\n2. Or `ls | wc -l` [1].",
		"- Build [1].\n  - Run [1]:\n\n    ```\n    a <b>\n    ```\n\n    Then <= 3 remain [1].",
		"Run [1]:\n\n> ```\n> a <b>\n>\n> c\n> ```\n",
		"Run [1]:\n\n- ```\n  a <b>\n  ```\n",
		"Write [1]:\n````md\n```sh\nls <a>\n```\n~~~\n````\n",
		"Write [1]:\n```\n" + strings.Repeat(strings.Repeat("<a> ", 50)+"\n", 85) + "```\n",
		"Use `echo Done. Next <b>` or `` a`b `` [1].",
		"In [a], write `f() -> list[int]:` or `[b](c)` [1].",
		`R&D keeps [a-z][0-9] in C:\Users [1].`,
		"- Sizes [1]:\n\n  | a | b |\n  |---|---|\n  | `x \\| y` | 2 |\n",
	} {
		got, cited := streamed(t, "", output)
		want := strings.NewReplacer(" [1]:", ":", " [1].", ".").Replace(output)
		if got != want || strings.Contains(cited, "[]") {
			t.Errorf("%.200q\nbecame %.200q, citing %s", output, got, cited)
		}
	}
}

func TestL3_AmbiguousCodeIsWrittenSoThatAllParsersAgree(t *testing.T) {
	for output, want := range map[string]string{
		"1. Run [1]:\n   ```\nif a:\n    b\n   ```":   "1. Run:\n   ```\n   if a:\n       b\n   ```\n",
		"Run [1]:\n     ```\n     <a>\n     ```":      "Run:\n\n   ```\n   <a>\n   ```\n",
		"Run [1]:\n\n    a[2]. B <c>\n\n    \td\n":    "Run:\n\n```\na[2]. B <c>\n\n\td\n```\n",
		"Bring:\n\n    - a key [1]\n":                 "Bring:\n\n    - a key\n",
		"~~~\n```\n~~~ [1]":                           "````\n```\n````\n",
		"  ```\n  a\n  ```\n[1]":                      "  ```\n  a\n  ```\n",
		"| a |\n|---|\n| `b|c` [1] |":                 "| a |\n|---|\n| `b\\|c` |",
		"Yes [1]. NO_ANSWER\n```\n\n<img src=x>\n```": "Yes. \n```\n\n<img src=x>\n```\n",
	} {
		if got, cited := streamed(t, "", output); got != want || !strings.HasPrefix(cited, "[1]") {
			t.Errorf("%q\nbecame %q, citing %s\n  want %q", output, got, cited, want)
		}
	}
}

func TestL3_ALinkOfAPassageStaysALink(t *testing.T) {
	for _, url := range []string{
		"https://a.example/Mars_(planet)", "https://a.example/?tag[]=a&copy=1", "https://a.example/d/x7_",
		"https://a.example/?$top=1&$skip=2", "https://a.example/Form.aspx?Id=1",
	} {
		for _, passage := range []string{"Form: " + url, "The [form](" + url + ")'s fields", "A form (" + url + ")."} {
			for _, link := range []string{"[Step one. The `form`](" + url + ")", "<" + url + ">", url} {
				got, _ := streamed(t, passage, "Use "+link+" [1].")
				if links := shown(got); len(links) != 1 || !strings.Contains(got, link) {
					t.Errorf("with %q, %q became %q", passage, link, got)
				}
				if got, _ = streamed(t, "https://a.example/other", "Use "+link+" [1]."); len(shown(got)) > 0 {
					t.Errorf("the invented %q became %q", link, got)
				}
			}
		}
	}

	const contacts = "[Call](tel:+4930123) or [write](mailto:hr@a.example)"
	if got, _ := streamed(t, "tel:+4930123\nmailto:hr@a.example", contacts); got != contacts {
		t.Errorf("got %q", got)
	}

	got, _ := streamed(t, "https://a.example/{id} [x](javascript:go)", "Open https://a.example/7 [x](javascript:go)")
	if got != "Open `https://a.example/7` x" {
		t.Errorf("got %q", got)
	}
}
