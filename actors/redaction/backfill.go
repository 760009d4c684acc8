package redaction

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// WakeBackfill is the key of the wake call with which a [Backfill] has a knowledge base replace its snapshot and index
// its journal. Only the owner can write those. It replies once the snapshot is stored.
const WakeBackfill = "redaction"

const (
	// The progress belongs to no tenant. A backup of an earlier release lacks it, so its restore is redacted too.
	progressTenant = storeapi.StoreKeys
	progressKey    = "redaction"
	progressTTL    = 10 * 365 * 24 * time.Hour

	ownersPage = 100

	upgradePoll = 2 * time.Second
	// upgradeSettle lets all nodes learn that the upgrade is finished. Until then, they erase without redacting.
	upgradeSettle = 30 * time.Second
	// takeoverPoll is how often the other nodes look whether the backfill has become theirs.
	takeoverPoll    = 30 * time.Second
	snapshotTimeout = 5 * time.Minute
)

// Backfill redacts what was erased by earlier releases, or while an upgrade could still be rolled back. It reads each
// journal of the store once.
type Backfill struct {
	Redactor  Redactor
	Core      *grain.Config
	Directory storeapi.Directory
	Progress  storeapi.TTLStore
}

// progress is the stored position of a backfill.
type progress struct {
	After storeapi.Identity `json:"after,omitzero"`
	Done  bool              `json:"done,omitempty"`
}

// Run returns when some node has finished the backfill, or when ctx ends.
func (b Backfill) Run(ctx context.Context) {
	var delay time.Duration
	for !b.Core.Allows(kb.FeatureRedaction) {
		if ctxtime.Sleep(ctx, upgradePoll) != nil {
			return
		}
		delay = upgradeSettle
	}

	retry := backoff.Exponential{Initial: 5 * time.Second, Max: time.Hour}
	for failures := 0; ctxtime.Sleep(ctx, delay) == nil; {
		switch done, err := b.resume(ctx); {
		case done || ctx.Err() != nil:
			return
		case err != nil:
			b.Core.Logger.Warn("failed to redact earlier erasures; will retry", "error", err)
			delay = retry.Delay(failures)
			failures++
		default:
			delay = takeoverPoll
		}
	}
}

// resume continues the backfill if it is this node's. Two nodes that both think so only waste time.
func (b Backfill) resume(ctx context.Context) (done bool, err error) {
	at, err := b.loadProgress(ctx)
	placedLike := storeapi.Identity{Kind: grain.KindTenant, Tenant: progressTenant, ID: progressTenant}
	_, isOurs := b.Core.Owner.Claim(placedLike)
	if err != nil || at.Done || !isOurs {
		return at.Done, err
	}

	// A grain that fails must not keep the others waiting, but the stored position stays before it.
	var failure error
	var redacted int
	for !at.Done {
		owners, err := b.Directory.Owners(ctx, storeapi.OwnerQuery{After: at.After, Limit: ownersPage})
		if err != nil {
			return false, err
		}

		for _, owner := range owners {
			n, err := b.redactGrain(ctx, owner)
			if err != nil && failure == nil {
				failure = fmt.Errorf("%s: %w", owner.Identity, err)
			}
			redacted += n
			at.After = owner.Identity
		}

		if len(owners) < ownersPage {
			at = progress{Done: true}
		}
		if failure == nil {
			failure = b.saveProgress(ctx, at)
		}
	}

	if failure == nil && redacted > 0 {
		b.Core.Logger.Info("redacted earlier erasures", "erasures", redacted)
	}
	return failure == nil, failure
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

func (b Backfill) loadProgress(ctx context.Context) (at progress, err error) {
	data, err := b.Progress.GetEntry(ctx, progressTenant, progressKey)
	if errors.Is(err, storeapi.ErrNotFound) {
		return progress{}, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &at)
	}
	return at, err
}

func (b Backfill) saveProgress(ctx context.Context, at progress) error {
	data, err := json.Marshal(at)
	if err != nil {
		return err
	}
	return b.Progress.PutEntry(ctx, progressTenant, progressKey, data, progressTTL)
}
