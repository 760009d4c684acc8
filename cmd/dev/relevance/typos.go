package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"

	"granary.dev/granary/cmd/dev/internal/devserver"
	"granary.dev/granary/cmd/dev/internal/sampling"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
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
	return sampling.Spread(
		slices.DeleteFunc(strings.Fields(string(data)), func(w string) bool { return strings.HasSuffix(w, "'s") }),
		listedWords,
	), err
}

// measureTypos shows what a typo in each question costs, and how often correct words are corrected.
func measureTypos(ctx context.Context, out io.Writer, c *devserver.Client, sets []*set) error {
	if err := compare(ctx, out, c, sets, defaultSearch, ranker{"with a typo", rateWithTypos}); err != nil {
		return err
	}

	var body [][]string
	for _, s := range sets {
		if len(s.words) == 0 {
			continue
		}
		corrected, confident, err := countFalseCorrections(ctx, c, s)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		body = append(body, []string{s.name, corrected.String(), confident.String()})
	}
	printTable(out, []string{"correct words", "with a correction", "and a confident hit"}, body)
	return nil
}

func rateWithTypos(ctx context.Context, c *devserver.Client, s *set) (verdict, error) {
	misspelled := *s
	misspelled.questions = nil
	for _, q := range s.questions {
		q.text = misspell(q.text)
		misspelled.questions = append(misspelled.questions, q)
	}
	return defaultSearch.rate(ctx, c, &misspelled)
}

// countFalseCorrections counts how often a correct word is taken for the typo of a word that the documents
// have, and how often that gives a confident hit without the word.
func countFalseCorrections(ctx context.Context, c *devserver.Client, s *set) (corrected, confident rate, err error) {
	for _, word := range s.words {
		res, err := s.search(ctx, c, &granaryv1.SearchRequest{Query: word})
		if err != nil {
			return corrected, confident, err
		}

		changed := len(res.GetCorrections()) > 0
		corrected.add(changed)
		confident.add(changed && isConfident(res) && !containsFold(res.GetHits()[0].GetText(), word))
	}
	return corrected, confident, nil
}

func containsFold(text, word string) bool {
	return strings.Contains(strings.ToLower(text), strings.ToLower(word))
}
