//go:build unix

package sealed_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // tests change tables behind the store's back
	_ "modernc.org/sqlite"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
	"granary.dev/granary/storage/storagetest"
)

// db connects directly to the database, bypassing the store.
func (w *testEnv) db(t testing.TB) *sql.DB {
	t.Helper()
	path := url.URL{Path: filepath.Join(w.dir, "granary.db")}
	driver, source := "sqlite", "file:"+path.EscapedPath()+"?_pragma=busy_timeout(5000)"
	if w.url != "" {
		driver, source = "pgx", w.url
	}
	db, err := sql.Open(driver, source)
	check(t, err)
	t.Cleanup(func() { check(t, db.Close()) })
	return db
}

// exec runs statements directly on the database, and fails the test if one changes no rows.
func (w *testEnv) exec(t testing.TB, query string) {
	t.Helper()
	db := w.db(t)
	for q := range strings.SplitSeq(query, ";") {
		res, err := db.Exec(q)
		check(t, err)
		if n, err := res.RowsAffected(); err != nil || n == 0 {
			t.Fatalf("%s changed nothing: %v", q, err)
		}
	}
	check(t, db.Close())
}

// shortKeysUID is the UID of a knowledge base of format 3.
const shortKeysUID = "0198c3f0-7e5a-7bd4-9a21-0f2d7c8e1a44"

func grain(tenant, id string) storeapi.Identity {
	return storeapi.Identity{Kind: "kb", Tenant: tenant, ID: id}
}

func acquire(t testing.TB, s storeapi.Store, id storeapi.Identity) storeapi.Fence {
	t.Helper()
	f, _, err := s.Acquire(t.Context(), id, storeapi.Claim{Node: "n"})
	check(t, err)
	return f
}

// fixture is a tenant's test data. None of its secrets may appear in the underlying store.
type fixture struct {
	f       storeapi.Fence
	scope   storeapi.Scope
	key     storeapi.IdempotencyKey
	blobs   []storeapi.BlobInfo
	secrets map[string][]byte
}

// secretHash is a chunk hash. It is secret because it could confirm a guessed text.
const secretHash = "5ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2"

// vector has a byte pattern that is easy to find in a dump.
var vector = []float32{1.0000101, 2.0000202, 3.0000303, 4.0000405}

// secretOf returns a recognizable plaintext for a tenant, long enough to be compressed.
func secretOf(tenant, what string) []byte {
	return []byte("SECRET-of-" + tenant + "-in-" + what)
}

// writeFixture writes one of each kind of value that a knowledge base stores.
func writeFixture(t testing.TB, s *sealed.Store, tenant, kb string) *fixture {
	t.Helper()
	ctx := t.Context()
	p := &fixture{
		f:       acquire(t, s, grain(tenant, kb)),
		scope:   storeapi.Scope{Tenant: tenant, UID: "uid-" + kb},
		secrets: map[string][]byte{},
	}
	if kb == shortKeysUID {
		p.scope.UID = kb
	}
	addSecret := func(what string) []byte {
		p.secrets[what] = secretOf(tenant, what)
		return p.secrets[what]
	}
	p.key = storeapi.IdempotencyKey{Principal: "alice", Method: "m", Key: string(addSecret("request-key"))}
	p.secrets["link"] = bytes.Repeat([]byte("LNK!"), storeapi.HashSize/4)
	check(t, s.Append(ctx, p.f, storeapi.Batch{
		Events: []storeapi.Event{{Seq: 1, Time: time.Now(), Type: "t", Data: addSecret("event")},
			{Seq: 2, Time: time.Now(), Type: "t", Data: addSecret("other-event"), Hash: p.secrets["link"]}},
		Idempotency: []storeapi.Idempotency{{
			IdempotencyKey: p.key,
			RequestHash:    string(addSecret("request-hash")),
			Response:       addSecret("response"),
			Expires:        time.Now().Add(time.Hour),
		}},
		SetDeadLetters: []storeapi.DeadLetter{{
			Key:    "d",
			Name:   string(addSecret("name")),
			Reason: "QUARANTINED",
			Since:  time.Now(),
		}},
	}))
	check(t, s.SaveSnapshot(ctx, p.f, storeapi.Snapshot{Seq: 2, State: addSecret("snapshot"), Hash: p.secrets["link"]}),
		s.SaveIndex(ctx, p.f, bytes.Repeat(addSecret("index"), 20_000)))
	p.secrets["hash"] = []byte(secretHash)
	a := storeapi.Attempt{Scope: p.scope, Document: "d", Version: 1, ID: "a"}
	check(t, s.PutChunks(ctx, p.f, a, []storeapi.Chunk{
		{
			Ordinal:  0,
			Text:     string(addSecret("text")),
			Headings: []string{string(addSecret("heading"))},
			Language: "qq",
			Hash:     secretHash,
		},
		{Ordinal: 1, Text: string(addSecret("other-text")), Hash: "h1"},
	}), s.PutVectors(ctx, p.f, p.scope, "m", []storeapi.Vectors{{Hash: secretHash, Data: [][]float32{vector}}, {
		Hash: "h1",
		Data: [][]float32{{9, 9}},
	}}))
	for _, n := range []int{1, 100, 20_000} {
		p.blobs = append(p.blobs, putBlob(t, s, tenant, sourceOf(addSecret("blob"), n)))
	}
	for _, b := range p.blobs {
		p.secrets["sha256 "+b.ID] = []byte(b.SHA256)
	}
	check(t, s.PutEntry(ctx, tenant, "draft/"+kb, addSecret("shelf"), time.Hour))
	owner, head, err := s.Acquire(
		ctx,
		storeapi.Identity{Kind: "tenant", Tenant: tenant, ID: tenant},
		storeapi.Claim{Node: "n"},
	)
	check(t, err, s.Append(ctx, owner, storeapi.Batch{
		Head:     head,
		SetFiles: []storeapi.File{{ID: "file-" + kb, Data: addSecret("file")}},
	}))
	return p
}

