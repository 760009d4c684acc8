package readiness

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"granary.dev/granary/cluster"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/rewind"
	"granary.dev/granary/gateway/audit"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/postgres"
)

// takeoverPoll is the interval at which AwaitTakeover asks the nodes in the view.
const takeoverPoll = 100 * time.Millisecond

// Checks holds the parts that decide whether a node can serve.
type Checks struct {
	Audit  *audit.Log // nil: the node does not serve the API
	Store  storeapi.Store
	Logger *slog.Logger

	// Database is nil on a single node, which does not use the fields after it.
	Database   *postgres.Store
	Cluster    *cluster.Node
	Operations *clusterops.Service
	Heartbeat  *rewind.Heartbeat
	Pause      *rewind.Pause
	Lease      time.Duration
}

// Ready reports whether the node can serve reads. A standalone node queries its store, and returns the store's error. A
// member of a cluster only needs the view, because it can serve stale searches without the database.
func (c *Checks) Ready(ctx context.Context) error {
	if err := c.checkAuditLog(); err != nil {
		return err
	}

	if c.Database == nil {
		_, err := c.Store.DueWakeups(ctx, time.Time{}, 1)
		return err
	}
	if c.Cluster.View().Version == 0 {
		return errors.New("waiting for the cluster view")
	}
	return nil
}

func (c *Checks) checkAuditLog() error {
	if c.Audit == nil {
		return nil
	}

	switch err := c.Audit.Ready(); {
	case errors.Is(err, storeapi.ErrFull):
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonAuditUnavailable,
			"no disk space for the audit log: only deletes are accepted")
	case err != nil:
		c.Logger.Warn("not ready", "error", err)
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonAuditUnavailable,
			"the audit log cannot be written: all requests are rejected")
	}
	return nil
}

// Writable returns why a member of a cluster cannot load or write grains.
func (c *Checks) Writable() error {
	if c.Database == nil {
		return nil
	}

	if !c.Heartbeat.IsWritable(c.Lease) || c.Database.Replaced().Err() != nil {
		return errors.New("the database does not accept writes")
	}
	if _, stuck := c.Operations.FailingGrains(); stuck {
		return errors.New("the database rejects loads or commits")
	}
	return nil
}

// AwaitTakeover keeps the API of a copy closed while its view still lists the original's nodes, whose leases have to
// expire first. It waits for three leases at most.
func (c *Checks) AwaitTakeover(ctx context.Context) error {
	if c.Database == nil || !c.Pause.IsPaused() {
		return nil
	}

	wait, cancel := context.WithTimeout(ctx, 3*c.Lease)
	defer cancel()

	for wait.Err() == nil && !c.Operations.AllNodesRespond(wait) {
		_ = ctxtime.Sleep(wait, takeoverPoll) // the loop checks the context
	}
	return ctx.Err()
}
