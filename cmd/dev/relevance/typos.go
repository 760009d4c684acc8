package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"

	"granary.dev/granary/cmd/dev/internal/devserver"
)

// listedWords is how many words of a list are searched.
const listedWords = 5000

var longWord = regexp.MustCompile(`[\p{Latin}\p{Cyrillic}]{5,}`)

// misspell makes one typo after the first letter of a random long word, the same in each run.
func misspell(text string) string {
	words := longWord.FindAllStringIndex(text, -1)
	if len(words) == 0 {
		return text
	}
	random := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(text))), 0))
	span := words[random.IntN(len(words))]
	typed := text[span[0]:span[1]]
	word := []rune(typed)
	for string(word) == typed {
		at, letter := 1+random.IntN(len(word)-2), word[1+random.IntN(len(word)-1)]
		switch random.IntN(4) {
		case 0:
			word = slices.Delete(word, at, at+1)
		case 1:
			word = slices.Insert(word, at, letter)
		case 2:
			word[at] = letter
		default:
			word[at], word[at+1] = word[at+1], word[at]
		}
	}
	return text[:span[0]] + string(word) + text[span[1]:]
}

// readWords samples a word list, without possessives.
func readWords(path string) ([]string, error) {
	data, err := os.ReadFile(path)
	return spread(
		slices.DeleteFunc(strings.Fields(string(data)), func(w string) bool { return strings.HasSuffix(w, "'s") }),
		listedWords,
	), err
}

// wordListTable shows how often a correct word is taken for the typo of a word that the documents have.
func wordListTable() table {
	return table{
		head:    "correct words with a correction | and a confident hit",
		applies: func(s *set) bool { return len(s.words) > 0 },
		row: func(ctx context.Context, c *devserver.Client, s *set) (string, error) {
			var corrected, confident rate
			a := asker{client: c, set: s}
			for _, word := range s.words {
				res := a.ask(ctx, word, "")
				changed := len(res.GetCorrections()) > 0
				corrected.add(changed)
				confident.add(
					changed && isConfident(res) &&
						!strings.Contains(strings.ToLower(res.GetHits()[0].GetText()), strings.ToLower(word)),
				)
			}
			return fmt.Sprintf("%v | %v", &corrected, &confident), a.err
		},
	}
}
