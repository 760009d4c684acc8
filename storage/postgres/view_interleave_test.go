//go:build unix

package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
)

// These tests interleave a view change with statements that depend on the view, in every order of their steps,
// with each commit as a separate step.

// errTooLate means that a statement used a view after its successor was committed.
var errTooLate = errors.New("an older view was used after the next one was committed")

// dependent is a statement that must not use a superseded view.
type dependent struct {
	name     string
	function string // the SQL function that takes the view lock
	// race runs one interleaving, and reports whether the statement used the old view.
	race func(t *testing.T, s *Store, order string) (old bool, err error)
	a, b int // steps of the statement and of the change
}

func dependents() []dependent {
	return []dependent{
		{"renewal", "granary_renew_v1", raceRenewal, 1, 3},
		{"renewal of a node given up", "granary_renew_v1", raceMarkDead, 3, 3},
		{"acquisition of a new grain", "granary_acquire_v1", func(t *testing.T, s *Store, order string) (bool, error) {
			return raceAcquisition(t, s, order, false)
		}, 3, 3},
		{
			"acquisition of a grain of another node",
			"granary_acquire_v1",
			func(t *testing.T, s *Store, order string) (bool, error) {
				return raceAcquisition(t, s, order, true)
			},
			3,
			3,
		},
	}
}

func TestINV6_NoStatementUsesASupersededView_E5(t *testing.T) {
	testsize.Large(t)
	for _, d := range dependents() {
		all := orders(d.a, d.b)
		t.Run(d.name, func(t *testing.T) {
			s := openWithLongTimeouts(t, shared.Database(t), longTimeout)
			byOld := 0
			for _, order := range all {
				old, err := d.race(t, s, order)
				if err != nil {
					t.Fatalf("order %s: %v", order, err)
				}
				if old {
					byOld++
				}
			}
			if byOld == 0 || byOld == len(all) {
				t.Fatalf("went by the old view in %d of %d orders: the test shows nothing", byOld, len(all))
			}
			t.Logf("%d orders, by the old view in %d", len(all), byOld)
		})
		t.Run("found out without the lock: "+d.name, func(t *testing.T) {
			testsize.Long(t)
			s := openWithLongTimeouts(t, shared.Database(t), longTimeout)
			unlock(t, s, d.function)
			broken := 0
			for _, order := range all {
				if _, err := d.race(t, s, order); errors.Is(err, errTooLate) {
					broken++
				}
			}
			if broken == 0 {
				t.Fatal("no order shows that this is unsafe: the test is blind")
			}
		})
	}
}

// unlock redefines an SQL function without its view lock.
func unlock(t *testing.T, s *Store, function string) {
	t.Helper()
	check(t, superuserPool(t, s.commits).write(t.Context(), func(ctx context.Context, q querier) error {
		var source string
		if err := q.QueryRow(ctx, `SELECT pg_get_functiondef($1::regproc)`, function).Scan(&source); err != nil {
			return err
		}
		without := strings.Replace(source, "PERFORM granary_view_lock_v1(false);", "", 1)
		if without == source {
			return errors.New("there is no lock to take out")
		}
		_, err := q.Exec(ctx, without)
		return err
	}))
}

// swapScript returns a transaction that changes the view. It sets *at to the commit time if it succeeds.
func swapScript(t *testing.T, s *Store, next protocol.View, by protocol.NodeID, at *time.Time) *session {
	t.Helper()
	c, err := encodeView(next)
	check(t, err)
	var stamp time.Time
	return newSession(
		t,
		superuserPool(t, s.commits),
		statement("BEGIN"),
		func(ctx context.Context, q querier) (err error) {
			stamp, err = swapOn(ctx, q, next, c, by)
			return err
		},
		func(ctx context.Context, q querier) error {
			_, err := q.Exec(ctx, "COMMIT")
			if err == nil {
				*at = stamp
			}
			return err
		},
	)
}

func playTwo(t *testing.T, s *Store, order string, o, n *session) {
	t.Helper()
	observer, err := superuserPool(t, s.bulk).conn(t.Context())
	check(t, err)
	defer observer.Release()
	play(t.Context(), t, observer, order, map[rune]*session{'o': o, 'n': n})
}

// twoNodes resets the cluster to a view of the nodes a and b, with valid leases.
func twoNodes(t *testing.T, s *Store) protocol.View {
	t.Helper()
	check(t, superuserPool(t, s.commits).write(t.Context(), func(ctx context.Context, q querier) error {
		_, err := q.Exec(ctx, "TRUNCATE node_lease, cluster_view")
		return err
	}))
	return startCluster(t, s, "a", "b")
}

