package grain

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// The progress belongs to no tenant. A backup of an earlier release lacks it, so its restore gets the pass too.
	progressTenant = storeapi.StoreKeys
	progressTTL    = 10 * 365 * 24 * time.Hour

	ownersPage = 100

	upgradePoll = 2 * time.Second
	// upgradeSettle lets all nodes learn that the upgrade is finished. Until then, they write as the earlier release did.
	upgradeSettle = 30 * time.Second
	// takeoverPoll is how often the other nodes look whether the pass has become theirs.
	takeoverPoll = 30 * time.Second
)

// An UpgradePass converts what earlier releases have stored. It visits each grain of the store once, on one node, when
// the upgrade to its feature is finished. It resumes after a restart.
type UpgradePass struct {
	Core      *Config
	Directory storeapi.Directory
	Progress  storeapi.TTLStore

	Key     string // under which its progress is stored
	Feature kb.Feature
	Failure string // is logged before a retry

	// Visit may be called again for a grain.
	Visit func(context.Context, storeapi.Owner) error
	// Finish is called on the node that completes the pass.
	Finish func()
}

// passProgress is the stored position of a pass.
type passProgress struct {
	After storeapi.Identity `json:"after,omitzero"`
	Done  bool              `json:"done,omitempty"`
}

// Run returns when some node has finished the pass, or when ctx ends.
func (p UpgradePass) Run(ctx context.Context) {
	var delay time.Duration
	for !p.Core.Allows(p.Feature) {
		if ctxtime.Sleep(ctx, upgradePoll) != nil {
			return
		}
		delay = upgradeSettle
	}

	retry := backoff.Exponential{Initial: 5 * time.Second, Max: time.Hour}
	for failures := 0; ctxtime.Sleep(ctx, delay) == nil; {
		switch done, err := p.resume(ctx); {
		case done || ctx.Err() != nil:
			return
		case err != nil:
			p.Core.Logger.Warn(p.Failure, "error", err)
			delay = retry.Delay(failures)
			failures++
		default:
			delay = takeoverPoll
		}
	}
}

// resume continues the pass if it is this node's. Two nodes that both think so only waste time.
func (p UpgradePass) resume(ctx context.Context) (done bool, err error) {
	at, err := p.loadProgress(ctx)
	placedLike := storeapi.Identity{Kind: KindTenant, Tenant: progressTenant, ID: progressTenant}
	_, isOurs := p.Core.Owner.Claim(placedLike)
	if err != nil || at.Done || !isOurs {
		return at.Done, err
	}

	// A grain that fails must not keep the others waiting, but the stored position stays before it.
	var failure error
	for !at.Done {
		owners, err := p.Directory.Owners(ctx, storeapi.OwnerQuery{After: at.After, Limit: ownersPage})
		if err != nil {
			return false, err
		}

		for _, owner := range owners {
			if err := p.Visit(ctx, owner); err != nil && failure == nil {
				failure = fmt.Errorf("%s: %w", owner.Identity, err)
			}
			at.After = owner.Identity
		}

		if len(owners) < ownersPage {
			at = passProgress{Done: true}
		}
		if failure == nil {
			failure = p.saveProgress(ctx, at)
		}
	}

	if failure == nil {
		p.Finish()
	}
	return failure == nil, failure
}

func (p UpgradePass) loadProgress(ctx context.Context) (at passProgress, err error) {
	data, err := p.Progress.GetEntry(ctx, progressTenant, p.Key)
	if errors.Is(err, storeapi.ErrNotFound) {
		return passProgress{}, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &at)
	}
	return at, err
}

func (p UpgradePass) saveProgress(ctx context.Context, at passProgress) error {
	data, err := json.Marshal(at)
	if err != nil {
		return err
	}
	return p.Progress.PutEntry(ctx, progressTenant, p.Key, data, progressTTL)
}
