package doc

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestTheWaitForFinalVectorsShowsTheTimeLeft_C5(t *testing.T) {
	const text = "the ranking is not final: the local model has yet to embed 30 documents"
	for want, left := range map[string]*durationpb.Duration{text: nil, text + ", about 3m0s left": durationpb.New(3 * time.Minute)} {
		if got := interimProgress(&granaryv1.Generation{InterimCount: 30, InterimTimeLeft: left}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
