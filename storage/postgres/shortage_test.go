package postgres

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"granary.dev/granary/internal/connector/connectortest"
	"granary.dev/granary/storage/pgtest"
)

// serverWithLogin returns the URL of a login that is no superuser, so that limits apply to it.
func serverWithLogin(t *testing.T) (*pgtest.Server, string) {
	srv := dedicatedServer(t, pgtest.Options{TCP: true})
	check(t, srv.Do(t.Context(), "postgres", `CREATE ROLE app LOGIN CREATEROLE PASSWORD 'app'`))
	check(t, srv.Do(t.Context(), "postgres", `CREATE DATABASE kb OWNER app`))
	return srv, strings.Replace(srv.URL("kb"), "granary:"+srv.Password(), "app:app", 1)
}

// saturate runs more statements at once than a pool has connections.
func saturate(t *testing.T, p tenantPools) {
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			if err := p.forTenant("acme").read(t.Context(), statement("SELECT pg_sleep(0.01)")); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
}

func TestANodeSharesItsConnectionsWhenTheServerHasNoMore_B6(t *testing.T) {
	srv, address := serverWithLogin(t)
	s := openAt(t, address)
	s.collector()
	<-s.collected

	check(t, srv.Do(t.Context(), "postgres", `ALTER ROLE app CONNECTION LIMIT 3`))
	saturate(t, s.commits)
	saturate(t, s.bulk) // it has no connection yet, so another pool has to give one up
}

func TestNodesDivideTheServersConnections_G1(t *testing.T) {
	for _, nodes := range []int{1, 56, 100, 151} {
		n := divideConns(Share(1197, nodes))
		if total := nodes * int(n.commits+n.bulk+n.wide+n.leases); total > 1150 || n.commits < 2 || n.leases < 2 {
			t.Errorf("%d nodes keep %+v each, %d in all", nodes, n, total)
		}
	}

	s := openAt(t, shared.Database(t), func(c *Config) { c.MaxConns = 0 })
	saturate(t, s.commits)

	s.nodes.Store(1000)
	for range DefaultConns {
		check(t, s.commits.pool.ping(t.Context()))
	}
	if got := s.commits.pool.established(); got != 1 {
		t.Errorf("the pool keeps %d connections", got)
	}

	// An operation that needs a second connection gets it.
	check(t, s.commits.pool.read(t.Context(), func(ctx context.Context, _ querier) error {
		return s.commits.pool.ping(ctx)
	}))
}

func TestOnlySessionPoolersAreAccepted_E5(t *testing.T) {
	_, direct := serverWithLogin(t)
	through := func(settings ...string) string {
		c, err := pgconn.ParseConfig(direct)
		check(t, err)
		server := net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port)))
		return "postgres://app:app@" + connectortest.PgBouncer(t, server, "app", "app", settings...) + "/kb"
	}

	for _, ignored := range []string{"ignore_startup_parameters = options", ""} {
		for _, order := range []string{"server_round_robin = 0", "min_pool_size = 2"} {
			if _, err := Open(t.Context(), Config{URL: Secret(through(ignored, order))}); !errors.Is(err, ErrPooler) {
				t.Errorf("transaction mode with %q and %q: %v", ignored, order, err)
			}
		}

		s := openAt(t, through(ignored, "pool_mode = session", "default_pool_size = 6"))
		var session string
		query := `SELECT current_user || ' ' || current_setting('enable_seqscan')`
		if err := s.queryRow(t.Context(), "acme", query, nil, &session); err != nil || session != "app_tenant off" {
			t.Errorf("the session is %q: %v", session, err)
		}

		saturate(t, s.commits)
		saturate(t, s.bulk)
	}
}

func TestIdleConnectionsLeaveThePoolersPoolToOthers_G1(t *testing.T) {
	t.Parallel()
	_, direct := serverWithLogin(t)
	c, err := pgconn.ParseConfig(direct)
	check(t, err)
	server := net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port)))
	pooler := connectortest.PgBouncer(t, server, "app", "app", "pool_mode = session", "default_pool_size = 10")
	address := "postgres://app:app@" + pooler + "/kb"

	s := openAt(t, address, func(c *Config) { c.MaxConns = 0 })
	saturate(t, s.commits)
	saturate(t, s.bulk)

	// A client of a full pooler waits at its first statement.
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 4 {
		other, err := pgconn.Connect(ctx, address)
		check(t, err)
		defer other.Close(ctx)
		check(t, other.Exec(ctx, "SELECT 1").Close())
	}

	if s.bulk.pool.established() == 0 || s.commits.pool.established() == 0 {
		t.Error("a pool has given up its last connection")
	}
}

func TestOptionsBecomeSettings(t *testing.T) {
	got := parseOptions(`-c a=1  -cb=x\ -c\ y=\\ --work-mem=2MB -c c=`)
	want := []sessionSetting{{"a", "1"}, {"b", `x -c y=\`}, {"work_mem", "2MB"}, {"c", ""}}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
