package main

import (
	"testing"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL9_APromptNeedsEveryChunkOfItsEvidence(t *testing.T) {
	const whole = "Models vary. Unplug it. Models vary. Open it. Wait."
	var text chunkedText
	for i, at := range [][2]int64{{0, 12}, {13, 36}, {24, 45}, {37, 51}} {
		text.add(&granaryv1.Hit{Chunk: int32(i), Start: at[0], End: at[1], Text: whole[at[0]:at[1]]})
	}
	pieces := []piece{text.locate(evidence{passage: "Unplug it.\nModels vary.\nOpen it."})}

	for _, c := range []struct {
		from, to    int
		whole, part bool
	}{{1, 3, true, true}, {0, 2, false, true}, {0, 1, false, false}} {
		if whole, part := holdsEvidence(text.chunks[c.from:c.to], pieces); whole != c.whole || part != c.part {
			t.Errorf("%+v: got %t and %t", c, whole, part)
		}
	}
}
