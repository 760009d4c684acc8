package combinations

import (
	"errors"
	"io"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/storagetest"
)

// maxPageSize is a page size that no sequence reaches.
const maxPageSize = 10_000

// The forms in which only large knowledge bases are stored.
const (
	snapshotPage = "a page of a snapshot"
	indexShard   = "a shard of an index"
)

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
	for i, b := range env.bases {
		env.scanState(b)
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

	pages, err := store.SnapshotParts(env.Context(), id)
	env.check(nil, err)
	for _, name := range pages {
		page, err := store.LoadSnapshot(env.Context(), id.Shard(name))
		env.scan(snapshotPage, page.State, err)
		env.server.delivered.Store(snapshotPage, true)
	}

	shards, err := store.IndexShards(env.Context(), id)
	env.check(nil, err)
	for _, name := range shards {
		shard, err := storagetest.ReadIndex(env.Context(), store, id.Shard(name))
		env.scan(indexShard, shard, err)
		if markerPattern.Match(shard) {
			env.server.delivered.Store(indexShard, true)
		}
	}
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
