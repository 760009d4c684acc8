package rewind

import (
	"context"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/storage/postgres"
)

// recoveryPoll is the first retry delay of a recovery, and the interval between checks of the other nodes'.
const recoveryPoll = 100 * time.Millisecond

// Failover is the unfinished work that one replaced database leaves to a node. It outlives the node's
// parts, which are rebuilt after each failover.
type Failover struct {
	handover postgres.Handover
	ledger   *Ledger

	recovery *Recovery // nil until the database has been asked for its last heartbeat
	beat     int64     // the last heartbeat that survived
	beatTime time.Time
	done     bool
}

// NewFailover returns the work for a node that had written what the ledger remembers.
func NewFailover(handover postgres.Handover, ledger *Ledger) *Failover {
	return &Failover{handover: handover, ledger: ledger}
}

// IsDone reports whether the recovery has finished. Call it only while no [Runner] runs.
func (f *Failover) IsDone() bool { return f.done }

// Runner carries out the recoveries of a node that has rejoined its cluster.
type Runner struct {
	env       Env
	node      string
	database  *postgres.Store
	failovers []*Failover
	revoked   chan struct{} // closed when this node has re-applied its revocations
}

// NewRunner returns the runner for the named node.
func NewRunner(env Env, node string, database *postgres.Store, failovers []*Failover) *Runner {
	return &Runner{
		env:       env,
		node:      node,
		database:  database,
		failovers: failovers,
		revoked:   make(chan struct{}),
	}
}

// Run returns when all recoveries are done, or ctx ends. Revocations come first, because the API waits for them.
func (r *Runner) Run(ctx context.Context) {
	r.retryForEach(ctx, r.reapplyRevocations)
	close(r.revoked)

	r.retryForEach(ctx, r.reportLosses)
}

// AwaitRevocations returns when all nodes have re-applied their revocations, or ctx ends.
func (r *Runner) AwaitRevocations(ctx context.Context) {
	select {
	case <-r.revoked:
	case <-ctx.Done():
	}

	for ctx.Err() == nil {
		if others, err := r.database.Recovering(ctx); err == nil && len(others) == 0 {
			return
		}
		_ = ctxtime.Sleep(ctx, recoveryPoll) // the loop checks the context
	}
}

// retryForEach takes one step of each recovery, until it succeeds or ctx ends.
func (r *Runner) retryForEach(ctx context.Context, step func(context.Context, *Failover) error) {
	for _, f := range r.failovers {
		delays := backoff.Exponential{Initial: recoveryPoll, Max: time.Minute}
		for failures := 0; ctx.Err() == nil; failures++ {
			err := step(ctx, f)
			if err == nil || ctx.Err() != nil {
				break
			}

			r.env.Logger.Warn("recovery after a database failover is incomplete; retrying", "error", err)
			_ = ctxtime.Sleep(ctx, delays.Delay(failures)) // the loop checks the context
		}
	}
}

func (r *Runner) reapplyRevocations(ctx context.Context, f *Failover) (err error) {
	if f.recovery == nil {
		if f.beat, f.beatTime, err = r.database.SurvivingBeat(ctx, f.handover); err != nil {
			return err
		}
		f.recovery = NewRecovery(f.ledger, f.beat)
	}

	if err := f.recovery.Revoke(ctx, r.env); err != nil {
		return err
	}
	return r.database.Recovered(ctx, f.handover)
}

// reportLosses logs what the database has lost, and stores that as a report for operators.
func (r *Runner) reportLosses(ctx context.Context, f *Failover) error {
	report, err := f.recovery.Assess(ctx, r.env)
	if err != nil {
		return err
	}

	nothingLost := f.beat >= f.handover.Beat && report.Journals == 0
	if nothingLost {
		r.env.Logger.Info("rejoined the cluster; the database has all writes of this node")
	} else if err := r.storeReport(ctx, f, report); err != nil {
		return err
	}

	// Release the ledger's memory: the node keeps the Failover until it stops.
	*f = Failover{done: true}
	return nil
}

func (r *Runner) storeReport(ctx context.Context, f *Failover, report Report) error {
	report.Node = r.node
	report.From = f.handover.BeatTime
	report.To = f.beatTime

	encoded, err := report.Encode()
	if err != nil {
		return err
	}
	if err := r.database.PutRewindReport(ctx, f.handover, encoded); err != nil {
		return err
	}

	r.env.Logger.Error("the database went back in time", "detail", report.String())
	for _, l := range report.Losses {
		r.env.Logger.Error("committed revisions were lost",
			"tenant", l.Tenant, "knowledge_base", l.KnowledgeBase, "first", l.First, "last", l.Last)
	}
	return nil
}
