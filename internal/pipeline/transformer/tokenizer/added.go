package tokenizer

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// addedToken is a string that is one token wherever it occurs, such as [MASK].
type addedToken struct {
	ID         int32  `json:"id"`
	Content    string `json:"content"`
	SingleWord bool   `json:"single_word"` // not next to a word character
	LStrip     bool   `json:"lstrip"`      // includes the white space before it
	RStrip     bool   `json:"rstrip"`
	Normalized bool   `json:"normalized"`
}

// addedTokens holds tokens by their first byte, the longest first.
type addedTokens map[byte][]addedToken

func (a addedTokens) add(token addedToken) {
	if token.Content == "" {
		return
	}
	list := a[token.Content[0]]
	at, _ := slices.BinarySearchFunc(list, token, func(x, y addedToken) int { return len(y.Content) - len(x.Content) })
	a[token.Content[0]] = slices.Insert(list, at, token)
}

// split calls token for each added token in text and between for the text around them, until one
// of them returns false. It reports whether it reached the end.
func (a addedTokens) split(text string, token func(id int32) bool, between func(string) bool) bool {
	done := 0
	for at := 0; at < len(text) && len(a) > 0; {
		list := a[text[at]]
		i := slices.IndexFunc(list, func(t addedToken) bool { return strings.HasPrefix(text[at:], t.Content) })
		if i < 0 {
			at++
			continue
		}
		match, start := list[i], at
		at += len(match.Content)
		if match.SingleWord && touchesWord(text[:start], text[at:]) {
			continue
		}
		if match.LStrip {
			start = len(strings.TrimRightFunc(text[:start], unicode.IsSpace))
		}
		if done < start && !between(text[done:start]) || !token(match.ID) {
			return false
		}
		done = at
		if match.RStrip {
			done = len(text) - len(strings.TrimLeftFunc(text[at:], unicode.IsSpace))
		}
	}
	return done == len(text) || between(text[done:])
}

func touchesWord(before, after string) bool {
	last, _ := utf8.DecodeLastRuneInString(before)
	next, _ := utf8.DecodeRuneInString(after)
	return slices.ContainsFunc([]rune{last, next}, func(r rune) bool {
		return unicode.In(
			r,
			unicode.L,
			unicode.M,
			unicode.Nd,
			unicode.Nl,
			unicode.Pc,
			unicode.Join_Control,
			unicode.Other_Alphabetic,
		)
	})
}
