package kbindex

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
)

// sortedKeys lists each key as its own vector, and fails after the key failAfter.
type sortedKeys struct {
	keys      []string
	failAfter string
}

func (s sortedKeys) ListVectors(
	_ context.Context,
	_ storeapi.Scope,
	_, after string,
	limit int,
) (page []storeapi.Vectors, next string, err error) {
	if s.failAfter != "" && after >= s.failAfter {
		return nil, "", io.ErrClosedPipe
	}
	rest := s.keys[sort.Search(len(s.keys), func(i int) bool { return s.keys[i] > after }):]
	for _, key := range rest[:min(limit, len(rest))] {
		page = append(page, storeapi.Vectors{Steps: []byte(key)})
	}
	if len(page) == limit {
		next = rest[limit-1]
	}
	return page, next, nil
}

func keysOf(n int, encode func([]byte) string) (keys []string) {
	for i := range n {
		sum := sha256.Sum256(fmt.Append(nil, i))
		keys = append(keys, encode(sum[:]))
	}
	return slices.Sorted(slices.Values(keys))
}

func TestAScanYieldsEveryVectorAndFewTwice_O3(t *testing.T) {
	for _, encode := range []func([]byte) string{base64.RawURLEncoding.EncodeToString, hex.EncodeToString} {
		for _, n := range []int{0, 1, vectorPage, vectorPage + 1, 2 * vectorPage, 10 * vectorPage} {
			keys := keysOf(n, encode)
			var got []string
			scan := vectorScan{
				store: sortedKeys{keys: keys},
				yield: func(row []byte) bool { got = append(got, string(row)); return true },
			}
			err := scan.run(t.Context(), []string{"m"})
			if slices.Sort(got); err != nil || len(got) > n+2*vectorPage || !slices.Equal(slices.Compact(got), keys) {
				t.Errorf("%d keys: got %d, %v", n, len(got), err)
			}
		}
	}
}

func TestAScanEndsWhenItsCallerHasEnoughOrTheStoreFails(t *testing.T) {
	keys, calls := keysOf(10*vectorPage, base64.RawURLEncoding.EncodeToString), 0
	scan := &vectorScan{store: sortedKeys{keys: keys}, yield: func([]byte) bool { calls++; return calls < 2000 }}
	if err := scan.run(t.Context(), []string{"m", "other"}); err != nil || calls != 2000 {
		t.Errorf("%d calls, %v", calls, err)
	}
	scan = &vectorScan{store: sortedKeys{keys: keys, failAfter: "e"}, yield: func([]byte) bool { return true }}
	if err := scan.run(t.Context(), []string{"m"}); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v", err)
	}
}
