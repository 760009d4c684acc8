//go:build unix

package sealed_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
	"granary.dev/granary/storage/storagetest"
)

func TestA4_ShardsAreCompressedOnceTheUpgradeIsFinished(t *testing.T) {
	terms := bytes.Repeat([]byte("harbour island ferry "), 10_000)
	values := map[string][]byte{
		"head":  slices.Concat(terms, noise(150_000), terms),
		"page":  noise(1 << 17),
		"empty": {},
	}

	forEachBackend(t, func(t *testing.T, w *testEnv) {
		var format int
		allows := func(f kb.Feature) bool { return kb.Allows(format, f) }
		s := w.openOver(t, w.inner(t), sealed.Config{SingleNode: true, Allows: allows})

		for _, written := range []int{kb.FormatFifth, kb.FormatSixth} {
			format = written
			f := acquire(t, s, grain("acme", fmt.Sprint("format", written)))
			check(t, s.ChangeIndexShards(t.Context(), f, storeapi.ShardChange{Put: values}))

			stored, err := storagetest.ReadIndex(t.Context(), s.Inner, f.Identity.Shard("head"))
			check(t, err)
			if isCompressed := len(stored) < len(values["head"])/2; isCompressed != (written == kb.FormatSixth) {
				t.Errorf("format %d: %d bytes are stored as %d", written, len(values["head"]), len(stored))
			}

			format = kb.FormatNewest
			for name, want := range values {
				got, err := storagetest.ReadIndex(t.Context(), s, f.Identity.Shard(name))
				if err != nil || !bytes.Equal(got, want) {
					t.Errorf("format %d: the %s value came back changed: %v", written, name, err)
				}
			}
		}
	})
}
