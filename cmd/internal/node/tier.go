package node

import (
	"cmp"
	"context"
	"fmt"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
)

// NewInstallationTier is the default tier of a new store. A development server has it too, so that what fitted
// in a trial fits in production.
const NewInstallationTier = settings.TierEnterprise

// storedTierName is the record of the store's default tier. It is among the server's secrets, because those are
// written once for all nodes, and are part of every backup.
const storedTierName = "default-tier"

// chooseTier finds the tier of tenants that have none of their own: the configured one, or else the store's.
//
// The store decides, rather than the shipped configuration files, because an upgrade replaces those, and
// `helm template` cannot tell a new installation from an existing one.
func (n *Node) chooseTier(ctx context.Context) error {
	stored, err := n.secrets.Get(ctx, storedTierName, func() ([]byte, error) {
		// A store with tenants but without the record comes from a release whose default was starter.
		used, err := n.store.Owners(ctx, storeapi.OwnerQuery{Limit: 1})
		if len(used) > 0 {
			return []byte(settings.TierStarter), err
		}
		return []byte(NewInstallationTier), err
	})
	if err != nil {
		return fmt.Errorf("read the default tier: %w", err)
	}

	n.tier = settings.Tier(cmp.Or(n.cfg.Tier, string(stored)))
	return nil
}
