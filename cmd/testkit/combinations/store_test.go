package combinations

import (
	"errors"
	"io"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/storagetest"
)

// all is a page size that no sequence reaches.
const all = 10_000

// checkStore looks for erased texts in the decrypted store, if the step erased one. It reads journals,
// snapshots, indexes, chunks, blobs, and the entries that hold conversations, drafts and search logs.
func (w *world) checkStore() {
	if isLeftOut("route store") ||
		!slices.ContainsFunc(w.texts, func(t *text) bool { return t.erased && !w.scanned[t] }) {
		return
	}
	for _, t := range w.texts {
		w.scanned[t] = t.erased
	}
	for i, b := range w.bases {
		w.scanState(b)
		w.scanChunks(b)
		if i == 0 || b.tenant != w.bases[i-1].tenant {
			w.scanBlobs(b.tenant)
			w.scanEntries(b.tenant)
		}
	}
}

// scan fails if a stored value has an erased marker. A value that does not exist has none.
func (w *world) scan(where string, data []byte, err error) {
	w.Helper()
	if !errors.Is(err, storeapi.ErrNotFound) {
		w.check(nil, err)
	}
	for _, marker := range markerPattern.FindAllString(string(unpack(data)), -1) {
		if slices.ContainsFunc(w.texts, func(t *text) bool { return t.erased && t.marker == marker }) {
			w.Fatalf("the erased text %s is still in %s", marker, where)
		}
	}
}

func (w *world) scanState(b base) {
	store, id := w.server.Store(), storeapi.Identity{Kind: grain.KindKB, Tenant: b.tenant, ID: b.id}
	events, err := store.Events(w.Context(), id, 0, all)
	if w.scan("the journal", nil, err); len(events) == 0 && b == w.bases[len(w.bases)-1] {
		w.Fatalf("%s has no journal", id)
	}
	for _, e := range events {
		w.scan("the event "+e.Type, e.Data, nil)
	}
	snapshot, err := store.LoadSnapshot(w.Context(), id)
	w.scan("the snapshot", snapshot.State, err)
	index, err := storagetest.ReadIndex(w.Context(), store, id)
	w.scan("the index", index, err)
}

func (w *world) scanChunks(b base) {
	store, scope := w.server.Store(), storeapi.Scope{Tenant: b.tenant, UID: b.uid}
	attempts, err := store.AttemptsOf(w.Context(), scope)
	w.check(nil, err)
	for _, a := range attempts {
		chunks, err := store.Chunks(w.Context(), scope, a.ID, -1, all)
		w.check(nil, err)
		for _, c := range chunks {
			w.scan("a chunk of "+a.Document, []byte(c.Text), nil)
		}
	}
}

func (w *world) scanBlobs(tenant string) {
	store := w.server.Store()
	blobs, err := store.SealedBlobs(w.Context(), tenant, "", all)
	w.check(nil, err)
	for _, b := range blobs {
		var data []byte
		body, _, err := store.OpenBlob(w.Context(), tenant, b.ID)
		if err == nil {
			data, err = io.ReadAll(body)
			err = errors.Join(err, body.Close())
		}
		w.scan("a source", data, err)
	}
}

func (w *world) scanEntries(tenant string) {
	store := w.server.Store()
	var keys []string
	for initial := 'a'; initial <= 'z'; initial++ { // a prefix cannot be empty
		more, err := store.ListEntries(w.Context(), tenant, string(initial))
		w.check(nil, err)
		keys = append(keys, more...)
	}
	for _, key := range keys {
		value, err := store.GetEntry(w.Context(), tenant, key)
		w.scan("the entry "+key, value, err)
	}
}