// sourceOf returns secret repeated n times, followed by nearly as many incompressible bytes.
func sourceOf(secret []byte, n int) []byte {
	return append(bytes.Repeat(secret, n), noise(len(secret)*(n-1))...)
}

func putBlob(t testing.TB, s storeapi.BlobStore, tenant string, data []byte) storeapi.BlobInfo {
	t.Helper()
	w, err := s.CreateBlob(t.Context(), tenant)
	check(t, err)
	defer w.Abort()
	_, err = w.Write(data)
	check(t, err)
	info, err := w.Commit(t.Context())
	check(t, err)
	return info
}

func readBlob(ctx context.Context, s storeapi.BlobStore, tenant, id string) ([]byte, error) {
	r, _, err := s.OpenBlob(ctx, tenant, id)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// reads returns a function that reads each part of the fixture, by the part's name.
func (p *fixture) reads(ctx context.Context, s *sealed.Store) map[string]func() error {
	id := p.f.Identity
	out := map[string]func() error{
		"event": func() error { _, err := s.Events(ctx, id, 0, 10); return err },
		"response": func() error {
			_, ok, err := s.FindIdempotency(ctx, p.f, p.key)
			if err == nil && !ok {
				return storeapi.ErrNotFound
			}
			return err
		},
		"snapshot": func() error { _, err := s.LoadSnapshot(ctx, id); return err },
		"index":    func() error { _, err := storagetest.ReadIndex(ctx, s, id); return err },
		"chunks":   func() error { _, err := s.Chunks(ctx, p.scope, "a", -1, 10); return err },
		"chunk by reference": func() error {
			_, err := s.ChunksByRef(ctx, p.scope, []storeapi.ChunkRef{{Attempt: "a", Ordinal: 0}})
			return err
		},
		"shelf": func() error {
			_, err := s.GetEntry(ctx, id.Tenant, "draft/"+id.ID)
			if errors.Is(err, storeapi.ErrNotFound) { // an entry whose key was destroyed counts as expired
				err = fmt.Errorf("%w: %w", storeapi.ErrCorrupt, err)
			}
			return err
		},
		"file":    func() error { _, err := s.Files(ctx, id.Tenant, []string{"file-" + id.ID}); return err },
		"vectors": func() error { _, err := s.VectorsByHash(ctx, p.scope, "m", []string{secretHash, "h1"}); return err },
	}
	for i, size := range []string{"small blob", "blob", "large blob"} {
		out[size] = func() error { _, err := readBlob(ctx, s, p.scope.Tenant, p.blobs[i].ID); return err }
	}
	return out
}
