package kbindex

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
)

// snapshotHeader precedes the index in a stored snapshot.
type snapshotHeader struct {
	UID         string            `json:"uid"`               // incarnation of the knowledge base
	Model       string            `json:"model,omitempty"`   // see vectorsLabel; empty in snapshots of the first releases
	Docs        map[string]string `json:"docs,omitempty"`    // attempts by document id, for the first release to read
	KeywordOnly []string          `json:"bare,omitempty"`    // documents without vectors
	Interim     []string          `json:"interim,omitempty"` // documents with vectors of the interim model

	// Compact marks a snapshot that is compressed and omits the vectors of the models Omitted, see compact.go.
	Compact bool     `json:"compact,omitempty"`
	Omitted []string `json:"omitted,omitempty"`

	HasRescoringRows bool `json:"rescoring_rows,omitempty"` // see [index.hasRescoringRows]
}

// vectorsLabel names the vectors that an index holds. The label is stored.
func vectorsLabel(model string, external bool) string {
	if external {
		return model + " elsewhere"
	}
	return model
}

func headerOf(
	uid string,
	model *models.Model,
	external bool,
	loaded contents,
	attempts iter.Seq2[string, string],
) snapshotHeader {
	h := snapshotHeader{UID: uid, Model: vectorsLabel(model.Name(), external)}
	for id, attempt := range attempts {
		k := segmentKey{attempt, model.Name()}
		if !loaded.has(id, k) {
			if k.model = model.InterimName(); !loaded.has(id, k) {
				k.model = ""
			}
		}
		inIndex := k.model != "" && (!external || k.model != model.Name())
		if inIndex && !slices.Contains(h.Omitted, k.model) {
			h.Omitted = append(h.Omitted, k.model)
		}
		switch k.model {
		case "":
			h.KeywordOnly = append(h.KeywordOnly, id)
		case model.InterimName():
			h.Interim = append(h.Interim, id)
		}
	}
	return h
}

func (h snapshotHeader) encode() ([]byte, error) {
	data, err := json.Marshal(h)
	return append(binary.LittleEndian.AppendUint32(nil, uint32(len(data))), data...), err
}

func readSnapshotHeader(r io.Reader) (h snapshotHeader, err error) {
	var length uint32
	if err = binary.Read(r, binary.LittleEndian, &length); errors.Is(err, io.EOF) {
		return h, storeapi.ErrNotFound // an erasure emptied the snapshot
	}
	if err != nil {
		return h, err
	}
	data, err := io.ReadAll(io.LimitReader(r, int64(length)))
	if err != nil {
		return h, err
	}
	if err := json.Unmarshal(data, &h); err != nil {
		return h, fmt.Errorf("%w: %w", storeapi.ErrCorrupt, err)
	}
	return h, nil
}

// writeSnapshot streams a snapshot to the store, because it may be larger than the node's memory.
func (c *Config) writeSnapshot(ctx context.Context, fence storeapi.Fence, h snapshotHeader, v *search.View) error {
	if v.HasLegacyTerms() {
		h.Docs = maps.Collect(v.Attempts)
	}
	snapshot := v.Snapshot()
	var body sizedWriter = snapshot
	var err error
	if h.Compact = c.compacts(snapshot.Size(), v.Chunks()); !h.Compact {
		h.Omitted = nil
	} else if body, err = compact(snapshot); err != nil {
		return err
	}
	head, err := h.encode()
	if err != nil {
		return err
	}
	written := make(chan struct{})
	r, w := io.Pipe()
	go func() {
		defer close(written)
		_, err := w.Write(head)
		if err == nil {
			_, err = body.WriteTo(w)
		}
		_ = w.CloseWithError(err) // never fails
	}()
	err = c.Store.SaveIndexFrom(ctx, fence, r, int64(len(head))+body.Size())
	_ = r.Close() // never fails
	<-written
	c.Memory.AddGarbage(body.Size())
	return err
}

