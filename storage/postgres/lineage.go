package postgres

import (
	"context"
	"maps"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
)

// Witness is what a node knows about its own past. A database alone cannot tell a failover or a
// planned move from a copy, but only the former brings the cluster's own nodes along.
type Witness struct {
	ClusterID string // of the cluster in which the node last ran; empty for a new node
	Running   bool   // the node saw the database change while it was running
	Upgraded  bool   // the node last ran a release that recorded no cluster id

	// Installation identifies the node's deployment, or is empty. It is the evidence of nodes whose disks do not last.
	Installation string
}

// home is the row of cluster_home.
type home struct {
	database, started, address string
	timeline                   int64
	parent                     string
	restored                   bool
}

// claimant is what is known about a node that claims a database, and about that database.
type claimant struct {
	Witness
	found     server
	home      *home  // nil: only earlier releases have used the database
	clusterID string // as stored
	active    bool   // the view has active members: the cluster was not shut down
	abandoned bool   // none of them renews its lease here; only set if home is nil
	returning bool   // the node's installation is the last one that has claimed the database
}

type verdict uint8

const (
	original      verdict = iota // the database continues the cluster
	copied                       // it is a copy: pause it and give it a new cluster id
	wronglyPaused                // an earlier node took it for a copy: undo that
)

func (a claimant) classify() verdict {
	h := a.home
	switch {
	case h == nil && a.abandoned && !a.Running && !a.Upgraded:
		return copied
	case h == nil:
		return original
	case h.parent != "" && h.parent == a.ClusterID && (a.Running || !h.restored):
		return wronglyPaused
	case a.Running, h.database == a.found.database() && h.started == a.found.started:
		return original
	case a.isRestored():
		return copied
	case a.ClusterID == a.clusterID, a.returning:
		return original
	case !a.active && a.isSameHistory() && h.address == a.found.address:
		return original // everything was shut down and started again
	}
	return copied
}

func (a claimant) isSameHistory() bool {
	return a.home.database == a.found.database() && a.home.timeline == a.found.timeline
}

// isRestored reports whether the database is a logical copy of a running cluster. A planned move
// stops the nodes first.
func (a claimant) isRestored() bool {
	return a.active && (a.home == nil || a.home.database != a.found.database())
}

// heartbeatRetention is how long the heartbeat of a stopped node is kept.
const heartbeatRetention = 7 * 24 * time.Hour

// Claim records that the cluster runs on this database, starts the store's heartbeat, and returns
// the cluster's id. If the database is a copy, it pauses the cluster. Call it before the node joins.
func (s *Store) Claim(ctx context.Context, w Witness) (clusterID string, err error) {
	a := claimant{Witness: w, found: *s.anchor.server.Load()}
	if a.abandoned, err = s.isAbandoned(ctx, w); err != nil {
		return "", err
	}
	var diverged *time.Time
	err = s.crossTenant(forSecrets).transact(ctx, func(ctx context.Context, tx querier) error {
		if err := a.read(ctx, tx); err != nil {
			return err
		}
		if clusterID, err = a.applyVerdict(ctx, tx); err != nil {
			return err
		}
		if err := recordInstallation(ctx, tx, clusterID, w.Installation); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `DELETE FROM node_heartbeat WHERE at < clock_timestamp() - $1::interval`,
			heartbeatRetention); err != nil {
			return err
		}
		err := tx.QueryRow(ctx, `
			UPDATE cluster_home SET diverged = coalesce(diverged, CASE WHEN $1 OR EXISTS (SELECT FROM cluster_pause) THEN clock_timestamp() END)
			RETURNING diverged`, s.isSuccessor || a.home != nil && !a.isSameHistory()).Scan(&diverged)
		if err != nil {
			return err
		}
		_, err = tx.Exec(
			ctx,
			`INSERT INTO node_heartbeat VALUES ($1, 0, $2, clock_timestamp()) ON CONFLICT (id) DO NOTHING`,
			s.anchor.heartbeat,
			a.found.token(),
		)
		return err
	})
	if err == nil {
		s.claimed.Store(&claim{clusterID: clusterID, token: a.found.token(), diverged: diverged})
	}
	return clusterID, err
}

// claim is the result of the last Claim.
type claim struct {
	clusterID, token string
	diverged         *time.Time
}

// Diverged returns when the database first failed over or was restored, or the zero time. Call it after Claim.
func (s *Store) Diverged() time.Time {
	if at := s.claimed.Load().diverged; at != nil {
		return *at
	}
	return time.Time{}
}

