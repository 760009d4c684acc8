package shard

import (
	"bytes"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func example() (*Head, []byte) {
	var w PageWriter
	w.Add(&Document{
		ID:      "first",
		Title:   "Harvest",
		Created: -1,
		Chunks:  []Chunk{{Postings: []Posting{{0, 1}, {2, 1 << 27}}}},
	})
	w.Add(&Document{ID: "second", Title: "Diagnosis", NameWords: []uint64{1 << 39}, Chunks: []Chunk{
		{
			Postings: []Posting{{1, 3}, {2, 1}},
			Vectors:  []Vector{{Scale: 0.5, High: []byte("vector"), Low: []byte("residu")}},
		}}})
	return &Head{
		Terms:   []byte("barleybarracudarye"),
		Offsets: []uint32{0, 6, 15, 18},
		Counts:  []uint32{1, 1, 2},
	}, w.Bytes()
}

func decompressed(t testing.TB, h *Head) []byte {
	data, err := h.Encode()
	if err != nil {
		t.Fatal(err)
	}
	decoder, _ := zstd.NewReader(nil)
	defer decoder.Close()
	plain, err := decoder.DecodeAll(data[1:], nil)
	if err != nil {
		t.Fatal(err)
	}
	return plain
}

func TestErasureLeavesNoByteOfItsDocument_I3(t *testing.T) {
	h, page := example()
	traces := func() (n int) {
		for _, text := range []string{"second", "Diagnosis", "vector", "residu", "racuda"} {
			n += bytes.Count(append(decompressed(t, h), page...), []byte(text))
		}
		return n
	}
	if n := traces(); n != 5 {
		t.Fatalf("%d traces before the erasure", n)
	}
	for range 2 { // an erasure may be repeated
		var err error
		page, err = h.Erase(page, []string{"second"})
		if err != nil || traces() > 0 || h.Counts[2] != 1 || !bytes.Contains(page, []byte("Harvest")) {
			t.Fatalf("%d traces, counts %v, %v", traces(), h.Counts, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	h, page := example()
	plain := decompressed(f, h)
	for i := range page {
		f.Add(plain, page[:i])
		f.Add(plain[:i%len(plain)], page)
	}
	encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	f.Fuzz(func(_ *testing.T, head, page []byte) {
		h, err := DecodeHead(encoder.EncodeAll(head, []byte{headVersion}))
		var v Inverter
		if err != nil || len(h.Counts) == 0 || slices.Max(h.Counts) > 1000 || v.Reset(h) != nil {
			return
		}
		_ = ReadPage(page, func(d *Document) {
			for i, c := range d.Chunks {
				v.Add(uint32(i), c.Postings)
			}
		})
		_ = v.Lists(func(term int, _ []Occurrence) { h.Term(term) })
		_, _ = h.Erase(page, []string{"second"})
	})
}