// restore starts from the snapshot if there is a usable one, and otherwise from the shards, if any.
func (l *loader) restore(ctx context.Context) error {
	if l.useSnapshot {
		read := func() error { return l.readSnapshot(ctx) }

		switch err := l.retryDuringOutage(ctx, read(), read); {
		case err == nil, errors.Is(err, storeapi.ErrFenced), ctx.Err() != nil:
			return err
		case !errors.Is(err, storeapi.ErrNotFound):
			l.cfg.Logger.Warn("index snapshot is unusable; rebuilding from chunks",
				"grain", l.id.String(), "error", err)
		}
	}
	l.engine, l.loaded = search.New(l.options()), make(contents)
	l.hasRescoringRows = l.cfg.Allows(kb.FeatureRescoringRows)
	if l.useSnapshot {
		return l.readShards(ctx)
	}
	return nil
}

// options marks snapshots as authentic, because they are sealed (INV15).
func (l *loader) options() search.Options {
	return search.Options{
		Memory:    l.cfg.Memory,
		Owner:     l.owner(),
		Gate:      l.cfg.Gate,
		Authentic: true,
		Evict:     l.onEvict,
		IsReplica: l.isReplica,
		Shards:    l.blockSource(),
	}
}

// matches reports whether a snapshot belongs to this incarnation and this generation.
func (l *loader) matches(h snapshotHeader) bool {
	return h.UID == l.scope.UID && (h.Model == "" || h.Model == vectorsLabel(l.model.Name(), l.externalVectors))
}

func (l *loader) readSnapshot(ctx context.Context) error {
	idx, h, err := l.loadSnapshot(ctx)
	if err != nil {
		return err
	}
	if idx.View().Revision() > l.revision {
		idx.Close()
		return l.explainAhead(ctx)
	}

	l.adopt(idx, h)
	return nil
}

// loadSnapshot reads the stored index. It also returns storeapi.ErrNotFound for that of another incarnation or model.
func (l *loader) loadSnapshot(ctx context.Context) (idx *search.Index, h snapshotHeader, err error) {
	err = withSnapshot(ctx, l.cfg.Store, l.id, func(header snapshotHeader, body io.Reader) (err error) {
		switch h = header; {
		case !l.matches(h):
			return storeapi.ErrNotFound
		case h.Compact:
			idx, err = l.loadCompact(ctx, body, h)
		default:
			idx, err = search.Load(body, l.options())
		}
		if err != nil {
			return err
		}
		// The store finishes its integrity checks only at the end of the stream.
		if _, err = io.Copy(io.Discard, body); err != nil {
			idx.Close()
		}
		return err
	})
	if err != nil {
		return nil, h, err
	}
	return idx, h, nil
}

// adopt takes the index of a snapshot and records which documents it contains.
func (l *loader) adopt(idx *search.Index, h snapshotHeader) {
	l.engine, l.loaded = idx, make(contents, l.wanted.view.Len())
	l.hasRescoringRows = h.HasRescoringRows
	others := make(map[string]string) // of the documents that lack the usual vectors
	for _, id := range h.KeywordOnly {
		others[id] = ""
	}
	for _, id := range h.Interim {
		others[id] = l.model.InterimName()
	}
	usual := l.model.Name()
	for id, attempt := range idx.View().Attempts {
		model, isOther := others[id]
		if !isOther {
			model = usual
		}
		l.loaded.set(id, segmentKey{attempt, model})
	}
	for d := range l.wanted.view.Where(func(d *kb.Document) bool { return h.Model == "" && d.Live != nil && d.Live.Generation != 0 }) {
		l.loaded.set(d.ID, segmentKey{}) // its vectors are newer than the snapshot, and may be of another model
	}
}

// explainAhead returns the error for a snapshot that is ahead of this activation's journal. Either a later
// owner wrote it, or it is corrupt.
func (l *loader) explainAhead(ctx context.Context) error {
	if err := l.cfg.VerifyFence(ctx, l.fence); err != nil {
		return err
	}
	return fmt.Errorf("%w: the index is ahead of the journal", storeapi.ErrCorrupt)
}
