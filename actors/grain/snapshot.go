package grain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
)

// Frozen is a state that any goroutine may save.
type Frozen struct {
	Encode func() ([]byte, error)
	Parts  []kb.Part // that the snapshot refers to; nil unless it is paged

	Overwrite bool // also write the parts that the store already has
}

// JournalIndexPrefix starts the names of the parts that index a grain's journal. No snapshot refers to them.
const JournalIndexPrefix = "journal-"

// FreezeKB freezes a knowledge base in the best form that a stored format has. See [kb.KB.FreezePaged] for swept.
func FreezeKB(k *kb.KB, format int, swept bool) *Frozen {
	switch {
	case kb.Allows(format, kb.FeaturePagedSnapshots) && k.IsPaged():
		encode, parts := k.FreezePaged(swept)
		return &Frozen{Encode: encode, Parts: parts}
	case kb.Allows(format, kb.FeatureCompactEncoding):
		return &Frozen{Encode: k.FreezePacked()}
	}
	return &Frozen{Encode: k.Freeze()}
}

// RestoreKB reads the snapshot of a knowledge base, and its parts from the store.
func RestoreKB(ctx context.Context, store storeapi.Store, id storeapi.Identity, snapshot []byte) (*kb.KB, error) {
	return kb.RestorePaged(id.ID, snapshot, func(name string) ([]byte, error) {
		part, err := store.LoadSnapshot(ctx, id.Shard(name))
		if errors.Is(err, storeapi.ErrNotFound) { // which would mean that there is no snapshot
			err = ErrPartMissing
		}
		return part.State, err
	})
}

// ErrPartMissing is expected only if a newer snapshot has replaced the one being read.
var ErrPartMissing = fmt.Errorf("%w: it is missing", storeapi.ErrCorrupt)

// Save stores the parts that the store lacks, and then the snapshot at a position. That commit deletes the obsolete parts,
// so the stored snapshot is complete at any time.
func (s *Frozen) Save(
	ctx context.Context,
	store storeapi.Store,
	fence storeapi.Fence,
	at storeapi.Snapshot,
) (err error) {
	if s.Parts != nil {
		if at.Obsolete, err = s.saveParts(ctx, store, fence, at.Seq); err != nil {
			return err
		}
	}
	return savePart(ctx, store, fence, at, s.Encode)
}

// savePart encodes and stores a snapshot or one of its parts. Both steps compute for milliseconds.
func savePart(
	ctx context.Context,
	store storeapi.Store,
	fence storeapi.Fence,
	part storeapi.Snapshot,
	encode func() ([]byte, error),
) (err error) {
	if err := fair.Checkpoint(ctx); err != nil {
		return err
	}
	if part.State, err = encode(); err != nil {
		return err
	}

	if err := fair.Checkpoint(ctx); err != nil {
		return err
	}
	return store.SaveSnapshot(ctx, fence, part)
}

func (s *Frozen) saveParts(
	ctx context.Context,
	store storeapi.Store,
	fence storeapi.Fence,
	seq int64,
) (obsolete []string, err error) {
	stored, err := store.SnapshotParts(ctx, fence.Identity)
	if err != nil {
		return nil, err
	}
	stored = slices.DeleteFunc(stored, func(name string) bool { return strings.HasPrefix(name, JournalIndexPrefix) })
	slices.Sort(stored)

	used := make(map[string]bool, len(s.Parts))
	for _, p := range s.Parts {
		used[p.Name] = true
		if _, found := slices.BinarySearch(stored, p.Name); found && !s.Overwrite {
			continue
		}
		if err := savePart(ctx, store, fence, storeapi.Snapshot{Seq: seq, Part: p.Name}, p.Encode); err != nil {
			return nil, err
		}
	}
	// A later part belongs to a save that runs at the same time.
	return slices.DeleteFunc(stored, func(name string) bool { return used[name] || kb.PartRevision(name) > seq }), nil
}

// SnapshotPosition returns the position of a snapshot taken now. It requires [Core.AllCommitted].
func (c *Core) SnapshotPosition() storeapi.Snapshot {
	return storeapi.Snapshot{Seq: c.committed, Hash: c.hash}
}

// save stores a snapshot. It runs on its own goroutine. A failure only slows the next load.
func (c *Core) save(fence storeapi.Fence, snap storeapi.Snapshot, state *Frozen, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c.reportSave(fence, state.Save(ctx, c.cfg.Store, fence, snap))
}

