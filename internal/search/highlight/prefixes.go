package highlight

import (
	"math"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/search/analysis"
)

// unfinishedWord is the [match.word] of a prefix.
const unfinishedWord = math.MaxInt

// appendPrefixMatches appends the words of a text that start with one of [Highlighter.Prefixes].
func (h *Highlighter) appendPrefixMatches(out []match, text string) []match {
	if len(h.Prefixes) == 0 {
		return out
	}

	h.tokens.Filter = nil
	h.tokens.Emit = func(t analysis.Token) {
		isJoined := t.Stem && !t.Counted && !t.MixedCase

		for _, prefix := range h.Prefixes {
			if isJoined && !crossesParts(prefix, text[t.Start:t.End]) {
				continue
			}

			mayMatch := t.Text[0] == prefix[0] || t.Text[0] >= utf8.RuneSelf
			if mayMatch && strings.HasPrefix(analysis.FoldPrefix(string(t.Text)), prefix) {
				out = append(out, match{analysis.Range{Start: t.Start, End: t.End}, unfinishedWord, h.weightOf(prefix)})
			}
		}
	}
	h.tokens.Run(text)
	return out
}

// crossesParts reports whether a prefix goes beyond the first part of a word such as well-known.
func crossesParts(prefix, word string) bool {
	first := strings.IndexFunc(word, func(r rune) bool { return !unicode.IsLetter(r) })
	return analysis.StartsJoinedWords(prefix) && first > 0 && len(prefix) > first
}
