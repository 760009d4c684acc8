package rewind

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
)

// Store is the database after the failover.
type Store interface {
	Owner(ctx context.Context, id storeapi.Identity) (storeapi.Owner, error)
	Events(ctx context.Context, id storeapi.Identity, after int64, limit int) ([]storeapi.Event, error)
	PutAccesses(ctx context.Context, list []storeapi.Access) error
}

// Env is the node that carries out a recovery.
type Env struct {
	Store   Store
	Tenants grain.Asker
	Logger  *slog.Logger
}

// Recovery holds the repair work after one failover. Its steps keep their progress, so each can be retried after
// an error, also with another Env. It is not safe for concurrent use.
type Recovery struct {
	env      Env
	todo     suspects
	survived map[storeapi.Identity]int64 // the last revision that the database kept
	report   Report
}

// NewRecovery prepares the recovery of l. beat is the node's last heartbeat that the database still has.
func NewRecovery(l *Ledger, beat int64) *Recovery {
	return &Recovery{todo: l.since(beat), survived: make(map[storeapi.Identity]int64)}
}

// Revoke re-applies the lost revocations and suspensions. A tenant that is unavailable does not
// hold up the others.
func (r *Recovery) Revoke(ctx context.Context, env Env) error {
	r.env = env
	failed := make(map[string]error)
	r.todo.changes = slices.DeleteFunc(r.todo.changes, func(c change) bool {
		if failed[c.tenant] == nil {
			failed[c.tenant] = r.revoke(ctx, c)
		}
		return failed[c.tenant] == nil
	})
	if len(r.todo.changes) > 0 {
		return failed[r.todo.changes[0].tenant]
	}
	return nil
}

func (r *Recovery) revoke(ctx context.Context, c change) error {
	id := storeapi.Identity{Kind: grain.KindTenant, Tenant: c.tenant, ID: c.tenant}
	if _, known := r.todo.heads[id]; known { // otherwise the change may be lost, and repeating it is safe
		if kept, err := r.survivor(ctx, id); err != nil || c.seq <= kept {
			return err
		}
	}
	applied, err := r.reapply(ctx, c)
	switch {
	case errors.Is(err, errRefused):
		r.env.Logger.Error("failed to re-apply a lost revocation",
			"tenant", c.tenant, "subject", subjectOf(c.event), "error", err)
	case err != nil:
		return err
	case applied:
		r.report.Reapplied++
		r.env.Logger.Warn("re-applied a lost revocation", "tenant", c.tenant, "subject", subjectOf(c.event))
	}
	return nil
}

// survivor returns the last revision of a journal that survived. Later events, which other nodes
// may have committed since, are told apart by their time.
func (r *Recovery) survivor(ctx context.Context, id storeapi.Identity) (int64, error) {
	if kept, ok := r.survived[id]; ok {
		return kept, nil
	}
	had := r.todo.heads[id]
	owner, err := r.env.Store.Owner(ctx, id)
	if err != nil && !errors.Is(err, storeapi.ErrNotFound) {
		return 0, err
	}
	kept := min(had.seq, owner.Head)
	for ; kept > owner.Erased; kept-- {
		events, err := r.env.Store.Events(ctx, id, kept-1, 1)
		if err != nil && !errors.Is(err, storeapi.ErrCorrupt) {
			return 0, err
		}
		if len(events) == 0 || !events[0].Time.After(had.time) {
			break
		}
	}
	r.survived[id] = kept
	return kept, nil
}

// Assess ships the lost audit records again, and returns what else was lost. Call it after Revoke.
func (r *Recovery) Assess(ctx context.Context, env Env) (Report, error) {
	r.env = env
	for len(r.todo.accesses) > 0 {
		if err := env.Store.PutAccesses(ctx, r.todo.accesses[0]); err != nil {
			return Report{}, err
		}
		r.todo.accesses = r.todo.accesses[1:]
	}
	report := r.report
	for id, had := range r.todo.heads {
		kept, err := r.survivor(ctx, id)
		if err != nil {
			return Report{}, err
		}
		if kept < had.seq {
			loss := Loss{Tenant: id.Tenant, First: kept + 1, Last: had.seq}
			if id.Kind == grain.KindKB {
				loss.KnowledgeBase = id.ID
			}
			report.Losses = append(report.Losses, loss)
		}
	}
	slices.SortFunc(report.Losses, func(a, b Loss) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.KnowledgeBase, b.KnowledgeBase))
	})
	report.Journals = len(report.Losses)
	return report, nil
}