// saveInBackground stores a snapshot for which no hand-off waits.
func (c *Core) saveInBackground(ctx context.Context, fence storeapi.Fence, at storeapi.Snapshot, state *Frozen) error {
	return c.cfg.Gate.Run(ctx, fence.Identity.Tenant, func(ctx context.Context) error {
		return state.Save(ctx, c.cfg.Store, fence, at)
	})
}

func (c *Core) reportSave(fence storeapi.Fence, err error) {
	if err != nil {
		c.Log().Warn("saving the snapshot failed", "error", err)
	}
	if errors.Is(err, storeapi.ErrFenced) {
		c.Tell(&FenceLost{Fence: fence})
	}
}

const (
	maxSmallSaves = 64              // at a time; enough to fill the store's group commits
	smallSaveWait = 5 * time.Second // leaves time to save and release within DrainTimeout
)

// saveSlots limits concurrent saves. The zero value is ready to use.
type saveSlots struct {
	once  sync.Once
	taken chan struct{}
}

// saveIfTime saves a snapshot that spares the next load only a few events. A node that stops may have
// thousands of these. They take turns, so that they delay no larger snapshot and no release, and those
// whose turn comes too late are skipped.
func (c *Core) saveIfTime(fence storeapi.Fence, snap storeapi.Snapshot, state *Frozen) {
	slots := &c.cfg.smallSaves
	slots.once.Do(func() { slots.taken = make(chan struct{}, maxSmallSaves) })
	select {
	case slots.taken <- struct{}{}:
		c.save(fence, snap, state, HandOffSave)
		<-slots.taken
	case <-time.After(smallSaveWait):
	}
}

// Checkpoint saves a snapshot in the background if the next load would replay at least every events.
func (c *Core) Checkpoint(every int64) {
	if c.committed-c.snapshot < every || !c.AllCommitted() || c.phase != phaseActive || c.isSaving() {
		return
	}
	if state := c.grain.Freeze(); state != nil {
		snap := c.SnapshotPosition()
		c.snapshot = snap.Seq // prevents concurrent saves; the next checkpoint makes up for a failure
		fence := c.fence
		c.saveInOrder(func() {
			ctx, cancel := context.WithTimeout(context.Background(), loadTimeout)
			defer cancel()
			c.reportSave(fence, c.saveInBackground(ctx, fence, snap, state))
		})
	}
}

// replaceTimeout lets a snapshot write all pages of a large knowledge base.
const replaceTimeout = 5 * time.Minute

// ReplaceSnapshot saves the decided state as soon as it is committed, and calls done on any goroutine. After a success,
// the store has nothing of any earlier snapshot.
func (c *Core) ReplaceSnapshot(ctx context.Context, state *Frozen, done func(error)) {
	if state.Parts == nil {
		state.Parts = []kb.Part{} // deletes those that an interrupted save has left
	}

	// The save takes its turn now: one of a later state must not run first.
	fence, at := c.fence, storeapi.Snapshot{Seq: c.head, Hash: c.hash}
	committed := make(chan error, 1)
	c.AfterCommitted(func(err error) { committed <- err })

	c.saveInOrder(func() {
		ctx, cancel := context.WithTimeout(ctx, replaceTimeout)
		defer cancel()

		var err error
		select {
		case err = <-committed:
		case <-ctx.Done():
			err = ctx.Err()
		}

		if err == nil {
			err = c.saveInBackground(ctx, fence, at, state)
		}
		done(err)
	})
}

// isSaving reports whether a background save has yet to end. Checkpoints would otherwise pile up behind a slow one.
func (c *Core) isSaving() bool {
	select {
	case <-c.lastSave:
		return false
	default:
		return c.lastSave != nil
	}
}

// saveInOrder runs a save in the background, after the earlier ones. A slow one could otherwise store a page that an
// erasure has just replaced.
func (c *Core) saveInOrder(save func()) {
	previous, finished := c.lastSave, make(chan struct{})
	c.lastSave = finished

	go func() {
		defer close(finished)
		if previous != nil {
			<-previous
		}
		save()
	}()
}

// MarkJournalErased records that the journal is erased up to seq, leaving only a snapshot.
func (c *Core) MarkJournalErased(seq int64) {
	c.snapshot, c.wakeSet, c.wakeDue = seq, false, time.Time{}
}
