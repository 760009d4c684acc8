package usemulti

import (
	"encoding/json"
	"errors"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"granary.dev/granary/internal/pipeline/embed/gemm"
)

// tokens.json has odd spellings in many scripts, with their tokens from the SentencePiece library.
func TestTokensOfOddTexts(t *testing.T) {
	data, err := os.ReadFile("testdata/tokens.json")
	if err != nil {
		t.Fatal(err)
	}
	var samples []sample
	if err := json.Unmarshal(data, &samples); err != nil {
		t.Fatal(err)
	}
	tokenizer, _ := openTest(t, gemm.Best())
	for _, s := range samples {
		if got := tokenizer.Encode(s.Text); !slices.Equal(got, s.Tokens) {
			t.Errorf("%q\n got %v\nwant %v", s.Text, got, s.Tokens)
		}
	}
	if len(samples) < 50 {
		t.Errorf("%d texts", len(samples))
	}
}

func FuzzEncode(f *testing.F) {
	tokenizer, model := openTest(f, gemm.Best())
	for _, s := range []string{"", " ", "hello", "\xff\xfe", "a\x00b", "e\u0301\u0301", "日本語", "\u2581 \u2581", "</s>"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		tokens := tokenizer.Encode(text)
		if tokens[0] != BeginToken || tokens[len(tokens)-1] != EndToken {
			t.Fatalf("no markers: %v", tokens)
		}
		for i, token := range tokens[1 : len(tokens)-1] {
			if token < 0 || int(token) >= model.words.tokens() || token == BeginToken || token == EndToken {
				t.Fatalf("token %d inside of a text", token)
			}
			if token == UnknownToken && tokens[i] == UnknownToken {
				t.Fatal("a run of unknown characters is more than one token")
			}
		}
	})
}

// A window of a long text is computed from only its tokens and their neighbours. The result must equal that
// of a pass over the whole text.
func TestWindowsAreSumsOverOnePass(t *testing.T) {
	tokenizer, m := openTest(t, gemm.Best())
	tokens := tokenizer.Encode(strings.Repeat("The miller grinds wheat before the river freezes, and rests on Sunday. ",
		12))
	windows := []Window{{0, 64}, {48, 112}, {96, 160}, {130, len(tokens)}}
	text := Text{Tokens: tokens, Windows: append([]Window{{0, len(tokens)}}, windows...)}
	ws := NewWorkspace(1000)
	together, err := m.Embed(ws, []Text{text, whole(tokenizer.Encode("another text"))})
	if err != nil {
		t.Fatal(err)
	}
	if len(together) != len(windows)+2 {
		t.Fatalf("%d vectors", len(together))
	}
	for i, w := range windows {
		alone, err := m.Embed(ws, []Text{whole(tokenizer.Encode("in front")), {Tokens: tokens, Windows: []Window{w}}})
		if err != nil {
			t.Fatal(err)
		}
		if c := cosine(alone[1], together[i+1]); c < 0.99999 {
			t.Errorf("window %v: cosine %.6f", w, c)
		}
	}
	if c := cosine(together[len(together)-1], embedOne(t, m, tokenizer.Encode("another text"))); c < 0.99999 {
		t.Errorf("the text behind: cosine %.6f", c)
	}
}

func TestBadBatchesAreRefused(t *testing.T) {
	_, m := openTest(t, gemm.Best())
	for name, text := range map[string]Text{
		"empty window":    {Tokens: []int32{1, 2}, Windows: []Window{{1, 1}}},
		"window too long": {Tokens: []int32{1, 2}, Windows: []Window{{0, 3}}},
		"negative":        {Tokens: []int32{1, 2}, Windows: []Window{{-1, 2}}},
		"no such token":   whole([]int32{1, 128_000, 2}),
		"negative token":  whole([]int32{1, -1, 2}),
		"too many rows":   whole(make([]int32, 101)),
	} {
		if _, err := m.Embed(NewWorkspace(100), []Text{text}); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if out, err := m.Embed(NewWorkspace(10), []Text{{Tokens: []int32{1, 2}}}); err != nil || len(out) != 0 {
		t.Errorf("no windows: %v, %v", out, err)
	}
}

func TestOneModelServesManyGoroutines(t *testing.T) {
	tokenizer, m := openTest(t, gemm.Best())
	tokens := tokenizer.Encode("safe for concurrent use")
	want := embedOne(t, m, tokens)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			got, err := m.Embed(NewWorkspace(len(tokens)), []Text{whole(tokens)})
			if err != nil || !slices.Equal(got[0], want) {
				t.Errorf("another vector (%v)", err)
			}
		})
	}
	wg.Wait()
}

func TestDamagedWeightsAreRefused(t *testing.T) {
	for name, file := range map[string][]byte{
		"empty":           nil,
		"another version": []byte("GRUSEM99"),
		"cut":             weights[:len(weights)-1],
		"longer":          append(slices.Clip(weights), 0),
		"header only":     weights[:len(magic)],
	} {
		if _, _, err := open(file, gemm.Best()); !errors.Is(err, ErrWeights) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Open copies the matrices of the branches, but not the other 39 MB.
func TestOpeningTakesLittleMemory(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, _, err := Open(); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if size := after.TotalAlloc - before.TotalAlloc; size > 2<<20 {
		t.Errorf("%d bytes", size)
	}
}
