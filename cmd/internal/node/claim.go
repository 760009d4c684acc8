package node

import (
	"context"

	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/rewind"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/postgres"
)

// claimDatabase detects whether the database is a copy, and starts the heartbeat and ledger that detect a
// rewind.
func (n *Node) claimDatabase(ctx context.Context) error {
	if !n.cfg.isCluster() {
		return nil
	}

	home := rewind.Home{Dir: n.cfg.Data, Node: n.cfg.Node, Running: n.inherited.clusterID}
	w, err := home.Witness()
	if err != nil {
		return err
	}
	w.Installation = n.cfg.Cluster.Installation

	err = n.retryWhileUnreachable(ctx, func() (err error) {
		if n.clusterID, err = n.database.Claim(ctx, w); err == nil {
			err = n.heartbeat.Beat(ctx, n.database)
		}
		return err
	})
	if err != nil {
		return err
	}
	home.Remember(n.clusterID, w, n.log)

	n.ledger = rewind.NewLedger(n.database.Beats)
	n.store = recordedStore{n.store, n.ledger}
	n.spawn("heartbeat", func(ctx context.Context) { n.heartbeat.Run(ctx, n.database, n.cfg.timing().RenewEvery) })

	rewind.WarnOfAsynchronousStandbys(ctx, n.database, n.log)
	return nil
}

// recordedStore records successful writes in a ledger.
type recordedStore struct {
	Store
	ledger *rewind.Ledger
}

// Append implements storeapi.Store.
func (s recordedStore) Append(ctx context.Context, f storeapi.Fence, b storeapi.Batch) error {
	err := s.Store.Append(ctx, f, b)
	if err == nil {
		s.ledger.Appended(f.Identity, b.Events)
	}
	return err
}

// PutAccesses implements storeapi.AuditStore.
func (s recordedStore) PutAccesses(ctx context.Context, list []storeapi.Access) error {
	err := s.Store.PutAccesses(ctx, list)
	if err == nil {
		s.ledger.Shipped(list)
	}
	return err
}

// peerDatabase implements transport.Database.
type peerDatabase struct {
	*postgres.Store
	format *clusterops.Format
}

// Token implements transport.Database.
func (d peerDatabase) Token() string { return d.ServerToken() }

// AcceptsOlderNodes implements transport.Database.
func (d peerDatabase) AcceptsOlderNodes() bool { return !d.format.Allows(kb.FeatureDatabaseTokens) }
