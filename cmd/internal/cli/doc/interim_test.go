package doc

import (
	"testing"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestTheTimeLeftForFinalVectorsFollowsTheRateSoFar_C5(t *testing.T) {
	for first, want := range map[int64]string{30: "the local model has yet to embed 30 documents", 40: "the local model has yet to embed 30 documents, about 3m0s left"} {
		if got := interimProgress(&granaryv1.Generation{InterimCount: 30}, first, time.Minute); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
