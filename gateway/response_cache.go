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

// maxResponseCacheBytes bounds the encoded responses in the cache.
const maxResponseCacheBytes = 32 << 20

// responseCache caches the encoding of search responses that are sent more than once. The result cache returns the
// same message for a repeated search, and encoding and compressing it would be most of the work. An entry is evicted
// when its message is garbage-collected, so it never outlives a deletion.
type responseCache struct {
	maxBytes   int64
	seed       maphash.Seed
	entries    sync.Map     // responseKey → *cachedResponse
	byEncoding sync.Map     // hash of the encoding → *cachedResponse
	bytes      atomic.Int64 // of all cached encodings

	// recent holds the hashes of recently sent messages. Most are never sent again, and a cleanup for each would cost a
	// good part of its encoding.
	recent [1 << 14]atomic.Uint32
}

type responseKey struct {
	message weak.Pointer[v1.SearchResponse]
	codec   string
}

// cachedResponse is a response in one encoding.
type cachedResponse struct {
	encoded    atomic.Pointer[[]byte] // nil until it is encoded
	compressed atomic.Pointer[[]byte] // nil until a compressed response is requested
}

func newResponseCache() *responseCache {
	return &responseCache{maxBytes: maxResponseCacheBytes, seed: maphash.MakeSeed()}
}

// entry returns the cache entry of a message, or nil if it is sent for the first time.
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

// seen records a message, and reports whether it was probably sent recently. Its best score distinguishes it from an
// earlier message at the same address.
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

// store caches an encoding, unless the cache is full.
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
	if packed := g.compressed.Swap(&[]byte{}); packed != nil { // prevents a later store of the compressed form
		a.bytes.Add(-int64(len(*packed)))
	}
}

// find returns the cached response with this encoding, or nil.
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

// cachingCodec encodes a repeated response only once.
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
