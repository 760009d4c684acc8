package node

import (
	"context"
	"encoding/json"
	"time"

	"granary.dev/granary/cmd/internal/rewind"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/storage/postgres"
)

// recovery is the work that one replaced database leaves to a node.
type recovery struct {
	handover postgres.Handover
	ledger   *rewind.Ledger

	work     *rewind.Recovery // nil until the database has been asked for its last heartbeat
	beat     int64
	beatTime time.Time
	done     bool
}

// recoveryPoll is the interval between attempts of a recovery, and between checks of the other nodes'.
const recoveryPoll = 100 * time.Millisecond

// startRecoveries runs the inherited recoveries. To keep revoked credentials out, it holds the
// API back until all nodes have re-applied their revocations, but for one lease at most.
func (n *Node) startRecoveries(ctx context.Context) error {
	if len(n.inherited.recoveries) == 0 {
		return nil
	}
	revoked := make(chan struct{})
	n.beside("recovery", func(ctx context.Context) {
		n.retryRecoveries(ctx, n.revokeAgain)
		close(revoked)
		n.retryRecoveries(ctx, n.reportLosses)
	})
	wait, cancel := context.WithTimeout(ctx, n.cfg.timing().TTL)
	defer cancel()
	select {
	case <-revoked:
	case <-wait.Done():
	}
	for wait.Err() == nil {
		if others, err := n.database.Recovering(wait); err == nil && len(others) == 0 {
			break
		}
		_ = ctxtime.Sleep(wait, recoveryPoll) // the loop checks the context
	}
	return ctx.Err()
}

// retryRecoveries takes one step of each recovery, until it succeeds or ctx ends.
func (n *Node) retryRecoveries(ctx context.Context, step func(context.Context, *recovery) error) {
	for _, r := range n.inherited.recoveries {
		for delay := recoveryPoll; ctx.Err() == nil; delay = min(2*delay, time.Minute) {
			err := step(ctx, r)
			if err == nil || ctx.Err() != nil {
				break
			}
			n.log.Warn("recovery after a database failover is incomplete; retrying", "error", err)
			_ = ctxtime.Sleep(ctx, delay) // the loop checks the context
		}
	}
}

func (n *Node) recoveryEnv() rewind.Env {
	return rewind.Env{Store: n.store, Tenants: n.asker, Logger: n.log}
}

func (n *Node) revokeAgain(ctx context.Context, r *recovery) (err error) {
	if r.work == nil {
		if r.beat, r.beatTime, err = n.database.SurvivingBeat(ctx, r.handover); err != nil {
			return err
		}
		r.work = rewind.NewRecovery(r.ledger, r.beat)
	}
	if err := r.work.Revoke(ctx, n.recoveryEnv()); err != nil {
		return err
	}
	return n.database.Recovered(ctx, r.handover)
}

func (n *Node) reportLosses(ctx context.Context, r *recovery) error {
	report, err := r.work.Assess(ctx, n.recoveryEnv())
	if err != nil {
		return err
	}
	if r.beat >= r.handover.Beat && report.Journals == 0 {
		n.log.Info("rejoined the cluster; the database has all writes of this node")
	} else {
		report.Node, report.From, report.To = n.cfg.Node, r.handover.BeatTime, r.beatTime
		encoded, err := report.Encode()
		if err == nil {
			err = n.database.PutRewindReport(ctx, r.handover, encoded)
		}
		if err != nil {
			return err
		}
		n.log.Error("the database went back in time", "detail", report.String())
		for _, l := range report.Losses {
			n.log.Error("committed revisions were lost",
				"tenant", l.Tenant, "knowledge_base", l.KnowledgeBase, "first", l.First, "last", l.Last)
		}
	}
	*r = recovery{done: true}
	return nil
}

// rewindHealth adds the reports that no operator has acknowledged.
func (o *operators) rewindHealth(ctx context.Context, h healthReport) {
	if !o.n.cfg.shared() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	stored, _ := o.n.database.RewindReports(ctx) // storeHealth reports an unavailable store
	for _, encoded := range stored {
		var r rewind.Report
		if json.Unmarshal(encoded, &r) == nil {
			h.add(operator.HealthRewound, degraded, r.Node, int64(r.Journals),
				"%s Clear this with granary cluster acknowledge-rewind.", r.String())
		}
	}
}

// AcknowledgeRewind implements operator.Cluster.
func (o *operators) AcknowledgeRewind(ctx context.Context) (int64, error) {
	return o.n.database.DeleteRewindReports(ctx)
}