// A lease begins when it is renewed. If that is after the view change, the response must have the new view.
func raceRenewal(t *testing.T, s *Store, order string) (old bool, err error) {
	v := twoNodes(t, s)
	next, err := v.Relocate("acme", "a")
	check(t, err)
	var committed time.Time
	var returned *protocol.View
	renew := func(ctx context.Context, q querier) (err error) {
		returned, _, err = renewOn(ctx, q, renewal("b"), s.ttl, &v)
		return err
	}
	playTwo(
		t,
		s,
		order,
		newSession(t, superuserPool(t, s.commits), renew),
		swapScript(t, s, next, nodeID("a"), &committed),
	)
	rows, err := readLeases(t.Context(), s)
	check(t, err)
	begins := rows[nodeID("b")].Expires.Add(-s.ttl)
	switch {
	case returned == nil || committed.IsZero():
		return false, errors.New("the renewal or the change failed")
	case returned.Version == v.Version && !begins.Before(committed):
		return true, fmt.Errorf("%w: told of %d, lease begins %v after the commit of %d",
			errTooLate, returned.Version, begins.Sub(committed), next.Version)
	}
	return returned.Version == v.Version, nil
}

// A node renews its expired lease while another marks it dead. Exactly one of the two must succeed.
func raceMarkDead(t *testing.T, s *Store, order string) (renewed bool, err error) {
	v := twoNodes(t, s)
	advanceTime(t, s, time.Minute)
	_, _, err = s.Renew(t.Context(), renewal("a"))
	check(t, err)
	next, err := v.MarkDead([]protocol.NodeID{nodeID("b")})
	check(t, err)
	var committed time.Time
	o := newSession(t, superuserPool(t, s.commits), statement("BEGIN"), func(ctx context.Context, q querier) error {
		_, _, err := renewOn(ctx, q, renewal("b"), s.ttl, &protocol.View{})
		return err
	}, func(ctx context.Context, q querier) error {
		_, err := q.Exec(ctx, "COMMIT")
		renewed = err == nil
		return err
	})
	playTwo(t, s, order, o, swapScript(t, s, next, nodeID("a"), &committed))
	switch markedDead := !committed.IsZero(); {
	case renewed && markedDead:
		return renewed, fmt.Errorf("%w: a lease was renewed and its node given up", errTooLate)
	case !renewed && !markedDead:
		return renewed, errors.New("neither was done")
	}
	return renewed, nil
}

func raceAcquisition(t *testing.T, s *Store, order string, known bool) (acquired bool, err error) {
	v := twoNodes(t, s)
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: uuid.NewString()}
	if known {
		_, _, err := s.Acquire(t.Context(), id, longPlaced(v, "b"))
		check(t, err)
	}
	next, err := v.Relocate("acme", "a") // the claim below names the previous view
	check(t, err)
	var committed time.Time
	f := storeapi.Fence{Identity: id, Activation: uuid.NewString(), Node: nodeID("a").String()}
	o := newSession(t, superuserPool(t, s.commits), statement("BEGIN"), func(ctx context.Context, q querier) error {
		return acquireOn(ctx, q, &f, new(int64), longPlaced(v, "a"), s.ttl)
	}, func(ctx context.Context, q querier) error {
		_, err := q.Exec(ctx, "COMMIT")
		acquired = err == nil
		return err
	})
	playTwo(t, s, order, o, swapScript(t, s, next, nodeID("a"), &committed))
	if committed.IsZero() {
		return acquired, errors.New("the change failed")
	}
	owner, err := s.Owner(t.Context(), id)
	switch {
	case !acquired && known && owner.Node != nodeID("b").String(),
		!acquired && !known && !errors.Is(err, storeapi.ErrNotFound):
		return acquired, fmt.Errorf("refused, but the owner row is %+v, %w", owner, err)
	case acquired && !owner.Since.Before(committed):
		return acquired, fmt.Errorf("%w: acquired %v after it", errTooLate, owner.Since.Sub(committed))
	}
	return acquired, nil
}

// A renewal that waits for a view change returns the old view if that change is rolled back.
func TestRenewalDuringARolledBackChangeReturnsTheOldView(t *testing.T) {
	s := openWithLongTimeouts(t, shared.Database(t), longTimeout)
	v := twoNodes(t, s)
	next, err := v.Relocate("acme", "a")
	check(t, err)
	c, err := encodeView(next)
	check(t, err)
	conn, err := superuserPool(t, s.commits).conn(t.Context())
	check(t, err)
	defer conn.Release()
	tx, err := conn.Begin(t.Context())
	check(t, err)
	_, err = swapOn(t.Context(), tx, next, c, nodeID("a"))
	check(t, err)
	ended := make(chan error, 1)
	var returned protocol.View
	go func() {
		var err error
		returned, _, err = s.Renew(context.WithoutCancel(t.Context()), renewal("b"))
		ended <- err
	}()
	if waits, err := waitsFor(t, s, tx, ended); !waits {
		t.Fatalf("the renewal did not wait for the change: %v", err)
	}
	check(t, tx.Rollback(t.Context()), <-ended)
	if !returned.Equal(v) {
		t.Fatalf("told of %+v, want %+v", returned, v)
	}
}
