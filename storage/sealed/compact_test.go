//go:build unix

package sealed_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
)

// noise returns incompressible bytes.
func noise(size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// passages returns the chunks of one attempt and their vectors, as ingestion writes them.
func passages(first, n int) (chunks []storeapi.Chunk, vectors []storeapi.Vectors) {
	random := rand.New(rand.NewPCG(uint64(first), 0))
	words := strings.Fields(
		"the ferry to a far island leaves at six from north pier unless wind and tide keep it in harbour until next morning",
	)
	for i := range n {
		var text strings.Builder
		for text.Len() < 800 {
			text.WriteString(words[random.IntN(len(words))] + " ")
		}
		v := make([]float32, 384)
		for d := range v {
			v[d] = float32(random.NormFloat64())
		}
		hash := fmt.Sprintf("%064x", first+i)
		chunks = append(chunks, storeapi.Chunk{
			Ordinal:  i,
			Text:     text.String(),
			Headings: []string{"Ferries"},
			Language: "en",
			Hash:     hash,
			Model:    "m",
		})
		vectors = append(vectors, storeapi.Vectors{Hash: hash, Data: storeapi.Quantize([][]float32{v})})
	}
	return chunks, vectors
}

// maxStoredSizes returns the stored sizes of a tenant's largest blob, chunk and vector row.
func (w *testEnv) maxStoredSizes(t *testing.T, tenant string) (source, chunk, vectors int) {
	blobs := "blobs"
	if w.url != "" {
		blobs = "blob_parts"
	}
	of := func(column, table string) (n int) {
		check(
			t,
			w.db(t).QueryRow("SELECT max(octet_length("+column+")) FROM "+table+" WHERE tenant = $1", tenant).Scan(&n),
		)
		return n
	}
	return of("data", blobs), of("text", "chunks"), of("data", "vectors")
}

// A4: the short formats are written only after an upgrade is finished, and both formats read back unchanged.
func TestShortFormsAreWrittenOnceTheUpgradeIsFinished(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		ctx, newest := t.Context(), false
		s := w.openOver(
			t,
			w.inner(t),
			sealed.Config{SingleNode: true, Allows: func(kb.Feature) bool { return newest }},
		)
		chunks, vectors := passages(0, 1)
		text := []byte(chunks[0].Text)
		for _, tenant := range []string{"before", "after"} {
			f := acquire(t, s, grain(tenant, "kb"))
			a := storeapi.Attempt{
				Scope:    storeapi.Scope{Tenant: tenant, UID: "u"},
				Document: "d",
				ID:       "a",
			}
			blob := putBlob(t, s, tenant, text)
			check(t, s.PutChunks(ctx, f, a, chunks), s.PutVectors(ctx, f, a.Scope, "m", vectors))
			source, chunk, vector := w.maxStoredSizes(t, tenant)
			if source < len(text) != newest || chunk < len(text) != newest || vector < 384+64 != newest {
				t.Errorf("%s: source %d, chunk %d, vector %d bytes", tenant, source, chunk, vector)
			}
			newest = true
			gotText, err1 := readBlob(ctx, s, tenant, blob.ID)
			gotChunks, err2 := s.Chunks(ctx, a.Scope, "a", -1, 10)
			gotVectors, err3 := s.VectorsByHash(ctx, a.Scope, "m", []string{chunks[0].Hash})
			check(t, err1, err2, err3)
			if !bytes.Equal(gotText, text) || !reflect.DeepEqual(gotChunks, chunks) ||
				!reflect.DeepEqual(gotVectors[chunks[0].Hash], vectors[0]) {
				t.Errorf("%s: what is read is not what was written", tenant)
			}
		}
	})
}

