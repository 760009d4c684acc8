package combinations

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/storagetest"
)

// maxPageSize is a page size that no sequence reaches.
const maxPageSize = 10_000

// checkStore looks for erased texts in the decrypted store, if the step erased one. It reads journals,
// snapshots, indexes, chunks, blobs, and the entries that hold conversations, drafts and search logs.
func (env *testEnv) checkStore() {
	if isLeftOut("route store") ||
		!slices.ContainsFunc(env.texts, func(t *text) bool { return t.erased && !env.scanned[t] }) {
		return
	}
	for _, t := range env.texts {
		env.scanned[t] = t.erased
	}
	env.checkDecodedSound()
	for i, b := range env.bases {
		env.scanState(b)
		env.scanLargeForms(b)
		env.scanChunks(b)
		if i == 0 || b.tenant != env.bases[i-1].tenant {
			env.scanBlobs(b.tenant)
			env.scanEntries(b.tenant)
		}
	}
}

// scan fails if a stored value has an erased marker. A value that does not exist has none.
func (env *testEnv) scan(where string, data []byte, err error) {
	env.Helper()
	if !errors.Is(err, storeapi.ErrNotFound) {
		env.check(nil, err)
	}
	for _, marker := range markerPattern.FindAllString(string(unpack(data)), -1) {
		if slices.ContainsFunc(env.texts, func(t *text) bool { return t.erased && t.marker == marker }) {
			env.Fatalf("the erased text %s is still in %s", marker, where)
		}
	}
}

func (env *testEnv) scanState(b kbRef) {
	store, id := env.server.Store(), storeapi.Identity{Kind: grain.KindKB, Tenant: b.tenant, ID: b.id}
	events, err := store.Events(env.Context(), id, 0, maxPageSize)
	if env.scan("the journal", nil, err); len(events) == 0 && b == env.bases[len(env.bases)-1] {
		env.Fatalf("%s has no journal", id)
	}
	for _, e := range events {
		env.scan("the event "+e.Type, e.Data, nil)
	}
	snapshot, err := store.LoadSnapshot(env.Context(), id)
	env.scan("the snapshot", snapshot.State, err)
	index, err := storagetest.ReadIndex(env.Context(), store, id)
	env.scan("the index", index, err)
}

// scanLargeForms scans what only a large knowledge base stores. It counts the pages of the snapshot, and the values and
// blocks of shards that have a marker.
func (env *testEnv) scanLargeForms(b kbRef) (pages, shards int) {
	store, id := env.server.Store(), storeapi.Identity{Kind: grain.KindKB, Tenant: b.tenant, ID: b.id}
	parts, err := store.SnapshotParts(env.Context(), id)
	env.check(nil, err)
	for _, name := range parts {
		page, err := store.LoadSnapshot(env.Context(), id.Shard(name))
		env.scan("a page of the snapshot", page.State, err)
	}

	// Only re-encryption lists blocks.
	rows, err := store.SealedIndexes(env.Context(), b.tenant, nil, maxPageSize)
	env.check(nil, err)
	for _, row := range rows {
		if row.At[0] != id.Shard("").Kind {
			continue
		}

		data, err := env.readShardRow(id, row.At[1])
		env.scan("a shard of the index", data, err)
		if markerPattern.Match(data) {
			shards++
		}
	}
	return len(parts), shards
}

// readShardRow decrypts a value or a block of a shard.
func (env *testEnv) readShardRow(id storeapi.Identity, row string) ([]byte, error) {
	store := env.server.Store()
	if name, isBlock := strings.CutPrefix(row, "~"); isBlock {
		blocks, err := store.ReadIndexBlocks(env.Context(), id, []string{name})
		return bytes.Join(blocks, nil), err
	}
	return storagetest.ReadIndex(env.Context(), store, id.Shard(row))
}

func (env *testEnv) scanChunks(b kbRef) {
	store, scope := env.server.Store(), storeapi.Scope{Tenant: b.tenant, UID: b.uid}
	attempts, err := store.AttemptsOf(env.Context(), scope)
	env.check(nil, err)
	for _, a := range attempts {
		chunks, err := store.Chunks(env.Context(), scope, a.ID, -1, maxPageSize)
		env.check(nil, err)
		for _, c := range chunks {
			env.scan("a chunk of "+a.Document, []byte(c.Text), nil)
		}
	}
}

func (env *testEnv) scanBlobs(tenant string) {
	store := env.server.Store()
	blobs, err := store.SealedBlobs(env.Context(), tenant, "", maxPageSize)
	env.check(nil, err)
	for _, b := range blobs {
		var data []byte
		body, _, err := store.OpenBlob(env.Context(), tenant, b.ID)
		if err == nil {
			data, err = io.ReadAll(body)
			err = errors.Join(err, body.Close())
		}
		env.scan("a source", data, err)
	}
}

func (env *testEnv) scanEntries(tenant string) {
	store := env.server.Store()
	var keys []string
	for initial := 'a'; initial <= 'z'; initial++ { // a prefix cannot be empty
		more, err := store.ListEntries(env.Context(), tenant, string(initial))
		env.check(nil, err)
		keys = append(keys, more...)
	}
	for _, key := range keys {
		value, err := store.GetEntry(env.Context(), tenant, key)
		env.scan("the entry "+key, value, err)
	}
}
