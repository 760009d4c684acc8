package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// Beats returns the number of heartbeats begun so far. The WAL is linear, so a write that was
// acknowledged before beat n began survives in every database that has beat n.
func (s *Store) Beats() int64 { return s.anchor.sent.Load() }

// Heartbeat writes the next beat, and returns the number of unacknowledged rewind reports. It cuts
// the store off if the database lacks the previous beat, or belongs to another cluster now. Call it
// after Claim, from one goroutine.
func (s *Store) Heartbeat(ctx context.Context) (reports int64, err error) {
	a, claimed := s.anchor, s.claimed.Load()
	beat := a.sent.Add(1)
	var at *time.Time
	var clusterID string
	var nodes int32
	err = s.leases.write(ctx, func(ctx context.Context, q querier) error {
		return q.QueryRow(ctx, `
			WITH beat AS (UPDATE node_heartbeat SET beat = greatest(beat, $2), server = $4, at = clock_timestamp()
				WHERE id = $1 AND beat >= $3 RETURNING at)
			SELECT (SELECT at FROM beat), coalesce((SELECT convert_from(value, 'UTF8') FROM cluster_secret WHERE name = 'cluster-id'), ''),
				(SELECT count(*) FROM rewind_reports),
				(SELECT count(*) FROM node_heartbeat WHERE server <> '' AND at > now() - $5::interval)`,
			a.heartbeat, beat, a.acked.Load(), s.ServerToken(), s.ttl).Scan(&at, &clusterID, &reports, &nodes)
	})
	switch {
	case err != nil:
		return 0, err
	case at == nil:
		return 0, a.replace("it has older data")
	}
	a.acked.Store(beat)
	s.beatTime.Store(at)
	s.nodes.Store(nodes)
	if s.ServerToken() != claimed.token { // PostgreSQL has restarted
		if clusterID, err = s.Claim(ctx, Witness{ClusterID: claimed.clusterID, Running: true}); err != nil {
			return 0, err
		}
	}
	if clusterID != claimed.clusterID {
		return 0, a.replace("its cluster id changed")
	}
	return reports, nil
}

// SurvivingBeat returns the last beat of a replaced store that this database has, and its time.
// Both are zero if it has none.
func (s *Store) SurvivingBeat(ctx context.Context, h Handover) (beat int64, at time.Time, err error) {
	err = queryRowOn(ctx, s.crossTenant(forSecrets), `SELECT beat, at FROM node_heartbeat WHERE id = $1`,
		[]any{h.Heartbeat}, &beat, &at)
	if isNoRows(err) {
		return 0, time.Time{}, nil
	}
	return beat, at.UTC(), err
}

// Recovering lists the heartbeats of the nodes that were running on the previous server, and have
// not called [Store.Recovered] yet.
func (s *Store) Recovering(ctx context.Context) ([]string, error) {
	return collect(ctx, s.crossTenant(forSecrets), `
		SELECT id FROM node_heartbeat
		WHERE server NOT IN ($1, '') AND at > (SELECT max(at) FROM node_heartbeat WHERE server <> $1) - $2::interval`,
		[]any{s.ServerToken(), s.ttl}, pgx.RowTo[string])
}

// Recovered records that a store's node has no revocations to re-apply: it has done so, or has stopped.
func (s *Store) Recovered(ctx context.Context, h Handover) error {
	return execute(ctx, s.crossTenant(forSecrets), `UPDATE node_heartbeat SET server = '' WHERE id = $1`, h.Heartbeat)
}

// maxRewindReports bounds what RewindReports returns.
const maxRewindReports = 100

// PutRewindReport stores a node's report, as JSON, about what a replaced store had and this
// database lacks.
func (s *Store) PutRewindReport(ctx context.Context, h Handover, report []byte) error {
	return execute(ctx, s.crossTenant(forSecrets),
		`INSERT INTO rewind_reports (id, report) VALUES ($1, $2) ON CONFLICT (id) DO NOTHING`, h.Heartbeat, report)
}

// RewindReports returns the newest unacknowledged reports, newest first.
func (s *Store) RewindReports(ctx context.Context) ([][]byte, error) {
	return collect(ctx, s.crossTenant(forSecrets), `SELECT report FROM rewind_reports ORDER BY reported DESC LIMIT $1`,
		[]any{maxRewindReports}, pgx.RowTo[[]byte])
}

// DeleteRewindReports deletes all reports and counts them.
func (s *Store) DeleteRewindReports(ctx context.Context) (count int64, err error) {
	return execOn(ctx, s.crossTenant(forSecrets), `DELETE FROM rewind_reports`)
}
