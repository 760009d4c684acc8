package actors

import (
	"cmp"
	"context"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

const (
	backfillPage = 1000
	// upgradePoll is how often the backfill looks whether an upgrade is finished.
	upgradePoll = 2 * time.Second
)

// BackfillStorage adds to usage reports what earlier releases have stored. A grain commits its bytes only when they
// change, so an idle one has to be asked once. It returns when all have answered, or when ctx ends. Several nodes may
// run it at the same time.
func (g *Grains) BackfillStorage(ctx context.Context) {
	for !g.core.Allows(kb.FeatureStorageHistory) {
		if ctxtime.Sleep(ctx, upgradePoll) != nil {
			return
		}
	}

	retry := backoff.Exponential{Initial: 5 * time.Second, Max: time.Hour}
	for failures := 0; ; failures++ {
		err := g.backfillAll(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}

		g.cfg.Logger.Warn("failed to add existing storage to usage reports; will retry", "error", err)
		if ctxtime.Sleep(ctx, retry.Delay(failures)) != nil {
			return
		}
	}
}

// backfillAll asks one grain at a time, because each has to be loaded. It goes on after a grain fails, and returns the
// first failure.
func (g *Grains) backfillAll(ctx context.Context) (failure error) {
	var after storeapi.Identity
	for {
		page, err := g.cfg.Usage.StorageHolders(ctx, after, backfillPage)
		if err != nil {
			return err
		}

		for _, holder := range page {
			if holder.Unrecorded && ctx.Err() == nil {
				failure = cmp.Or(failure, g.recordStorage(ctx, holder.Identity))
			}
			after = holder.Identity
		}

		if len(page) < backfillPage {
			return failure
		}
	}
}

func (g *Grains) recordStorage(ctx context.Context, id storeapi.Identity) error {
	if id.Kind == grain.KindTenant {
		_, refusal, err := g.core.AskTenant(ctx, id.Tenant, &nodev1.TenantCall{
			Operation: &nodev1.TenantCall_RecordStorage{RecordStorage: &nodev1.RecordStorage{}},
		})
		return cmp.Or(err, refusal)
	}

	_, err := grain.AskKB(ctx, g.cfg.Asker, id.Tenant, id.ID, &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_RecordStorage{RecordStorage: &nodev1.RecordStorage{}},
	})
	return err
}
