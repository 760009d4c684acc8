package gateway

import (
	"bytes"
	"compress/gzip"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func answerOf(text string) *v1.SearchResponse {
	return &v1.SearchResponse{Hits: []*v1.Hit{{Text: strings.Repeat(text+" ", 300)}}, Revision: 7}
}

// send encodes a message as the API does, and returns what the client would read.
func send(t *testing.T, codec connect.Codec, compressor connect.Compressor, m *v1.SearchResponse) []byte {
	t.Helper()
	var plain, packed bytes.Buffer
	if err := codec.MarshalWrite(t.Context(), &plain, m); err != nil {
		t.Fatal(err)
	}
	text := bytes.Clone(plain.Bytes())
	w, err := compressor.Compress(&packed)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := plain.WriteTo(w); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	wire := bytes.Clone(packed.Bytes())
	r, err := gzip.NewReader(&packed)
	if err != nil {
		t.Fatal(err)
	}
	read, err := io.ReadAll(r)
	if err != nil || !bytes.Equal(read, text) {
		t.Fatalf("%d bytes are read, not the %d that were written (%v)", len(read), len(text), err)
	}
	got := &v1.SearchResponse{}
	if err := codec.UnmarshalRead(t.Context(), bytes.NewReader(read), got); err != nil || !proto.Equal(got, m) {
		t.Fatalf("another answer is read than was given (%v)", err)
	}
	return wire
}

func TestRepeatedResponsesAreEncodedOnce_D1(t *testing.T) {
	a := newResponseCache()
	compressor := newFastGzip(a)
	first, second := answerOf("wheat"), answerOf("barley") // shared by all codecs, so that no GC frees them meanwhile
	for _, codec := range strictCodecs(a) {
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for range 4 {
					send(t, codec, compressor, first)
					send(t, codec, compressor, second)
				}
			})
		}
		all.Wait()
		before := a.bytes.Load()
		if one, other := send(
			t,
			codec,
			compressor,
			first,
		), send(
			t,
			codec,
			compressor,
			first,
		); !bytes.Equal(one, other) ||
			a.bytes.Load() != before {
			t.Errorf("%s: an answer that is given again is encoded anew", codec.Name())
		}
	}
	if a.bytes.Load() == 0 {
		t.Error("nothing is kept")
	}
	runtime.KeepAlive(first)
	runtime.KeepAlive(second)
	for a.bytes.Load() != 0 { // entries are freed with their responses
		runtime.GC()
		time.Sleep(time.Millisecond)
	}
	a.byEncoding.Range(func(any, any) bool { t.Error("a text is left"); return false })
}

func TestResponsesSentOnceAreNotCached(t *testing.T) {
	a := newResponseCache()
	for _, codec := range strictCodecs(a) {
		send(t, codec, newFastGzip(a), answerOf("rye"))
	}
	if n := a.bytes.Load(); n != 0 {
		t.Errorf("%d bytes are kept", n)
	}
}

func TestResponseCacheIsBounded(t *testing.T) {
	a := newResponseCache()
	a.maxBytes = 10_000
	codec := strictCodecs(a)[0]
	var held []*v1.SearchResponse
	for i := range 26 {
		m := answerOf(string(rune('a' + i)))
		held = append(held, m)
		for range 3 {
			send(t, codec, newFastGzip(a), m)
		}
	}
	if n := a.bytes.Load(); n > a.maxBytes*11/10 || n < a.maxBytes/2 { // compressed bytes are counted later
		t.Errorf("%d bytes are kept", n)
	}
	runtime.KeepAlive(held)
}

// Compressed output is readable, however the input was split into writes.
func TestCompressionOfParts(t *testing.T) {
	a := newResponseCache()
	codec, compressor, known := strictCodecs(a)[0], newFastGzip(a), answerOf("oats")
	var text bytes.Buffer
	for range 3 {
		text.Reset()
		if err := codec.MarshalWrite(t.Context(), &text, known); err != nil {
			t.Fatal(err)
		}
	}
	for _, parts := range [][]string{{}, {""}, {"x"}, {text.String(), "x"}, {"x", text.String()}, {text.String(), text.String()}} {
		var out bytes.Buffer
		w, err := compressor.Compress(&out)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range parts {
			if n, err := io.WriteString(w, p); err != nil || n != len(p) {
				t.Fatal(n, err)
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		r, err := gzip.NewReader(&out)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || string(got) != strings.Join(parts, "") {
			t.Errorf("%d parts: %d bytes are read (%v)", len(parts), len(got), err)
		}
	}
	runtime.KeepAlive(known)
}
