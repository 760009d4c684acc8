package actors_test

import (
	"testing"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestSizesInTokensAreKeptAndBecomeWords_L1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		call := c.addCall("long", "One sentence has some words. Another one has a few more words than that.")
		call.GetAddDocument().Spec.Chunking = &granaryv1.ChunkingConfig{
			MaxTokens:     ptr[int32](802),
			OverlapTokens: ptr[int32](80),
		}
		r, err := c.call(call)
		if err != nil {
			t.Fatal(err)
		}
		got := r.GetAddDocument().GetDocument().GetChunking()
		if got.GetMaxTokens() != 802 || got.GetOverlapTokens() != 80 || got.GetMaxWords() != 601 ||
			got.GetTargetWords() != 480 ||
			got.GetOverlapSentences() != 3 {
			t.Errorf("%v", got)
		}
	})
}
