package kbgrain

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/search"
)

// restore takes the index snapshot if there is a good one, else starts empty.
func (l *indexLoader) restore(ctx context.Context) error {
	if l.first {
		switch err := l.readSnapshot(ctx); {
		case err == nil || errors.Is(err, journal.ErrFenced):
			return err
		case !errors.Is(err, journal.ErrNotFound):
			l.cfg.Logger.Warn("index snapshot not used, reading the chunks", "grain", l.id.String(), "error", err)
		}
	}
	l.idx, l.loaded = search.New(l.options()), make(map[string]liveKey)
	return nil
}

func (l *indexLoader) options() search.Options {
	opt := l.cfg.indexOptions()
	opt.GiveWay = l.giveWay
	return opt
}

// suits tells that a snapshot is neither of a former incarnation nor of another generation.
func (l *indexLoader) suits(h indexHeader) bool {
	return h.UID == l.scope.UID && (h.Model == "" || h.Model == vectorsOf(l.model.Name(), l.bare))
}

func (l *indexLoader) readSnapshot(ctx context.Context) (err error) {
	var idx *search.Index
	var h indexHeader
	if l.early != nil {
		idx, h = l.early.await(ctx)
	}
	if idx == nil {
		if idx, h, err = l.loadSnapshot(ctx, l.suits); err != nil {
			return err
		}
	}
	switch {
	case !l.suits(h):
		err = journal.ErrNotFound
	case idx.View().Revision() > l.revision:
		err = l.successor(ctx)
	}
	if err != nil {
		idx.Close()
		return err
	}
	l.adopt(idx, h)
	return nil
}

// loadSnapshot reads the stored index; journal.ErrNotFound also if it is not wanted.
func (l *indexLoader) loadSnapshot(ctx context.Context, wanted func(indexHeader) bool) (*search.Index, indexHeader, error) {
	r, err := l.cfg.Store.OpenIndex(ctx, l.id)
	if err != nil {
		return nil, indexHeader{}, err
	}
	defer func() { _ = r.Close() }() // it was only read
	h, err := readIndexHeader(r)
	if err != nil {
		return nil, h, err
	}
	if !wanted(h) {
		return nil, h, journal.ErrNotFound
	}
	idx, err := search.Load(r, l.options())
	if err != nil {
		return nil, h, err
	}
	// The store's own checks are over at the end only.
	if _, err := io.Copy(io.Discard, r); err != nil {
		idx.Close()
		return nil, h, err
	}
	return idx, h, nil
}

// adopt notes what the index of a snapshot has.
func (l *indexLoader) adopt(idx *search.Index, h indexHeader) {
	l.idx, l.loaded = idx, make(map[string]liveKey, len(l.wanted))
	for id, attempt := range idx.View().Attempts {
		l.loaded[id] = liveKey{attempt, true}
	}
	for _, id := range h.Bare {
		if key, there := l.loaded[id]; there {
			l.loaded[id] = liveKey{key.attempt, false}
		}
	}
	for _, d := range l.wanted {
		if h.Model == "" && d.Live.Generation != 0 {
			delete(l.loaded, d.ID) // its vectors are newer, and may be of another model
		}
	}
}

// successor tells whether a snapshot that is ahead of this activation was written
// by the next one; else it is damaged.
func (l *indexLoader) successor(ctx context.Context) error {
	if !l.cfg.SingleNode {
		if err := l.cfg.Store.Verify(ctx, l.fence); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the index is ahead of the journal", journal.ErrCorrupt)
}

// indexHeader goes before the index in its snapshot.
type indexHeader struct {
	UID   string            `json:"uid"`             // incarnation it was made for
	Model string            `json:"model,omitempty"` // whose vectors it has; not noted in the first releases
	Docs  map[string]string `json:"docs,omitempty"`  // attempts by id, where the first release may read it
	Bare  []string          `json:"bare,omitempty"`  // documents without vectors
}

// vectorsOf names the vectors that an index has.
func vectorsOf(model string, bare bool) string {
	if bare {
		return model + " elsewhere"
	}
	return model
}

func (ix *kbIndex) header(uid string) indexHeader {
	h := indexHeader{UID: uid, Model: vectorsOf(ix.Model, ix.Vectors != "")}
	for id, k := range ix.loaded {
		if !k.embedded {
			h.Bare = append(h.Bare, id)
		}
	}
	return h
}

func readIndexHeader(r io.Reader) (h indexHeader, err error) {
	var length uint32
	if err = binary.Read(r, binary.LittleEndian, &length); errors.Is(err, io.EOF) {
		return h, journal.ErrNotFound // an erasure took it away
	}
	if err != nil {
		return h, err
	}
	data, err := io.ReadAll(io.LimitReader(r, int64(length)))
	if err != nil {
		return h, err
	}
	if err := json.Unmarshal(data, &h); err != nil {
		return h, fmt.Errorf("%w: %w", journal.ErrCorrupt, err)
	}
	return h, nil
}

// storeIndex streams a snapshot to the store: it may be larger than the node's memory.
func (d *Config) storeIndex(ctx context.Context, fence journal.Fence, h indexHeader, v *search.View) error {
	if v.Dated() {
		h.Docs = maps.Collect(v.Attempts)
	}
	head, err := json.Marshal(h)
	if err != nil {
		return err
	}
	head = append(binary.LittleEndian.AppendUint32(nil, uint32(len(head))), head...)
	snapshot, written := v.Snapshot(), make(chan struct{})
	r, w := io.Pipe()
	go func() {
		defer close(written)
		_, err := w.Write(head)
		if err == nil {
			_, err = snapshot.WriteTo(w)
		}
		_ = w.CloseWithError(err) // never fails
	}()
	err = d.Store.SaveIndexFrom(ctx, fence, r, int64(len(head))+snapshot.Size())
	_ = r.Close() // never fails
	<-written
	d.Indexes.Passed(snapshot.Size())
	return err
}
