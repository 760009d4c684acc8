//go:build unix

package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/storeapi"
)

// takeoverFixture is a grain with an old owner, and the claim of a new one.
type takeoverFixture struct {
	s        *Store
	old, new storeapi.Fence
	claim    storeapi.Claim
}

func newTakeoverFixture(t *testing.T, s *Store) *takeoverFixture {
	t.Helper()
	v := twoNodes(t, s)
	h := &takeoverFixture{s: s, claim: longPlaced(v, "b")}
	var err error
	h.old, _, err = s.Acquire(
		t.Context(),
		storeapi.Identity{Kind: "kb", Tenant: "acme", ID: uuid.NewString()},
		longPlaced(v, "a"),
	)
	check(t, err)
	h.new = storeapi.Fence{Identity: h.old.Identity, Activation: uuid.NewString(), Node: h.claim.Node}
	return h
}

// takeOver acquires the grain for the new owner, and fails if it has to wait for a lock.
func (h *takeoverFixture) takeOver(ctx context.Context, q querier) error {
	_, err := q.Exec(ctx, "SET lock_timeout = '1ms'")
	err = errors.Join(err, acquireOn(ctx, q, &h.new, new(int64), h.claim, h.s.ttl))
	_, resetErr := q.Exec(ctx, "RESET lock_timeout")
	return errors.Join(err, resetErr)
}

// before counts the 'n' steps of an order that precede its 'o' step number i.
func before(order string, i int) (n int) {
	for _, who := range order {
		switch {
		case who == 'n':
			n++
		case i == 0:
			return n
		default:
			i--
		}
	}
	return n
}

func TestINV7_VerifyIsCorrectAndNeverBlocks(t *testing.T) {
	s := openWithLongTimeouts(t, shared.Database(t), longTimeout)
	for _, order := range orders(2, 3) {
		h := newTakeoverFixture(t, s)
		var results []error
		verify := func(ctx context.Context, q querier) error {
			results = append(results, verifyOn(ctx, q, h.old))
			return nil
		}
		playTwo(t, s, order, newSession(t, superuserPool(t, s.commits), verify, verify),
			newSession(t, superuserPool(t, s.commits), statement("BEGIN"), func(ctx context.Context, q querier) error {
				return acquireOn(ctx, q, &h.new, new(int64), h.claim, s.ttl)
			}, statement("COMMIT")))
		for i, err := range results {
			if taken := before(order, i) == 3; taken != errors.Is(err, storeapi.ErrFenced) || !taken && err != nil {
				t.Errorf("order %s, look %d: %v", order, i, err)
			}
		}
	}
}

// lookups are ways to find a key in two steps; the second is unsafe.
var lookups = map[string]func(h *takeoverFixture, k storeapi.IdempotencyKey) (first, second func(context.Context, querier) (string, error)){
	"FindIdempotency": func(h *takeoverFixture, k storeapi.IdempotencyKey) (first, second func(context.Context, querier) (string, error)) {
		find := func(ctx context.Context, q querier) (string, error) {
			rec, _, err := findKeyOn(ctx, q, h.old, k)
			return string(rec.Response), err
		}
		return find, find
	},
	"found out: a look at the fence and then at the key": func(h *takeoverFixture, k storeapi.IdempotencyKey) (first, second func(context.Context, querier) (string, error)) {
		return func(ctx context.Context, q querier) (string, error) { return "", verifyOn(ctx, q, h.old) },
			func(ctx context.Context, q querier) (string, error) {
				var response []byte
				err := q.QueryRow(
					ctx,
					`SELECT response FROM idempotency WHERE (tenant, kind, id, key) = ($1, $2, $3, $4)`,
					h.old.Identity.Tenant,
					h.old.Identity.Kind,
					h.old.Identity.ID,
					k.Key,
				).Scan(
					&response,
				)
				if isNoRows(err) {
					err = nil
				}
				return string(response), err
			}
	},
}

