package sealed

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
	"granary.dev/granary/storage/storagetest"
)

var discard = slog.New(slog.DiscardHandler)

// fixedIndex is a store that returns the same index for every grain.
type fixedIndex struct {
	Inner
	data []byte
}

func (s fixedIndex) OpenIndex(context.Context, storeapi.Identity) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(s.data)), nil
}

// FuzzStoredValues reads arbitrary stored bytes as each kind of value. They must never decrypt or cause a
// panic.
func FuzzStoredValues(f *testing.F) {
	k, err := newKeys("acme")
	if err != nil {
		f.Fatal(err)
	}
	good, err := k.seal([]byte("a value"), encodeAAD("event", "acme"), 0)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add([]byte{codec.SealedMark, formatOne, 1, 0, 0, 0, 0})
	f.Add(append([]byte{codec.SealedMark, formatOne}, make([]byte, 60)...))
	f.Add(encodeChunk(&storeapi.Chunk{Hash: "h", Language: "en", Headings: []string{"a", "b"}, Text: "t"}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if plain, err := k.open(b, encodeAAD("event", "other")); err == nil {
			t.Fatalf("opened %x in the wrong place: %x", b, plain)
		}
		var c storeapi.Chunk
		if decodeChunk(&c, b) {
			var again storeapi.Chunk
			if !decodeChunk(&again, encodeChunk(&c)) || again.Text != c.Text || again.Hash != c.Hash ||
				len(again.Headings) != len(c.Headings) {
				t.Fatalf("%x reads as %+v and then as %+v", b, c, again)
			}
		}
		r := newTestKeyCache(&testing.T{}, &fakeKeyStore{}, true)
		r.put(k)
		s := &Store{Inner: fixedIndex{data: b}, keyCache: r, storeKeys: k, failures: failures{log: discard}}
		if data, err := storagetest.ReadIndex(
			context.Background(),
			s,
			storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "k"},
		); err == nil {
			t.Fatalf("opened an index: %x", data)
		}
		frames := &frameReader{
			s:         s,
			ctx:       context.Background(),
			tenant:    "acme",
			streamAAD: blobAAD("acme", "b"),
			src:       bytes.NewReader(b),
			left:      2,
		}
		if data, err := io.ReadAll(frames); err == nil {
			t.Fatalf("opened a blob: %x", data)
		}
	})
}
