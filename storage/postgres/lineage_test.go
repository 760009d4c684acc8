//go:build unix

package postgres

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/pgtest"
)

func TestO2_CopiesAreDistinguishedFromFailoversAndMoves(t *testing.T) {
	before := server{objects: "5/9", system: "1", timeline: 1, started: "100", address: "10.0.0.1 5432"}
	changed := func(change func(*server)) server {
		s := before
		s.started = "200"
		change(&s)
		return s
	}
	var (
		restarted = changed(func(*server) {})
		snapshot  = changed(func(s *server) { s.address = "10.0.0.2 5432" })
		promoted  = changed(func(s *server) { s.timeline, s.address = 2, "10.0.0.2 5432" })
		upgraded  = changed(func(s *server) { s.system = "2" })
		template  = changed(func(s *server) { s.objects, s.started = "6/9", before.started })

		newNode, member, running = Witness{}, Witness{ClusterID: "id"}, Witness{ClusterID: "id", Running: true}
	)
	for name, c := range map[string]struct {
		found  server
		node   Witness
		active bool
		want   verdict
	}{
		"a new node joins":                         {before, newNode, true, original},
		"everything was restarted":                 {restarted, newNode, false, original},
		"everything crashed":                       {restarted, member, true, original},
		"a snapshot at the same address":           {restarted, newNode, true, copied},
		"a snapshot of a stopped cluster":          {snapshot, newNode, false, copied},
		"a failover under running nodes":           {promoted, running, true, original},
		"a failover while the nodes were down":     {promoted, member, true, original},
		"a promoted base backup":                   {promoted, newNode, true, copied},
		"the directory of an earlier drill":        {promoted, Witness{ClusterID: "drill"}, true, copied},
		"a planned move":                           {upgraded, member, false, original},
		"an upgrade under running nodes":           {upgraded, running, true, original},
		"a dump of a running cluster":              {upgraded, newNode, true, copied},
		"the cluster's own node on such a dump":    {upgraded, member, true, copied},
		"a template of a stopped cluster":          {template, newNode, false, copied},
		"a dump into another database of a server": {template, newNode, true, copied},
	} {
		h := &home{
			database: before.database(),
			started:  before.started,
			timeline: before.timeline,
			address:  before.address,
		}
		if got := (claimant{Witness: c.node, found: c.found, home: h, clusterID: "id", active: c.active}).classify(); got != c.want {
			t.Errorf("%s: verdict %d, want %d", name, got, c.want)
		}
	}
}

func claimAs(t *testing.T, s *Store, w Witness) (id string, paused bool) {
	t.Helper()
	id, err := s.Claim(t.Context(), w)
	check(t, err)
	p, err := s.Paused(t.Context())
	check(t, err)
	return id, p.Reason == storeapi.PausedAsCopy
}

// beatUntil writes heartbeats until ok accepts the result of one. Others may fail with a lost connection.
func beatUntil(t *testing.T, s *Store, ok func(error) bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		_, err := s.Heartbeat(t.Context())
		if ok(err) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("the last heartbeat: %v", err)
		}
	}
}

func beatOnce(t *testing.T, s *Store) {
	t.Helper()
	beatUntil(t, s, func(err error) bool { return err == nil })
}

func awaitReplaced(t *testing.T, s *Store) {
	t.Helper()
	beatUntil(t, s, func(error) bool { return errors.Is(context.Cause(s.Replaced()), ErrReplaced) })
}

// O2, with a login that is no superuser: a store survives a restart of its server, but never
// writes to a promoted standby.
func TestO2_AStoreIsBoundToOneHistoryOfItsDatabase(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	primary, err := pgtest.Start(ctx, pgtest.Options{TCP: true})
	pgtest.SkipWithout(t, err)
	t.Cleanup(func() { check(t, primary.Stop()) })
	check(t, primary.Do(ctx, "postgres", `CREATE ROLE app LOGIN PASSWORD 'app' CREATEROLE`))
	check(t, primary.Do(ctx, "postgres", `CREATE DATABASE kb OWNER app`))
	standby, err := primary.Standby(ctx)
	check(t, err)
	t.Cleanup(func() { check(t, standby.Stop()) })
	var hosts []string
	for _, server := range []*pgtest.Server{primary, standby} {
		u, err := url.Parse(server.URL("kb"))
		check(t, err)
		hosts = append(hosts, u.Host)
	}
	both := "postgres://app:app@" + strings.Join(hosts, ",") + "/kb?sslmode=disable"

	s := openAt(t, both)
	id, paused := claimAs(t, s, Witness{})
	beatOnce(t, s)
	check(t, standby.CatchUp(ctx, primary))
	if advice, err := s.AdviseReplication(ctx); paused || err != nil || len(advice) != 1 ||
		advice[0].Reason != AdviceAsynchronous {
		t.Errorf("paused %v, advice %v, %v", paused, advice, err)
	}
	check(t, standby.Detach(ctx))
	kept, token := s.Handover().Beat, s.ServerToken()
	check(t, primary.Restart(ctx, pgtest.Immediate))
	beatOnce(t, s)
	if s.Replaced().Err() != nil || s.ServerToken() == token {
		t.Fatalf("after a restart: %v, token changed: %v", context.Cause(s.Replaced()), s.ServerToken() != token)
	}

	check(t, primary.Crash())
	check(t, standby.Promote(ctx))
	awaitReplaced(t, s)
	if err := s.PutEntry(
		ctx,
		"acme",
		"k",
		nil,
		time.Hour,
	); !errors.Is(err, storeapi.ErrUnavailable) &&
		!errors.Is(err, storeapi.ErrInDoubt) {
		t.Errorf("a write of the replaced store: %v", err)
	}

	// A new node connects first, and treats the database as a copy until an existing node arrives.
	newcomer := openAt(t, both)
	if other, paused := claimAs(t, newcomer, Witness{}); other == id || !paused {
		t.Errorf("a new node: same id %v, paused %v", other == id, paused)
	}
	check(t, primary.Resume(ctx)) // the former primary comes back writable
	handover := s.Handover()
	next, err := Open(ctx, Config{URL: Secret(both), After: &handover})
	check(t, err)
	defer next.Close()
	if again, paused := claimAs(
		t,
		next,
		Witness{ClusterID: id, Running: true},
	); again != id || paused ||
		next.ServerToken() != newcomer.ServerToken() {
		t.Errorf("an old node: same id %v, paused %v, same server %v",
			again == id, paused, next.ServerToken() == newcomer.ServerToken())
	}
	if !s.Diverged().IsZero() || next.Diverged().IsZero() || !next.Diverged().Equal(newcomer.Diverged()) {
		t.Errorf("diverged at %v before the failover; after it at %v and %v",
			s.Diverged(), newcomer.Diverged(), next.Diverged())
	}
	if beat, _, err := next.SurvivingBeat(ctx, handover); err != nil || beat != kept || beat >= handover.Beat {
		t.Errorf("beat %d survived, want %d of %d: %v", beat, kept, handover.Beat, err)
	}
	awaitReplaced(t, newcomer)
}

