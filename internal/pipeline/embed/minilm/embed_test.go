package minilm

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"granary.dev/granary/internal/pipeline/embed/gemm"
)

func TestLongTextsAreCut(t *testing.T) {
	tokenizer, _ := openTest(t, gemm.Best())
	for _, text := range []string{strings.Repeat("wheat ", 1000), strings.Repeat("…", 1000), strings.Repeat("日", 1000)} {
		got := tokenizer.Encode(text, MaxTokens)
		if len(got) != MaxTokens || got[0] != BeginToken || got[MaxTokens-1] != EndToken {
			t.Errorf("%.10s…: %d tokens from %d to %d", text, len(got), got[0], got[len(got)-1])
		}
	}
	if got := tokenizer.Encode(strings.Repeat("a", 1000), MaxTokens); !slices.Equal(got, []int32{BeginToken, UnknownToken, EndToken}) {
		t.Errorf("a word of 1,000 letters: %v", got)
	}
}

func FuzzEncode(f *testing.F) {
	tokenizer, model := openTest(f, gemm.Best())
	for _, s := range []string{"", " ", "hello", "\xff\xfe", "a\x00b", "e\u0301\u0301", "日本語", "##a", "[SEP]"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		tokens := tokenizer.Encode(text, 40)
		if len(tokens) > 40 || tokens[0] != BeginToken || tokens[len(tokens)-1] != EndToken {
			t.Fatalf("no markers, or too many: %v", tokens)
		}
		for _, token := range tokens[1 : len(tokens)-1] {
			if token < UnknownToken || int(token) >= len(model.wordScales) || token == BeginToken || token == EndToken {
				t.Fatalf("token %d inside of a text", token)
			}
		}
	})
}

func TestTextsOfABatchDoNotTouch(t *testing.T) {
	tokenizer, m := openTest(t, gemm.Best())
	var batch [][]int32
	for _, text := range []string{"the miller grinds wheat", "", strings.Repeat("the river freezes in winter ", 20), "rest"} {
		batch = append(batch, tokenizer.Encode(text, MaxTokens))
	}
	ws := NewWorkspace(512)
	for range 2 { // the second time over what the first one left
		together, err := m.Embed(ws, batch)
		if err != nil {
			t.Fatal(err)
		}
		for i, tokens := range batch {
			if c := cosine(together[i], embedOne(t, m, tokens)); c < 0.99999 {
				t.Errorf("text %d: cosine %.6f", i, c)
			}
		}
	}
}

func TestBadBatchesAreRefused(t *testing.T) {
	_, m := openTest(t, gemm.Best())
	for name, batch := range map[string][][]int32{
		"no tokens":      {{}},
		"no such token":  {{BeginToken, 30_522, EndToken}},
		"negative token": {{BeginToken, -1, EndToken}},
		"text too long":  {make([]int32, MaxTokens+1)},
		"batch too long": {make([]int32, 200), make([]int32, 200)},
	} {
		if _, err := m.Embed(NewWorkspace(300), batch); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if out, err := m.Embed(NewWorkspace(10), nil); err != nil || len(out) != 0 {
		t.Errorf("no texts: %v, %v", out, err)
	}
}

func TestOneModelServesManyGoroutines(t *testing.T) {
	tokenizer, m := openTest(t, gemm.Best())
	tokens := tokenizer.Encode("safe for concurrent use", MaxTokens)
	want := embedOne(t, m, tokens)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			got, err := m.Embed(NewWorkspace(len(tokens)), [][]int32{tokens})
			if err != nil || !slices.Equal(got[0], want) {
				t.Errorf("another vector (%v)", err)
			}
		})
	}
	wg.Wait()
}

func TestDamagedWeightsAreRefused(t *testing.T) {
	for name, file := range map[string][]byte{
		"empty": nil, "another version": []byte("GRMINI99"), "cut": weights[:len(weights)-1], "longer": append(slices.Clip(weights), 0),
		"header only": weights[:len(magic)],
	} {
		if _, _, err := open(file, gemm.Best()); !errors.Is(err, ErrWeights) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
