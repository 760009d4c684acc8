package actors

import (
	"context"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

const (
	indexUpgradePoll = 100 * time.Millisecond
	// indexUpgradeTimeout is how long one knowledge base may keep the others waiting.
	indexUpgradeTimeout = 30 * time.Minute
)

// HandOverRescoringVectors has the indexes of earlier releases store their rescoring vectors in rows, one at a time.
// Each does that anyway after its first load. But an idle one may not be loaded for months, and re-encryption drops it.
// It returns when all are done, or when ctx ends.
func (g *Grains) HandOverRescoringVectors(ctx context.Context) {
	if g.cfg.Rescorer == nil {
		return
	}

	var visited int
	grain.UpgradePass{
		Core:      g.core,
		Directory: g.cfg.Directory,
		Progress:  g.cfg.TTLStore,
		Key:       "rescoring",
		Feature:   kb.FeatureRescoringRows,
		Failure:   "failed to store the rescoring vectors of an earlier release; will retry",

		Visit: func(ctx context.Context, owner storeapi.Owner) error {
			if owner.Identity.Kind != grain.KindKB {
				return nil
			}
			visited++
			return g.awaitIndexUpgrade(ctx, owner.Identity, kbindex.WakeHandOver)
		},
		Finish: func() {
			if visited > 0 {
				g.cfg.Logger.Info("stored the rescoring vectors of earlier releases")
			}
		},
	}.Run(ctx)
}

// ConvertShards has the large indexes of earlier releases rewritten in blocks, one at a time, so that no search has to
// load one. It returns when all are done, or when ctx ends.
func (g *Grains) ConvertShards(ctx context.Context) {
	var converted int
	grain.UpgradePass{
		Core:      g.core,
		Directory: g.cfg.Directory,
		Progress:  g.cfg.TTLStore,
		Key:       "shards",
		Feature:   kb.FeatureShardBlocks,
		Failure:   "failed to convert the index of an earlier release; will retry",

		Visit: func(ctx context.Context, owner storeapi.Owner) error {
			if owner.Identity.Kind != grain.KindKB {
				return nil
			}
			if isOld, err := kbindex.HasPagedShards(ctx, g.core.Store, owner.Identity); err != nil || !isOld {
				return err
			}

			converted++
			return g.awaitIndexUpgrade(ctx, owner.Identity, kbindex.WakeConversion)
		},
		Finish: func() {
			if converted > 0 {
				g.cfg.Logger.Info("converted the large indexes of earlier releases", "indexes", converted)
			}
		},
	}.Run(ctx)
}

// awaitIndexUpgrade asks a knowledge base until it is done, because a large one takes longer than any call may.
func (g *Grains) awaitIndexUpgrade(ctx context.Context, id storeapi.Identity, key string) error {
	ctx, cancel := context.WithTimeout(ctx, indexUpgradeTimeout)
	defer cancel()

	for {
		_, err := grain.AskKB(ctx, g.cfg.Asker, id.Tenant, id.ID, &nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Wake{Wake: &nodev1.Wake{Keys: []string{key}}},
		})
		if !apierror.Is(err, apierror.ReasonBusy) {
			return err
		}

		if err := ctxtime.Sleep(ctx, indexUpgradePoll); err != nil {
			return err
		}
	}
}
