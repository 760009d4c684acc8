package textdoc

import (
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// strictJSON converts the JSON dialects of editor settings and Python to strict JSON. It removes comments and
// trailing commas, and quotes NaN and Infinity. Line numbers do not change.
func strictJSON(t core.Decoded) core.Decoded {
	var out strings.Builder
	src, copied, comments := t.Text, 0, false
	replace := func(from, to int, with string) {
		out.WriteString(src[copied:from])
		out.WriteString(with)
		copied = to
	}
	for i := 0; i < len(src); {
		n := 1
		switch rest := src[i:]; rest[0] {
		case '"':
			n = jsonStringLen(rest)
		case '/', '#':
			if size := jsonCommentLen(rest); size > 0 {
				if n = size; rest[0] == '/' && rest[1] == '*' && !strings.HasSuffix(rest[2:n], "*/") {
					break // unterminated, so leave it for the decoder to reject
				}
				comments = true
				replace(i, i+n, " "+strings.Repeat("\n", strings.Count(rest[:n], "\n")))
			}
		case ',':
			if jsonCloses(rest[1:]) {
				replace(i, i+1, " ")
			}
		case 'N', 'I', '-':
			for _, word := range []string{"NaN", "Infinity", "-Infinity"} {
				if strings.HasPrefix(rest, word) {
					n = len(word)
					replace(i, i+n, `"`+word+`"`)
				}
			}
		}
		i += n
	}
	if copied > 0 {
		t.Text = out.String() + src[copied:]
	}
	if comments {
		t.Warnings = append(t.Warnings, "comments in the JSON were skipped")
	}
	return t
}

// jsonStringLen is the length of the string that s starts with, or of s if that is not closed.
func jsonStringLen(s string) int {
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(s)
}

// jsonCommentLen returns the length of the comment at the start of s, or 0. An unterminated comment extends to
// the end, so that the text is scanned only once.
func jsonCommentLen(s string) int {
	switch {
	case strings.HasPrefix(s, "//"), strings.HasPrefix(s, "#"):
		line, _, _ := strings.Cut(s, "\n")
		return len(line)
	case strings.HasPrefix(s, "/*"):
		_, after, _ := strings.Cut(s[2:], "*/")
		return len(s) - len(after)
	}
	return 0
}

// jsonCloses reports whether a closing bracket is next, after any white space and comments.
func jsonCloses(s string) bool {
	for s != "" {
		n := jsonCommentLen(s)
		if n == 0 && !core.IsSpaceByte(s[0]) {
			return s[0] == '}' || s[0] == ']'
		}
		s = s[max(n, 1):]
	}
	return false
}