func TestINV7_NoOrderShowsAStaleOwnerAKeyOfItsSuccessor(t *testing.T) {
	s := openWithLongTimeouts(t, shared.Database(t), longTimeout)
	k := storeapi.IdempotencyKey{Principal: "alice", Method: "Add", Key: "k"}
	for name, lookup := range lookups {
		t.Run(name, func(t *testing.T) {
			shown := 0
			for _, order := range orders(2, 4) {
				h := newTakeoverFixture(t, s)
				stale := false // the old owner got ErrFenced, and would not reply
				var found []string
				step := func(run func(context.Context, querier) (string, error)) func(context.Context, querier) error {
					return func(ctx context.Context, q querier) error {
						response, err := run(ctx, q)
						stale = stale || errors.Is(err, storeapi.ErrFenced)
						if !stale {
							found = append(found, response)
						}
						return nil
					}
				}
				first, second := lookup(h, k)
				playTwo(
					t,
					s,
					order,
					newSession(t, superuserPool(t, s.commits), step(first), step(second)),
					newSession(
						t,
						superuserPool(t, s.commits),
						h.takeOver,
						statement("BEGIN"),
						func(ctx context.Context, q querier) error {
							return s.appendBatch(ctx, q, h.new, storeapi.Batch{Events: testEvents(0, 1, "new"),
								Idempotency: []storeapi.Idempotency{{
									IdempotencyKey: k,
									Response:       []byte("of the successor"),
									Expires:        time.Now().Add(time.Hour),
								}}})
						},
						statement("COMMIT"),
					),
				)
				if slices.Contains(found, "of the successor") {
					shown++
				}
				if _, ok, err := s.FindIdempotency(t.Context(), h.new, k); err != nil || !ok {
					t.Fatalf("order %s: the successor does not find its own key: %v", order, err)
				}
			}
			if unsafe := strings.HasPrefix(name, "found out"); unsafe != (shown > 0) {
				t.Fatalf("shown in %d orders", shown)
			}
		})
	}
}

// bulkWrite is one way in which the old owner may write rows of its scope.
type bulkWrite struct {
	name   string
	unsafe bool
	write  func(ctx context.Context, q querier, f storeapi.Fence, sc storeapi.Scope) error
}

func attemptRows(ctx context.Context, q querier, f storeapi.Fence, sc storeapi.Scope, n int,
	put func(context.Context, querier, storeapi.Fence, storeapi.Attempt, []storeapi.Chunk) error) error {
	a := storeapi.Attempt{Scope: sc, Document: "d", ID: "stale"}
	rows := testChunks(n, 0)
	if err := checkAttempt(f, a, rows); err != nil {
		return err
	}
	return put(ctx, q, f, a, rows)
}

func bulkWrites() []bulkWrite {
	return []bulkWrite{
		{
			"chunks in one statement",
			false,
			func(ctx context.Context, q querier, f storeapi.Fence, sc storeapi.Scope) error {
				return attemptRows(
					ctx,
					q,
					f,
					sc,
					5,
					func(ctx context.Context, q querier, f storeapi.Fence, a storeapi.Attempt, rows []storeapi.Chunk) error {
						_, err := putNewChunksOn(ctx, q, f, a, rows)
						return err
					},
				)
			},
		},
		{"chunks in several", false, func(ctx context.Context, q querier, f storeapi.Fence, sc storeapi.Scope) error {
			return attemptRows(ctx, q, f, sc, partRows+5, replaceChunks)
		}},
		{
			"found out: a fence without the lock",
			true,
			func(ctx context.Context, q querier, f storeapi.Fence, sc storeapi.Scope) error {
				tag, err := q.Exec(ctx, `INSERT INTO attempts (tenant, uid, attempt, document, version)
				SELECT $1, $6, 'stale', 'd', 1 FROM owner
				WHERE tenant = $1 AND kind = $2 AND id = $3 AND epoch = $4 AND activation = $5 AND NOT released`, fenceArgs(f, sc.UID)...)
				if err == nil && tag.RowsAffected() == 0 {
					err = fenced(f)
				}
				return err
			},
		},
	}
}

func TestINV8_OldOwnerWritesNothingAfterTheNewOwnerLists(t *testing.T) {
	s := openWithLongTimeouts(t, shared.Database(t), longTimeout)
	for _, w := range bulkWrites() {
		t.Run(w.name, func(t *testing.T) {
			late, acknowledged := 0, 0
			for _, order := range orders(3, 3) {
				h := newTakeoverFixture(t, s)
				sc := storeapi.Scope{Tenant: "acme", UID: uuid.NewString()}
				wrote := false
				var listed []storeapi.Attempt
				o := newSession(
					t,
					superuserPool(t, s.commits),
					statement("BEGIN"),
					func(ctx context.Context, q querier) error {
						return w.write(ctx, q, h.old, sc)
					},
					func(ctx context.Context, q querier) error {
						_, err := q.Exec(ctx, "COMMIT")
						wrote = err == nil
						return err
					},
				)
				n := newSession(t, superuserPool(t, s.commits), h.takeOver, func(ctx context.Context, q querier) error {
					return lockScope(ctx, q, sc)
				}, func(ctx context.Context, q querier) (err error) {
					listed, err = attemptsOn(ctx, q, sc)
					return err
				})
				playTwo(t, s, order, o, n)
				stored, err := s.AttemptsOf(t.Context(), sc)
				check(t, err)
				if h.new.Epoch != h.old.Epoch+1 {
					t.Fatalf("order %s: the takeover waited for the write, or failed", order)
				}
				if wrote != (len(stored) > 0) {
					t.Fatalf("order %s: acknowledged %v, but there is %v", order, wrote, stored)
				}
				if !slices.Equal(stored, listed) {
					late++
				}
				if wrote {
					acknowledged++
				}
			}
			if acknowledged == 0 || acknowledged == len(orders(3, 3)) {
				t.Fatalf("written in %d orders: the test shows nothing", acknowledged)
			}
			if w.unsafe != (late > 0) {
				t.Fatalf("in %d orders rows came after the new owner had listed them", late)
			}
		})
	}
}

