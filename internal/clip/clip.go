// Package clip truncates text without splitting a UTF-8 character.
package clip

import "unicode/utf8"

// Bytes returns the longest prefix of text that has at most n bytes.
func Bytes(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:max(n, 0)]
}

// Middle shortens text to at most n bytes. It keeps both ends, and puts gap between them.
func Middle(text string, n int, gap string) string {
	if len(text) <= n || n < len(gap) {
		return Bytes(text, n)
	}
	tail := len(text) - (n-len(gap))/2
	for tail < len(text) && !utf8.RuneStart(text[tail]) {
		tail++
	}
	return Bytes(text, (n-len(gap)+1)/2) + gap + text[tail:]
}

// Runes shortens text to at most n characters, the last of which is then an ellipsis. n is at least 1.
func Runes(text string, n int) string {
	count, end := 0, 0
	for i := range text {
		count++
		if count > n {
			return text[:end] + "…"
		}
		end = i
	}
	return text
}
