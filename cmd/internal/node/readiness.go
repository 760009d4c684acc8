package node

import (
	"context"
	"errors"
	"slices"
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
	if n.cfg.shared() {
		if n.cluster.View().Version == 0 {
			return errors.New("waiting for the cluster view")
		}
		return nil
	}
	_, err := n.store.DueWakeups(ctx, time.Time{}, 1)
	return err
}

// isDatabaseWritable reports whether the database has accepted a heartbeat within the last lease.
func (n *Node) isDatabaseWritable() bool {
	since := n.lineage.failingSince.Load()
	return since == nil || time.Since(*since) < n.cfg.timing().TTL
}

// failingGrains lists the grains that this node cannot load or write; see [grain.Failures.List].
func (n *Node) failingGrains() (ids []string, stuck bool) {
	var since time.Time
	if at := n.lineage.recoveredAt.Load(); at != nil {
		since = *at
	}
	return n.grains.Failures().List(since, time.Now())
}

// writable returns why a member of a cluster cannot load or write grains. Anybody may see the error.
func (n *Node) writable() error {
	if !n.cfg.shared() {
		return nil
	}
	if !n.isDatabaseWritable() || n.database.Replaced().Err() != nil {
		return errors.New("the database does not accept writes")
	}
	if _, stuck := n.failingGrains(); stuck {
		return errors.New("the database rejects loads or commits")
	}
	return nil
}

// awaitTakeover keeps the API of a copy closed while its view still lists the original's nodes, whose
// leases have to expire first. It waits for three leases at most.
func (n *Node) awaitTakeover(ctx context.Context) error {
	if !n.cfg.shared() || !n.pause.isPaused() {
		return nil
	}
	wait, cancel := context.WithTimeout(ctx, 3*n.cfg.timing().TTL)
	defer cancel()
	for wait.Err() == nil {
		if !slices.ContainsFunc((&operators{n}).describeAll(wait), (*peer).unanswered) {
			break
		}
		_ = ctxtime.Sleep(wait, recoveryPoll) // the loop checks the context
	}
	return ctx.Err()
}
