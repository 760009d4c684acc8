package answers

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/internal/domain/chathistory"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The length of a snippet, and of its part before the match.
const (
	snippetRunes     = 120
	snippetLeadRunes = 24
)

// conversationSearch matches a query with one user's conversations. It scans them: a history is bounded, and an index
// would be a further copy of text that has to follow erasure and access rules.
type conversationSearch struct {
	words   []string // folded
	history chathistory.Store
	sources *sourceChecker
}

func (s conversations) newSearch(ctx context.Context, query string) conversationSearch {
	return conversationSearch{
		words:   strings.Fields(foldLetters(singleLine(query))),
		history: s.history(ctx),
		sources: answers(s).newSourceChecker(nil),
	}
}

// match reports whether a conversation has all words. The snippet shows the first match that the title lacks.
func (s conversationSearch) match(
	ctx context.Context,
	title string,
	turns []chathistory.Turn,
) (snippet string, ok bool, err error) {
	missing, _ := findWords(title, s.words)

	for _, t := range turns {
		if len(missing) == 0 {
			break
		}
		question, err := s.history.Question(ctx, t)
		if err != nil {
			return "", false, err
		}
		answer, err := s.answerWithAny(ctx, t, missing)
		if err != nil {
			return "", false, err
		}

		for _, text := range []string{question, answer} {
			var excerpt string
			if missing, excerpt = findWords(text, missing); snippet == "" {
				snippet = excerpt
			}
		}
	}
	return snippet, len(missing) == 0, nil
}

// answerWithAny returns the text of a turn's answer if it has one of some words, and the caller may still read it.
func (s conversationSearch) answerWithAny(ctx context.Context, t chathistory.Turn, words []string) (string, error) {
	data, err := s.history.Answer(ctx, t)
	if data == "" {
		return "", err
	}

	var stored storedTurn
	if err := json.Unmarshal([]byte(data), &stored); err != nil || stored.Answer == "" {
		return "", err
	}
	var answer v1.GetAnswerResponse
	decoder := protojson.UnmarshalOptions{DiscardUnknown: true}
	if err := decoder.Unmarshal([]byte(stored.Answer), &answer); err != nil {
		return "", err
	}

	var text strings.Builder
	for _, statement := range answer.GetStatements() {
		text.WriteString(statement.GetText())
	}

	// Checking the sources costs a call for each, so it comes last.
	if missing, _ := findWords(text.String(), words); len(missing) == len(words) {
		return "", nil
	}
	if readable, err := s.sources.isReadable(ctx, stored); !readable {
		return "", err
	}
	return text.String(), nil
}

// findWords returns the folded words that a text lacks, and an excerpt around the first one that it has.
func findWords(text string, words []string) (missing []string, excerpt string) {
	text = singleLine(text)
	folded := foldLetters(text)

	for _, word := range words {
		if before, _, found := strings.Cut(folded, word); !found {
			missing = append(missing, word)
		} else if excerpt == "" {
			excerpt = excerptAt([]rune(text), utf8.RuneCountInString(before))
		}
	}
	return missing, excerpt
}

func excerptAt(text []rune, at int) string {
	var before, after string

	start := max(0, at-snippetLeadRunes)
	if start > 0 {
		start += slices.Index(text[start:at], ' ') + 1
		before = "…"
	}
	end := min(len(text), start+snippetRunes)
	if end < len(text) {
		after = "…"
	}
	return before + string(text[start:end]) + after
}

// singleLine composes the accents of a text, and replaces each run of white space and control characters with a space.
func singleLine(text string) string {
	isGap := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	return strings.Join(strings.FieldsFunc(norm.NFC.String(text), isGap), " ")
}

// foldLetters removes case and accents. It keeps the number of characters.
func foldLetters(text string) string {
	return strings.Map(func(r rune) rune {
		if r >= utf8.RuneSelf && unicode.In(r, unicode.Latin, unicode.Greek) {
			r, _ = utf8.DecodeRuneInString(norm.NFD.String(string(r)))
		}
		return unicode.ToLower(unicode.ToUpper(r))
	}, text)
}
