package gateway

import (
	"bytes"
	"context"
	"hash/maphash"
	"io"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"weak"

	"connectrpc.com/connect/v2"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxResponseCacheBytes bounds what is kept of answers that are given again, as they look on the wire.
const maxResponseCacheBytes = 32 << 20

// responseCache keeps how the answers of searches look on the wire, once they are given a second
// time. Searches that are answered from memory get the same message, and to encode and
// compress it would cost more than all other work on them.
//
// What is kept ends with its message, so it is about nothing that was deleted since.
type responseCache struct {
	maxBytes   int64
	seed       maphash.Seed
	entries    sync.Map     // responseKey → *given
	byEncoding sync.Map     // hash of given.plain → *given
	bytes      atomic.Int64 // of all that is kept

	// recent has hashes of messages that were given. Most are never given again, and to watch
	// for the end of each would cost a good part of its encoding.
	recent [1 << 14]atomic.Uint32
}

type responseKey struct {
	message weak.Pointer[v1.SearchResponse]
	codec   string
}

// cachedResponse is an answer in one encoding.
type cachedResponse struct {
	encoded    atomic.Pointer[[]byte] // nil until it is encoded
	compressed atomic.Pointer[[]byte] // compressed; nil when nobody wanted that yet
}

func newResponseCache() *responseCache {
	return &responseCache{maxBytes: maxResponseCacheBytes, seed: maphash.MakeSeed()}
}

// entry returns what is kept of a message; nil when it is given for the first time.
func (a *responseCache) entry(m *v1.SearchResponse, codec string) *cachedResponse {
	if !a.seen(m, codec) {
		return nil
	}
	key := responseKey{weak.Make(m), codec}
	found, ok := a.entries.Load(key)
	if !ok {
		g := &cachedResponse{}
		if found, ok = a.entries.LoadOrStore(key, g); !ok {
			runtime.AddCleanup(m, func(g *cachedResponse) { a.evict(key, g) }, g)
		}
	}
	return found.(*cachedResponse) //nolint:forcetypeassert // nothing else is in it
}

// seen notes a message, and tells whether it seems to have been given lately. Its best score
// tells it from one that had its address before.
func (a *responseCache) seen(m *v1.SearchResponse, codec string) bool {
	var best uint64
	if hits := m.GetHits(); len(hits) > 0 {
		best = math.Float64bits(hits[0].GetScore())
	}
	h := maphash.Comparable(a.seed, struct {
		message *v1.SearchResponse
		codec   string
		best    uint64
	}{m, codec, best})
	return a.recent[h%uint64(len(a.recent))].Swap(uint32(h>>32)) == uint32(h>>32)
}

// store keeps the encoding of an answer, if there is room.
func (a *responseCache) store(g *cachedResponse, plain []byte) {
	if a.bytes.Load()+int64(len(plain)) > a.maxBytes || !g.encoded.CompareAndSwap(nil, &plain) {
		return
	}
	a.bytes.Add(int64(len(plain)))
	a.byEncoding.Store(maphash.Bytes(a.seed, plain), g)
}

func (a *responseCache) evict(key responseKey, g *cachedResponse) {
	a.entries.Delete(key)
	if plain := g.encoded.Load(); plain != nil {
		a.byEncoding.CompareAndDelete(maphash.Bytes(a.seed, *plain), g)
		a.bytes.Add(-int64(len(*plain)))
	}
	if packed := g.compressed.Swap(&[]byte{}); packed != nil { // nobody adds to what is kept any more
		a.bytes.Add(-int64(len(*packed)))
	}
}

// find returns the answer whose encoding this is; nil when none is kept.
func (a *responseCache) find(plain []byte) *cachedResponse {
	if a.bytes.Load() == 0 {
		return nil
	}
	found, ok := a.byEncoding.Load(maphash.Bytes(a.seed, plain))
	if !ok {
		return nil
	}
	g := found.(*cachedResponse) //nolint:forcetypeassert // nothing else is in it
	if !bytes.Equal(*g.encoded.Load(), plain) {
		return nil
	}
	return g
}

// cachingCodec encodes answers that are given again and again once.
type cachingCodec struct {
	connect.StableCodec
	cache *responseCache
}

// MarshalWrite implements connect.Codec.
func (c cachingCodec) MarshalWrite(ctx context.Context, dst io.Writer, msg any) error {
	m, ok := msg.(*v1.SearchResponse)
	if !ok {
		return c.StableCodec.MarshalWrite(ctx, dst, msg)
	}
	g := c.cache.entry(m, c.Name())
	if g == nil {
		return c.StableCodec.MarshalWrite(ctx, dst, msg)
	}
	plain := g.encoded.Load()
	if plain == nil {
		var b bytes.Buffer
		if err := c.StableCodec.MarshalWrite(ctx, &b, msg); err != nil {
			return err
		}
		text := b.Bytes()
		plain = &text
		c.cache.store(g, text)
	}
	_, err := dst.Write(*plain)
	runtime.KeepAlive(m)
	return err
}