// A writer that waits for its scope's lock while its grain is taken over must check its fence after it gets the
// lock.
func TestINV8_WriterChecksItsFenceAfterTakingTheLock(t *testing.T) {
	s := openWithLongTimeouts(t, shared.Database(t), longTimeout)
	for _, n := range []int{5, partRows + 5} {
		for _, what := range []string{"chunks", "vectors"} {
			t.Run(fmt.Sprint(n, " ", what), func(t *testing.T) {
				h := newTakeoverFixture(t, s)
				sc := storeapi.Scope{Tenant: "acme", UID: uuid.NewString()}
				c, err := superuserPool(t, s.bulk).conn(t.Context())
				check(t, err)
				defer c.Release()
				tx, err := c.Begin(t.Context())
				check(t, err, lockScope(t.Context(), tx, sc))
				ended := make(chan error, 1)
				go func() {
					ctx := context.WithoutCancel(t.Context())
					if what == "vectors" {
						ended <- putTestVectors(ctx, s, h.old, sc, 0, n)
						return
					}
					ended <- s.PutChunks(ctx, h.old, storeapi.Attempt{Scope: sc, Document: "d", ID: "stale"}, testChunks(n, 0))
				}()
				if waits, err := waitsFor(t, s, tx, ended); !waits {
					t.Fatalf("the writer did not wait for the scope: %v", err)
				}
				check(t, superuserPool(t, s.commits).write(t.Context(), h.takeOver), tx.Rollback(t.Context()))
				if err := <-ended; !errors.Is(err, storeapi.ErrFenced) {
					t.Fatalf("got %v, want fenced", err)
				}
				chunks, vectors, err := s.DeleteScope(t.Context(), sc)
				if check(t, err); chunks+vectors != 0 {
					t.Fatalf("%d chunks and %d vectors of a stale writer", chunks, vectors)
				}
			})
		}
	}
}

// Bulk writes are slow, so neither appends nor takeovers may wait for them.
func TestINV1_BulkWriteBlocksNeitherAppendsNorTakeovers(t *testing.T) {
	s := openWithLongTimeouts(t, shared.Database(t), longTimeout)
	for _, w := range bulkWrites()[:2] {
		h := newTakeoverFixture(t, s)
		sc := storeapi.Scope{Tenant: "acme", UID: uuid.NewString()}
		c, err := superuserPool(t, s.bulk).conn(t.Context())
		check(t, err)
		tx, err := c.Begin(t.Context())
		check(t, err, w.write(t.Context(), tx, h.old, sc))
		withoutWaiting := func(run func(ctx context.Context, q querier) error) {
			t.Helper()
			check(t, superuserPool(t, s.commits).write(t.Context(), func(ctx context.Context, q querier) error {
				_, err := q.Exec(ctx, "SET lock_timeout = '1ms'")
				err = errors.Join(err, run(ctx, q))
				_, resetErr := q.Exec(ctx, "RESET lock_timeout")
				return errors.Join(err, resetErr)
			}))
		}
		withoutWaiting(func(ctx context.Context, q querier) error {
			return s.appendBatch(ctx, q, h.old, storeapi.Batch{Events: testEvents(0, 1, "old")})
		})
		withoutWaiting(func(ctx context.Context, q querier) error { return verifyOn(ctx, q, h.old) })
		withoutWaiting(h.takeOver)
		withoutWaiting(func(ctx context.Context, q querier) error {
			return s.appendBatch(ctx, q, h.new, storeapi.Batch{Head: 1, Events: testEvents(1, 1, "new")})
		})
		check(t, tx.Commit(t.Context()))
		c.Release()
	}
}
