package search

import "testing"

func TestL3_CodeAndURLsArePrintedReadyToPaste(t *testing.T) {
	for statement, want := range map[string]string{
		"Write &lt;b> as `&lt;b>`.":                 "Write <b> as `&lt;b>`.",
		"See https://a.example/?a=1&copy=2":         "See https://a.example/?a=1&copy=2",
		"1. Run:\n   ```sh\n   \ta &amp;\n   ```\n": "1. Run:\n```sh\n\ta &amp;\n```\n",
		"2. ```\n   ls\n   ```\n":                   "2.\n```\nls\n```\n",
	} {
		if got := forTerminal(statement); got != want {
			t.Errorf("%q: got %q, want %q", statement, got, want)
		}
	}
}