func TestO2_AMissingHeartbeatReplacesTheStore(t *testing.T) {
	t.Parallel()
	s := openAt(t, shared.Database(t))
	claimAs(t, s, Witness{})
	beatOnce(t, s)
	check(t, s.leases.write(t.Context(), func(ctx context.Context, q querier) error {
		_, err := q.Exec(ctx, `UPDATE node_heartbeat SET beat = 0`)
		return err
	}))
	awaitReplaced(t, s)
}

func TestO2_ARunningNodeCreatesNoSchemaInAnEmptyDatabase(t *testing.T) {
	t.Parallel()
	_, err := Open(t.Context(), Config{URL: Secret(shared.EmptyDatabase(t)), After: &Handover{}})
	if !errors.Is(err, storeapi.ErrUnavailable) || !strings.Contains(err.Error(), "being restored") {
		t.Errorf("got %v", err)
	}
}

func TestH4_NewNodesOfTheSameInstallationFollowAMovedDatabase(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before     []string // the installations of the nodes that ran before the move
		after      string
		wantPaused bool
	}{
		"the same installation":       {[]string{"live"}, "live", false},
		"it was named in an upgrade":  {[]string{"", "live", ""}, "live", false},
		"another installation":        {[]string{"live"}, "staging", true},
		"a node that names none":      {[]string{"live"}, "", true},
		"no node names one":           {[]string{""}, "", true},
		"the name of its predecessor": {[]string{"blue", "green"}, "blue", true},
	} {
		t.Run(name, func(t *testing.T) {
			s := openAt(t, shared.Database(t))
			var first string
			for _, installation := range c.before {
				first, _ = claimAs(t, s, Witness{Installation: installation})
			}

			// The second move shows that a copy does not lose its pause by restarting.
			for range 2 {
				check(t, s.leases.write(t.Context(), func(ctx context.Context, q querier) error {
					_, err := q.Exec(ctx, `UPDATE cluster_home SET started = '1', address = 'elsewhere'`)
					return err
				}))

				id, paused := claimAs(t, s, Witness{Installation: c.after})
				if paused != c.wantPaused || (id != first) != c.wantPaused {
					t.Errorf("paused: %v, new cluster id: %v", paused, id != first)
				}
			}
		})
	}
}

// A pod's address changes with each restart. After a crash, the server could as well be a snapshot that has the last
// heartbeat, but not the writes after it.
func TestO2_OnlyACleanRestartMayChangeTheServersAddress(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	db, err := pgtest.Start(ctx, pgtest.Options{TCP: true})
	pgtest.SkipWithout(t, err)
	t.Cleanup(func() { check(t, db.Stop()) })
	check(t, db.Do(ctx, "postgres", `CREATE ROLE app LOGIN PASSWORD 'app' CREATEROLE`))
	check(t, db.Do(ctx, "postgres", `CREATE DATABASE kb OWNER app`))
	address, err := url.Parse(db.URL("kb"))
	check(t, err)
	address.User = url.UserPassword("app", "app")

	// The server keeps its port, so the store is told that it had another address.
	openElsewhere := func() *Store {
		s := openAt(t, address.String())
		claimAs(t, s, Witness{Installation: "test"})
		beatOnce(t, s)

		before := *s.anchor.server.Load()
		before.address = "192.0.2.1 5432"
		s.anchor.server.Store(&before)
		return s
	}

	current, ahead := openElsewhere(), openElsewhere()
	ahead.anchor.acked.Add(1) // for this store, the database is an older copy
	check(t, db.Restart(ctx, pgtest.Fast))
	beatUntil(t, current, func(err error) bool { return err == nil || current.Replaced().Err() != nil })
	if cause := context.Cause(current.Replaced()); cause != nil || !current.Diverged().IsZero() {
		t.Errorf("after a clean restart: %v, diverged at %v", cause, current.Diverged())
	}
	awaitReplaced(t, ahead)

	crashed := openElsewhere()
	check(t, db.Restart(ctx, pgtest.Immediate))
	awaitReplaced(t, crashed)
}