// read locks the cluster's identity and reads it.
func (a *claimant) read(ctx context.Context, tx querier) error {
	if _, err := tx.Exec(ctx, `SELECT FROM data_format FOR UPDATE`); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, `INSERT INTO cluster_secret VALUES ('cluster-id', $1) ON CONFLICT (name) DO NOTHING`,
		[]byte(uuid.NewString()))
	if err != nil {
		return err
	}
	err = tx.QueryRow(ctx, `
		SELECT convert_from(value, 'UTF8'), EXISTS (SELECT FROM cluster_view WHERE active <> '{}')
		FROM cluster_secret WHERE name = 'cluster-id'`).Scan(&a.clusterID, &a.active)
	if err != nil {
		return err
	}
	if a.returning, err = isLastInstallation(ctx, tx, a.clusterID, a.Installation); err != nil {
		return err
	}

	var h home
	err = tx.QueryRow(ctx, `SELECT database, timeline, started, address, parent, restored FROM cluster_home`).
		Scan(&h.database, &h.timeline, &h.started, &h.address, &h.parent, &h.restored)
	if err == nil {
		a.home = &h
	} else if !isNoRows(err) {
		return err
	}
	return nil
}

// applyVerdict updates the cluster's identity and pause as classify decides, and returns the cluster's ID.
func (a *claimant) applyVerdict(ctx context.Context, tx querier) (string, error) {
	id, next := a.clusterID, home{}
	switch a.classify() {
	case original:
		if a.home != nil {
			next = *a.home
		}
	case copied:
		tag, err := tx.Exec(ctx, `INSERT INTO cluster_pause (reason) VALUES ($1) ON CONFLICT (one) DO NOTHING`,
			string(storeapi.PausedAsCopy))
		if err != nil {
			return "", err
		}
		if id = uuid.NewString(); tag.RowsAffected() > 0 { // an earlier pause is never undone
			next.parent, next.restored = a.clusterID, a.isRestored()
		}
	case wronglyPaused:
		id = a.home.parent
		if _, err := tx.Exec(ctx, `DELETE FROM cluster_pause WHERE reason = $1`,
			string(storeapi.PausedAsCopy)); err != nil {
			return "", err
		}
	}
	if _, err := tx.Exec(ctx, `UPDATE cluster_secret SET value = $1 WHERE name = 'cluster-id' AND value <> $1`,
		[]byte(id)); err != nil {
		return "", err
	}
	_, err := tx.Exec(ctx, `
		INSERT INTO cluster_home (database, timeline, started, address, parent, restored) VALUES ($1, $2, $3, $4, $5, $6)
		ON CONFLICT (one) DO UPDATE SET database = $1, timeline = $2, started = $3, address = $4, parent = $5, restored = $6`,
		a.found.database(), a.found.timeline, a.found.started, a.found.address, next.parent, next.restored)
	return id, err
}

// leaseEnds maps the address of each node that has not left to the end of its latest lease.
type leaseEnds map[string]int64

// readLeases also reports whether an active member has an unexpired lease.
func (s *Store) readLeases(ctx context.Context) (ends leaseEnds, held bool, err error) {
	ends = make(leaseEnds)
	_, err = collect(ctx, s.crossTenant(forSecrets), `
		SELECT addr, max(expires), bool_or(final = '' AND expires > clock_timestamp()) FROM node_lease WHERE final <> 'left' GROUP BY addr`,
		nil, func(r pgx.CollectableRow) (addr string, err error) {
			var end time.Time
			var valid bool
			err = r.Scan(&addr, &end, &valid)
			ends[addr], held = end.UnixMicro(), held || valid
			return addr, err
		})
	return ends, held, err
}

// leasePoll is the interval at which isAbandoned looks for a renewal.
const leasePoll = 100 * time.Millisecond

// isAbandoned recognizes a copy of a cluster of an earlier release, which left no row in
// cluster_home: its view has active members, but none of them renews a lease here.
func (s *Store) isAbandoned(ctx context.Context, w Witness) (bool, error) {
	first, held, err := s.readLeases(ctx)
	if err != nil {
		return false, err
	}
	s.firstLeases.CompareAndSwap(nil, &first)
	var suspect bool
	err = queryRowOn(ctx, s.crossTenant(forSecrets), `
		SELECT NOT EXISTS (SELECT FROM cluster_home) AND EXISTS (SELECT FROM cluster_view WHERE active <> '{}')`, nil, &suspect)
	if err != nil || !suspect || w.Running || w.Upgraded {
		return false, err
	}
	for end := time.Now().Add(s.ttl); held && time.Now().Before(end); {
		if err := ctxtime.Sleep(ctx, leasePoll); err != nil {
			return false, err
		}
		var now leaseEnds
		if now, held, err = s.readLeases(ctx); err != nil || !maps.Equal(now, first) {
			return false, err
		}
	}
	return true, nil
}

// IsUsedBy reports whether the node at addr uses this database. It is for nodes of an earlier
// release, which cannot prove that themselves: their lease must have been renewed since Claim. A
// node without a lease hosts nothing, and passes.
func (s *Store) IsUsedBy(ctx context.Context, addr string) (bool, error) {
	if _, proven := s.provenPeers.Load(addr); proven {
		return true, nil
	}
	now, _, err := s.readLeases(ctx)
	if err != nil {
		return false, err
	}
	end, leased := now[addr]
	if leased && end == (*s.firstLeases.Load())[addr] {
		return false, nil
	}
	s.provenPeers.Store(addr, nil)
	return true, nil
}
