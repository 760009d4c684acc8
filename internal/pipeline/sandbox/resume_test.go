package sandbox

import (
	"crypto/sha256"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/pipeline/parse"
)

func TestTextKeptForARetryIsBoundedAndExpires_K4(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var half transcripts
		half.add([sha256.Size]byte{}, []parse.Recognized{{Text: strings.Repeat("a", maxResumeBytes/5)}})
		var r resumable
		for _, name := range []string{"a", "b", "c"} {
			r.keep(sourceKey{name: name}, half)
		}
		if r.take(sourceKey{name: "a"}).bytes != 0 || r.take(sourceKey{tenant: "other", name: "b"}).bytes != 0 ||
			r.take(sourceKey{name: "b"}).bytes == 0 {
			t.Error("want the oldest dropped, and the next kept for its tenant alone")
		}
		time.Sleep(maxResumeAge + time.Second)
		if r.take(sourceKey{name: "c"}).bytes != 0 {
			t.Error("it did not expire")
		}
	})
}
