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

// mostAgain bounds what is kept of answers that are given again, as they look on the wire.
const mostAgain = 32 << 20

// again keeps how the answers of searches look on the wire, once they are given a second
// time. Searches that are answered from memory get the same message, and to encode and
// compress it would cost more than all other work on them.
//
// What is kept ends with its message, so it is about nothing that was deleted since.
type again struct {
	most  int64
	seed  maphash.Seed
	given sync.Map     // answerKey → *given
	texts sync.Map     // hash of given.plain → *given
	bytes atomic.Int64 // of all that is kept

	// lately has hashes of messages that were given. Most are never given again, and to watch
	// for the end of each would cost a good part of its encoding.
	lately [1 << 14]atomic.Uint32
}

type answerKey struct {
	message weak.Pointer[v1.SearchResponse]
	codec   string
}

// given is an answer in one encoding.
type given struct {
	plain  atomic.Pointer[[]byte] // nil until it is encoded
	packed atomic.Pointer[[]byte] // compressed; nil when nobody wanted that yet
}

func newAgain() *again { return &again{most: mostAgain, seed: maphash.MakeSeed()} }

// of returns what is kept of a message; nil when it is given for the first time.
func (a *again) of(m *v1.SearchResponse, codec string) *given {
	if !a.seen(m, codec) {
		return nil
	}
	key := answerKey{weak.Make(m), codec}
	found, ok := a.given.Load(key)
	if !ok {
		g := &given{}
		if found, ok = a.given.LoadOrStore(key, g); !ok {
			runtime.AddCleanup(m, func(g *given) { a.forget(key, g) }, g)
		}
	}
	return found.(*given) //nolint:forcetypeassert // nothing else is in it
}

// seen notes a message, and tells whether it seems to have been given lately. Its best score
// tells it from one that had its address before.
func (a *again) seen(m *v1.SearchResponse, codec string) bool {
	var best uint64
	if hits := m.GetHits(); len(hits) > 0 {
		best = math.Float64bits(hits[0].GetScore())
	}
	h := maphash.Comparable(a.seed, struct {
		message *v1.SearchResponse
		codec   string
		best    uint64
	}{m, codec, best})
	return a.lately[h%uint64(len(a.lately))].Swap(uint32(h>>32)) == uint32(h>>32)
}

// keep keeps the encoding of an answer, if there is room.
func (a *again) keep(g *given, plain []byte) {
	if a.bytes.Load()+int64(len(plain)) > a.most || !g.plain.CompareAndSwap(nil, &plain) {
		return
	}
	a.bytes.Add(int64(len(plain)))
	a.texts.Store(maphash.Bytes(a.seed, plain), g)
}

func (a *again) forget(key answerKey, g *given) {
	a.given.Delete(key)
	if plain := g.plain.Load(); plain != nil {
		a.texts.CompareAndDelete(maphash.Bytes(a.seed, *plain), g)
		a.bytes.Add(-int64(len(*plain)))
	}
	if packed := g.packed.Swap(&[]byte{}); packed != nil { // nobody adds to what is kept any more
		a.bytes.Add(-int64(len(*packed)))
	}
}

// find returns the answer whose encoding this is; nil when none is kept.
func (a *again) find(plain []byte) *given {
	if a.bytes.Load() == 0 {
		return nil
	}
	found, ok := a.texts.Load(maphash.Bytes(a.seed, plain))
	if !ok {
		return nil
	}
	g := found.(*given) //nolint:forcetypeassert // nothing else is in it
	if !bytes.Equal(*g.plain.Load(), plain) {
		return nil
	}
	return g
}

// againCodec encodes answers that are given again and again once.
type againCodec struct {
	connect.StableCodec
	again *again
}

// MarshalWrite implements connect.Codec.
func (c againCodec) MarshalWrite(ctx context.Context, dst io.Writer, msg any) error {
	m, ok := msg.(*v1.SearchResponse)
	if !ok {
		return c.StableCodec.MarshalWrite(ctx, dst, msg)
	}
	g := c.again.of(m, c.Name())
	if g == nil {
		return c.StableCodec.MarshalWrite(ctx, dst, msg)
	}
	plain := g.plain.Load()
	if plain == nil {
		var b bytes.Buffer
		if err := c.StableCodec.MarshalWrite(ctx, &b, msg); err != nil {
			return err
		}
		text := b.Bytes()
		plain = &text
		c.again.keep(g, text)
	}
	_, err := dst.Write(*plain)
	runtime.KeepAlive(m)
	return err
}
