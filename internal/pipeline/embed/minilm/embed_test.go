package minilm

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/embed/gemm"
)

const unknownToken, beginToken, endToken = 100, 101, 102

func TestLongTextsAreCut(t *testing.T) {
	m := openTest(t, gemm.Best())
	for _, text := range []string{strings.Repeat("wheat ",
		1000), strings.Repeat("…", 1000), strings.Repeat("日", 1000)} {
		got, _ := m.Tokens(text)
		if len(got) != maxTokens || got[0] != beginToken || got[maxTokens-1] != endToken {
			t.Errorf("%.10s…: %d tokens from %d to %d", text, len(got), got[0], got[len(got)-1])
		}
	}
	if got, _ := m.Tokens(strings.Repeat("a", 1000)); !slices.Equal(got, []int32{beginToken, unknownToken, endToken}) {
		t.Errorf("a word of 1,000 letters: %v", got)
	}
}

func FuzzEncode(f *testing.F) {
	m := openTest(f, gemm.Best())
	for _, s := range []string{"", " ", "hello", "\xff\xfe", "a\x00b", "e\u0301\u0301", "日本語", "##a", "[SEP]"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		tokens, _ := m.Tokens(text)
		if len(tokens) > maxTokens || tokens[0] != beginToken || tokens[len(tokens)-1] != endToken {
			t.Fatalf("no markers, or too many: %v", tokens)
		}
		for _, token := range tokens[1 : len(tokens)-1] {
			if token < unknownToken || token >= 30_522 || token == beginToken || token == endToken {
				t.Fatalf("token %d inside of a text", token)
			}
		}
	})
}

func TestDamagedWeightsAreRefused(t *testing.T) {
	for name, file := range map[string][]byte{
		"empty":           nil,
		"another version": []byte("GRMINI99"),
		"cut":             weights[:len(weights)-1],
		"longer":          append(slices.Clip(weights), 0),
		"header only":     weights[:len(magic)],
	} {
		if _, err := open(file, gemm.Best()); !errors.Is(err, ErrWeights) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
