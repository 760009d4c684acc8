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
	handOverPoll = 100 * time.Millisecond
	// handOverTimeout is how long one knowledge base may keep the others waiting.
	handOverTimeout = 30 * time.Minute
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
			return g.awaitHandOver(ctx, owner.Identity)
		},
		Finish: func() {
			if visited > 0 {
				g.cfg.Logger.Info("stored the rescoring vectors of earlier releases")
			}
		},
	}.Run(ctx)
}

// awaitHandOver asks a knowledge base until it is done, because a large one takes longer than any call may.
func (g *Grains) awaitHandOver(ctx context.Context, id storeapi.Identity) error {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()

	for {
		_, err := grain.AskKB(ctx, g.cfg.Asker, id.Tenant, id.ID, &nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Wake{Wake: &nodev1.Wake{Keys: []string{kbindex.WakeHandOver}}},
		})
		if !apierror.Is(err, apierror.ReasonBusy) {
			return err
		}

		if err := ctxtime.Sleep(ctx, handOverPoll); err != nil {
			return err
		}
	}
}
