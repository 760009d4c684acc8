package compare

import (
	"regexp"
	"strings"
)

// wordPattern matches a number with its separators, a character of a script without spaces, or a run of letters.
var wordPattern = regexp.MustCompile(`\pN+(?:[.,]\pN+)*|[\p{Han}\p{Hiragana}\p{Katakana}\p{Thai}]|[\pL\pM]+`)

func wordsOf(text string) []string { return wordPattern.FindAllString(strings.ToLower(text), -1) }

// onlyIn returns the items of a list that another lacks. An item that occurs less often there counts too: the second
// of two equal amounts is as much a loss as the first.
func onlyIn(list, other []string) (rest []string) {
	available := make(map[string]int, len(other))
	for _, item := range other {
		available[item]++
	}

	for _, item := range list {
		if available[item]--; available[item] < 0 {
			rest = append(rest, item)
		}
	}
	return rest
}

// compareWords ignores case and punctuation, which a better parser is free to change. compareLines checks the order.
func (r *Report) compareWords(subject, older, newer string) {
	words := wordsOf(older)
	r.addLost(lostWords, subject, onlyIn(words, wordsOf(newer)), len(words))
}
