package redaction

import (
	"cmp"
	"context"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// WakeBackfill is the key of the wake call with which a [Backfill] has a knowledge base replace its snapshot and index
// its journal. Only the owner can write those. It replies once the snapshot is stored.
const WakeBackfill = "redaction"

const snapshotTimeout = 5 * time.Minute

// Backfill redacts what was erased by earlier releases, or while an upgrade could still be rolled back. It reads each
// journal of the store once.
type Backfill struct {
	Redactor  Redactor
	Core      *grain.Config
	Directory storeapi.Directory
	Progress  storeapi.TTLStore
}

// Run returns when some node has finished the backfill, or when ctx ends.
func (b Backfill) Run(ctx context.Context) {
	redacted := make(map[storeapi.Identity]int)

	grain.UpgradePass{
		Core:      b.Core,
		Directory: b.Directory,
		Progress:  b.Progress,
		Key:       "redaction",
		Feature:   kb.FeatureRedaction,
		Failure:   "failed to redact earlier erasures; will retry",

		Visit: func(ctx context.Context, owner storeapi.Owner) error {
			n, err := b.redactGrain(ctx, owner)
			if n > 0 {
				redacted[owner.Identity] = n // a retry visits it again
			}
			return err
		},
		Finish: func() {
			var all int
			for _, n := range redacted {
				all += n
			}
			if all > 0 {
				b.Core.Logger.Info("redacted earlier erasures", "erasures", all)
			}
		},
	}.Run(ctx)
}

// redactGrain returns the number of erased documents or files in a grain's journal.
func (b Backfill) redactGrain(ctx context.Context, owner storeapi.Owner) (int, error) {
	id, journal := owner.Identity, span{owner.Erased, owner.Head}
	deleted := make(Deletions)
	err := b.Redactor.scan(ctx, id, journal, func(e storeapi.Event) {
		if event.IsDeletion(e.Type) {
			deleted[event.Subject(e.Data)] = e.Seq
		}
	})

	// A tenant's snapshot describes no files. A long journal gets its index now, so that no erasure has to build it.
	isLong := journal.last-journal.after > pageEvents
	if err == nil && id.Kind == grain.KindKB && (len(deleted) > 0 || isLong) {
		err = b.wake(ctx, id)
	}

	// After that snapshot, no load replays the redacted events.
	if err == nil && len(deleted) > 0 {
		err = b.Redactor.redact(ctx, id, deleted, journal)
	}
	return len(deleted), err
}

func (b Backfill) wake(ctx context.Context, id storeapi.Identity) error {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()

	m, err := b.Core.Asker.Ask(ctx, id.Kind, id.Tenant, id.ID, &nodev1.KnowledgeBaseCall{
		Header:    grain.InternalHeader(id.Tenant),
		Operation: &nodev1.KnowledgeBaseCall_Wake{Wake: &nodev1.Wake{Keys: []string{WakeBackfill}}},
	})
	reply, _ := m.(*nodev1.KnowledgeBaseReply)
	return cmp.Or(err, wire.ErrorOf(reply.GetError()))
}
