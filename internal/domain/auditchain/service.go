package auditchain

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Service is the server's audit log service. It serves queries, exports and verification, and creates
// checkpoints periodically. It is safe for concurrent use.
type Service struct {
	Store  Store
	Signer *Signer
	Logger *slog.Logger
	// Owns reports whether this node creates a tenant's checkpoints; nil means all tenants. If two
	// nodes both do, they only duplicate work.
	Owns func(tenant string) bool
	// Retention is the retention period of access records and checkpoints; 0 means forever.
	Retention time.Duration
	// MayCompact reports whether all nodes can read compacted records; nil means that they can.
	MayCompact func() bool

	made, failed, broken atomic.Int64
}

// Stats are the counters since the start.
type Stats struct {
	Made   int64 // runs that created a checkpoint or found it up to date
	Failed int64 // store errors
	Broken int64 // refused because the audit log contradicts the last checkpoint
}

// Stats reads the counters.
func (d *Service) Stats() Stats {
	return Stats{Made: d.made.Load(), Failed: d.failed.Load(), Broken: d.broken.Load()}
}

func (d *Service) maker() *Checkpointer { return &Checkpointer{Store: d.Store, Signer: d.Signer} }

// Accesses lists records.
func (d *Service) Accesses(ctx context.Context, q storeapi.AccessQuery) ([]storeapi.Access, error) {
	return d.Store.Accesses(ctx, q)
}

// Checkpoint returns the last checkpoint. With refresh it first creates one if anything changed.
// An audit log that contradicts its last checkpoint gets no new one.
func (d *Service) Checkpoint(ctx context.Context, tenant string, refresh bool) (storeapi.Checkpoint, bool, error) {
	if refresh {
		return d.makeCheckpoint(ctx, tenant)
	}
	return Last(ctx, d.Store, tenant)
}

// Export streams an export line by line.
func (d *Service) Export(ctx context.Context, tenant string, data bool, emit func(line []byte) error) error {
	return Export(ctx, d.Store, d.Signer.Public(), tenant, data, func(i Item) error {
		line, err := json.Marshal(i)
		if err != nil {
			return err
		}
		return emit(append(line, '\n'))
	})
}

// Verify verifies the tenant's stored audit log.
func (d *Service) Verify(ctx context.Context, tenant string, progress func(items int64) error) (*Report, error) {
	v := NewVerifier(d.Signer.Public())
	err := Export(ctx, d.Store, d.Signer.Public(), tenant, true, func(i Item) error {
		v.Add(i)
		return progress(v.items)
	})
	if err != nil {
		return nil, err
	}
	return v.Report(), nil
}

// PublicKeys are the keys that checkpoints are verified with.
func (d *Service) PublicKeys() (string, error) {
	text, err := d.Signer.Public().PEM()
	return string(text), err
}

func (d *Service) makeCheckpoint(ctx context.Context, tenant string) (storeapi.Checkpoint, bool, error) {
	c, ok, err := d.maker().Make(ctx, tenant)
	if err != nil {
		d.reportFailure(ctx, tenant, err)
	} else {
		d.made.Add(1)
	}
	return c, ok, err
}

// reportFailure counts and logs an error.
func (d *Service) reportFailure(ctx context.Context, tenant string, err error) {
	switch {
	case errors.Is(err, storeapi.ErrChain):
		d.broken.Add(1)
		d.Logger.Error(
			"tenant's audit log does not match its last checkpoint; signing and retention are paused; run granary audit verify",
			"tenant",
			tenant,
			"error",
			err,
		)
	case ctx.Err() == nil:
		d.failed.Add(1)
		d.Logger.Warn("failed to create an audit log checkpoint", "tenant", tenant, "error", err)
	}
}

// Later returns the start times of up to 100 later tenants with the same name.
func (d *Service) Later(ctx context.Context, tenant string) ([]time.Time, error) {
	const most = 100
	page, err := d.Store.AuditTenants(ctx, storeapi.LaterAuditScopes(tenant), most)
	var out []time.Time
	for _, scope := range page {
		name, since := storeapi.ParseAuditScope(scope)
		if name != tenant || since.IsZero() {
			break
		}
		out = append(out, since)
	}
	return out, err
}

// Run makes checkpoints of all tenants of this node until ctx ends.
func (d *Service) Run(ctx context.Context, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	var retire <-chan time.Time
	if d.Retention > 0 {
		t := time.NewTicker(min(max(d.Retention/50, time.Minute), 6*time.Hour))
		defer t.Stop()
		retire = t.C
	}
	for {
		select {
		case <-tick.C:
			d.CheckpointAll(ctx)
		case <-retire:
			d.Retire(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// CheckpointAll creates the checkpoints that are due.
func (d *Service) CheckpointAll(ctx context.Context) {
	d.eachTenant(ctx, func(tenant string) { _, _, _ = d.makeCheckpoint(ctx, tenant) }) // counted and logged
}

// RunCompaction compacts the records of this node's tenants until ctx ends. It is separate from
// [Service.Run], so that a large backlog delays no checkpoint.
func (d *Service) RunCompaction(ctx context.Context, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			d.CompactAll(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// CompactAll compacts the records that are due.
func (d *Service) CompactAll(ctx context.Context) {
	if d.MayCompact != nil && !d.MayCompact() {
		return
	}
	d.eachTenant(ctx, func(tenant string) {
		switch err := d.maker().Compact(ctx, tenant); {
		case errors.Is(err, storeapi.ErrChain):
			d.Logger.Warn("audit records that fail verification are not compacted; run granary audit verify",
				"tenant", tenant, "error", err)
		case err != nil && ctx.Err() == nil:
			d.Logger.Warn("failed to compact the audit log", "tenant", tenant, "error", err)
		}
	})
}

// Retire removes records that are older than the retention period.
func (d *Service) Retire(ctx context.Context) {
	maker, before := d.maker(), time.Now().Add(-d.Retention)
	d.eachTenant(ctx, func(tenant string) {
		for more := true; more && ctx.Err() == nil; {
			var err error
			if more, err = maker.Retire(ctx, tenant, before); err != nil {
				d.reportFailure(ctx, tenant, err)
				return
			}
		}
	})
}

// eachTenant visits the tenants that this node is responsible for.
func (d *Service) eachTenant(ctx context.Context, do func(tenant string)) {
	visit := func(tenant string) {
		if name, _ := storeapi.ParseAuditScope(tenant); d.Owns == nil || d.Owns(name) {
			do(tenant)
		}
	}
	visit("")
	for after := ""; ctx.Err() == nil; {
		page, err := d.Store.AuditTenants(ctx, after, pageSize)
		if err != nil {
			if ctx.Err() == nil {
				d.failed.Add(1)
				d.Logger.Warn("failed to list the tenants of the audit log", "error", err)
			}
			return
		}
		for _, tenant := range page {
			if after = tenant; ctx.Err() == nil {
				visit(tenant)
			}
		}
		if len(page) < pageSize {
			return
		}
	}
}
