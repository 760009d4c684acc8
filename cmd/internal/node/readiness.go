package node

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
)

// ready reports whether the node can serve reads. A standalone node queries its store. A member of
// a cluster only needs the view, because it can serve stale searches without the database.
func (n *Node) ready(ctx context.Context) error {
	if n.audit != nil {
		switch err := n.audit.Ready(); {
		case errors.Is(err, storeapi.ErrFull):
			return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonAuditUnavailable,
				"no disk space for the audit log: only deletes are accepted")
		case err != nil:
			n.log.Warn("not ready", "error", err)
			return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonAuditUnavailable,
				"the audit log cannot be written: all requests are rejected")
		}
	}
	if n.cfg.isCluster() {
		if n.cluster.View().Version == 0 {
			return errors.New("waiting for the cluster view")
		}
		return nil
	}
	_, err := n.store.DueWakeups(ctx, time.Time{}, 1)
	return err
}

// writable returns why a member of a cluster cannot load or write grains. Anybody may see the error.
func (n *Node) writable() error {
	if !n.cfg.isCluster() {
		return nil
	}
	if !n.isDatabaseWritable() || n.database.Replaced().Err() != nil {
		return errors.New("the database does not accept writes")
	}
	if _, stuck := n.clusterOps.FailingGrains(); stuck {
		return errors.New("the database rejects loads or commits")
	}
	return nil
}

// takeoverPoll is the interval at which awaitTakeover asks the nodes in the view.
const takeoverPoll = 100 * time.Millisecond

// awaitTakeover keeps the API of a copy closed while its view still lists the original's nodes, whose
// leases have to expire first. It waits for three leases at most.
func (n *Node) awaitTakeover(ctx context.Context) error {
	if !n.cfg.isCluster() || !n.pause.IsPaused() {
		return nil
	}
	wait, cancel := context.WithTimeout(ctx, 3*n.cfg.timing().TTL)
	defer cancel()
	for wait.Err() == nil {
		if n.clusterOps.AllNodesRespond(wait) {
			break
		}
		_ = ctxtime.Sleep(wait, takeoverPoll) // the loop checks the context
	}
	return ctx.Err()
}

// isDatabaseWritable reports whether the database has accepted a heartbeat within the last lease.
func (n *Node) isDatabaseWritable() bool { return n.heartbeat.IsWritable(n.cfg.timing().TTL) }