// O3: both kinds of scope have the same behavior, and the rows of a UUID of version 4 keep their released keys.
func TestOnlyScopesOfFormat3HaveShortKeys(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		ctx, s := t.Context(), w.open(t)
		f := acquire(t, s, grain("acme", "kb"))
		chunks, vectors := passages(0, 2)
		for uid, want := range map[string][2]int{"0198c3f0-7e5a-4bd4-9a21-0f2d7c8e1a44": {36, 64}, shortKeysUID: {11, 15}} {
			sc := storeapi.Scope{Tenant: "acme", UID: uid}
			a := storeapi.Attempt{Scope: sc, Document: "d", ID: "a"}
			b := storeapi.Attempt{
				Scope:    sc,
				Document: "e",
				ID:       "b",
			}
			check(
				t,
				s.PutChunks(ctx, f, a, chunks[:1]),
				s.PutChunks(ctx, f, b, chunks[1:]),
				s.PutVectors(ctx, f, sc, "m", vectors),
				s.PutVectors(ctx, f, sc, "other", vectors),
			)
			rows, err := s.SealedRows(ctx, "acme", storeapi.SealedVectors, []byte{}, nil, 1)
			check(t, err)
			if got := [2]int{len(rows[0].At[0]), len(rows[0].At[2])}; got != want {
				t.Errorf("%s: uid and hash have %v characters, want %v", uid, got, want)
			}
			listed, err1 := s.Chunks(ctx, sc, "a", -1, 10)
			byRef, err2 := s.ChunksByRef(ctx, sc, []storeapi.ChunkRef{{Attempt: "a"}})
			found, err3 := s.VectorsByHash(ctx, sc, "m", []string{chunks[0].Hash})
			attempts, err4 := s.AttemptsOf(ctx, sc)
			check(t, err1, err2, err3, err4)
			got := []any{listed, byRef[storeapi.ChunkRef{Attempt: "a"}], found[chunks[0].Hash], attempts}
			if !reflect.DeepEqual(got, []any{chunks[:1], chunks[0], vectors[0], []storeapi.Attempt{a, b}}) {
				t.Errorf("%s: what is read is not what was written", uid)
			}
			_, embedded, err1 := s.CountChunks(ctx, sc, "a", "m")
			ofModel, err2 := s.DeleteVectors(ctx, f, sc, "other")
			unshared, err3 := s.CountAttempts(ctx, sc, []string{"a"})
			ofAttempt, err4 := s.DeleteAttempts(ctx, sc, []string{"a"})
			lastChunks, lastVectors, err5 := s.DeleteScope(ctx, sc)
			check(t, err1, err2, err3, err4, err5)
			if got := [...]int{
				embedded,
				ofModel,
				unshared[0].Vectors,
				ofAttempt,
				lastChunks,
				lastVectors,
			}; got != [...]int{
				1,
				2,
				1,
				1,
				1,
				1,
			} {
				t.Errorf("%s: counted and deleted %v", uid, got)
			}
		}
	})
}

func TestBlobsRoundTripAtBlockBoundaries(t *testing.T) {
	const block = 64 << 10
	s := newEmbeddedEnv(t).open(t)
	all := append(append(noise(block), bytes.Repeat([]byte("ferry "), block/4)...), noise(block)...)
	for _, size := range []int{0, 1, block - 5, block - 4, block - 3, block, block + 1, 2 * block, len(all)} {
		info := putBlob(t, s, "acme", all[:size])
		if got, err := readBlob(
			t.Context(),
			s,
			"acme",
			info.ID,
		); err != nil || info.Size != int64(size) ||
			!bytes.Equal(got, all[:size]) {
			t.Errorf("%d bytes: read %d, %v", size, len(got), err)
		}
	}
}

// BenchmarkTenHits reads the texts of ten hits among 25,000 chunks.
func BenchmarkTenHits(b *testing.B) {
	const docs, each = 500, 50
	s := newEmbeddedEnv(b).open(b)
	f, scope := acquire(b, s, grain("acme", "kb")), storeapi.Scope{Tenant: "acme", UID: shortKeysUID}
	attempts := make([]string, docs)
	for i := range attempts {
		attempts[i] = fmt.Sprintf("%011d", i)
		chunks, _ := passages(i*each, each)
		check(b, s.PutChunks(b.Context(), f, storeapi.Attempt{Scope: scope, Document: "d", ID: attempts[i]}, chunks))
	}
	refs := make([]storeapi.ChunkRef, 10)
	b.ReportAllocs()
	for b.Loop() {
		for i := range refs {
			refs[i] = storeapi.ChunkRef{Attempt: attempts[rand.IntN(docs)], Ordinal: rand.IntN(each)}
		}
		_, err := s.ChunksByRef(b.Context(), scope, refs)
		check(b, err)
	}
}
