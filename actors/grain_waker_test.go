package actors_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// wakeupStore has wake-ups only.
type wakeupStore struct {
	storeapi.Store
	mu   sync.Mutex
	rows []storeapi.DueWakeup // the most overdue first
	err  error

	owner grain.Ownership
	kick  func()
}

// fakeOwnership is the ownership of a node that has the grains named.
type fakeOwnership struct {
	mu  sync.Mutex
	ids map[string]bool
}

func (o *fakeOwnership) Claim(id storeapi.Identity) (storeapi.Claim, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return storeapi.Claim{}, o.ids[id.ID]
}

func (o *fakeOwnership) set(id string, own bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ids[id] = own
}

func (*fakeOwnership) Lease() (uint64, bool) { return 0, true }
func (*fakeOwnership) IsSingleNode() bool    { return false }
func (*fakeOwnership) RefreshView()          {}

func (s *wakeupStore) DueWakeups(_ context.Context, now time.Time, limit int) ([]storeapi.DueWakeup, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []storeapi.DueWakeup
	for _, r := range s.rows {
		if !r.Due.After(now) && len(out) < limit {
			out = append(out, r)
		}
	}
	return out, s.err
}

// wakeCounter counts who was woken.
type wakeCounter struct {
	mu    sync.Mutex
	rung  map[string][]time.Time
	stuck map[string]bool // never answer
}

func (b *wakeCounter) Ask(ctx context.Context, _, _, id string, m proto.Message) (proto.Message, error) {
	b.mu.Lock()
	b.rung[id] = append(b.rung[id], time.Now())
	stuck := b.stuck[id]
	b.mu.Unlock()
	if stuck {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if m.(*nodev1.KnowledgeBaseCall).GetWake() == nil {
		return nil, errors.New("not a wake-up")
	}
	return &nodev1.KnowledgeBaseReply{}, nil
}

func (b *wakeCounter) count(id string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.rung[id])
}

// withWaker runs a waker over rows for as long as the test takes.
func withWaker(t *testing.T, s *wakeupStore, test func(t *testing.T, b *wakeCounter)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &wakeCounter{rung: make(map[string][]time.Time), stuck: make(map[string]bool)}
		for i := range s.rows {
			s.rows[i].Due = time.Now().Add(s.rows[i].Due.Sub(time.Time{}))
			if s.rows[i].Key == "stuck" {
				b.stuck[s.rows[i].Identity.ID] = true
			}
		}
		w := actors.New(
			actors.Config{
				Asker:      b,
				Logger:     slog.New(slog.DiscardHandler),
				Storage:    actors.Storage{Store: s},
				Membership: actors.Membership{Owner: s.owner},
			},
		).Waker()
		s.kick = w.Kick
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			w.Run(ctx)
		}()
		synctest.Wait()
		test(t, b)
		cancel()
		<-done
	})
}

// wakeupRow is a wake-up due in a time from the start.
func wakeupRow(id, key string, due time.Duration) storeapi.DueWakeup {
	return storeapi.DueWakeup{Identity: identity(id), Wakeup: storeapi.Wakeup{Key: key, Due: time.Time{}.Add(due)}}
}

// INV10: the first look takes every row, whenever it is due; later ones what is
// due, each grain once in ten seconds.
func TestRowsAreWokenWhenDue_INV10(t *testing.T) {
	t.Parallel()
	s := &wakeupStore{
		rows: []storeapi.DueWakeup{
			wakeupRow("now", "a", 0),
			wakeupRow("now", "b", 0),
			wakeupRow("soon", "a", 20*time.Second),
		},
	}
	withWaker(t, s, func(t *testing.T, b *wakeCounter) {
		if b.count("now") != 1 || b.count("soon") != 1 {
			t.Errorf("the first look woke %v", b.rung)
		}
		time.Sleep(19 * time.Second)
		if b.count("now") != 2 || b.count("soon") != 1 {
			t.Errorf("after 19 s: %v", b.rung)
		}
		time.Sleep(3 * time.Second)
		if b.count("soon") != 2 {
			t.Errorf("after 22 s: %v", b.rung)
		}
		for id, at := range b.rung {
			for i := 1; i < len(at); i++ {
				if at[i].Sub(at[i-1]) < 10*time.Second {
					t.Errorf("%s was woken at %v and %v", id, at[i-1], at[i])
				}
			}
		}
		s.mu.Lock()
		s.rows = nil // the work is done
		s.mu.Unlock()
		n := b.count("now")
		time.Sleep(time.Minute)
		if b.count("now") != n {
			t.Error("woken without a row")
		}
	})
}

// INV10: rows that stay, because their work does, hide no others.
func TestWaitingWorkOfManyHidesNobodys_INV10(t *testing.T) {
	t.Parallel()
	const n = 3000
	s := &wakeupStore{}
	for i := range n {
		s.rows = append(s.rows, wakeupRow(fmt.Sprintf("kb-%d", i), "work", 0))
	}
	withWaker(t, s, func(t *testing.T, b *wakeCounter) {
		time.Sleep(10 * time.Second)
		for i := range n {
			if b.count(fmt.Sprintf("kb-%d", i)) == 0 {
				t.Fatalf("kb-%d was not woken within 10 s", i)
			}
		}
	})
}

// A grain that does not answer holds up no other.
func TestGrainThatDoesNotAnswerHoldsUpNobody(t *testing.T) {
	t.Parallel()
	s := &wakeupStore{}
	for i := range 8 {
		s.rows = append(s.rows, wakeupRow(fmt.Sprintf("stuck-%d", i), "stuck", 0))
	}
	s.rows = append(s.rows, wakeupRow("well", "work", 0))
	withWaker(t, s, func(t *testing.T, b *wakeCounter) {
		if b.count("well") != 1 {
			t.Error("not woken while others do not answer")
		}
		time.Sleep(25 * time.Second)
		if got := b.count("well"); got < 2 {
			t.Errorf("woken %d times in 25 s", got)
		}
	})
}

// A store that fails is asked again.
func TestWakerOutlivesAStoreThatFails(t *testing.T) {
	t.Parallel()
	s := &wakeupStore{rows: []storeapi.DueWakeup{wakeupRow("kb", "work", 0)}, err: storeapi.ErrUnavailable}
	withWaker(t, s, func(t *testing.T, b *wakeCounter) {
		time.Sleep(5 * time.Second)
		if b.count("kb") != 0 {
			t.Error("woken without having read the row")
		}
		s.mu.Lock()
		s.err = nil
		s.mu.Unlock()
		time.Sleep(2 * time.Second)
		if b.count("kb") != 1 {
			t.Errorf("woken %d times when the store is back", b.count("kb"))
		}
	})
}

// INV10: of several nodes each wakes its own; rows of others only when they are
// long overdue, in case nobody does.
func TestRowsAreWokenByTheirOwner_INV10(t *testing.T) {
	t.Parallel()
	s := &wakeupStore{
		rows: []storeapi.DueWakeup{
			wakeupRow("mine", "a", 0),
			wakeupRow("theirs", "a", 0),
			wakeupRow("mine later", "a", 20*time.Second),
			wakeupRow("theirs later", "a", 20*time.Second),
		},
		owner: &fakeOwnership{ids: map[string]bool{"mine": true, "mine later": true}},
	}
	withWaker(t, s, func(t *testing.T, b *wakeCounter) {
		want := func(when string, mine, later, theirs, theirsLater int) {
			t.Helper()
			synctest.Wait()
			got := [4]int{b.count("mine"), b.count("mine later"), b.count("theirs"), b.count("theirs later")}
			if got != [4]int{mine, later, theirs, theirsLater} {
				t.Errorf("%s: woken %v", when, got)
			}
		}
		want("at the start", 1, 1, 0, 0)
		time.Sleep(29*time.Second + 500*time.Millisecond)
		want("after 29 s", 3, 2, 0, 0)
		time.Sleep(2 * time.Second)
		want("after 31 s", 4, 3, 1, 0)
		time.Sleep(20 * time.Second)
		want("after 51 s", 6, 5, 3, 1)
	})
}

// INV10: after a change of the view the grains that came to this node go on at
// once, also where their rows are due later.
func TestTakenOverWorkGoesOnAtOnce_INV10(t *testing.T) {
	t.Parallel()
	own := &fakeOwnership{ids: map[string]bool{"mine": true}}
	s := &wakeupStore{
		rows: []storeapi.DueWakeup{
			wakeupRow("mine", "a", 0),
			wakeupRow("new", "a", time.Hour),
			wakeupRow("other", "a", time.Hour),
		},
		owner: own,
	}
	withWaker(t, s, func(t *testing.T, b *wakeCounter) {
		time.Sleep(1500 * time.Millisecond)
		own.set("new", true)
		s.kick()
		synctest.Wait()
		if b.count("new") != 1 || b.count("mine") != 1 || b.count("other") != 0 {
			t.Errorf("woken %v", b.rung)
		}
		s.mu.Lock()
		s.err = storeapi.ErrUnavailable
		s.mu.Unlock()
		own.set("other", true)
		s.kick()
		synctest.Wait()
		s.mu.Lock()
		s.err = nil
		s.mu.Unlock()
		time.Sleep(time.Second)
		synctest.Wait()
		if b.count("other") != 1 {
			t.Error("a look that failed was not made up for")
		}
	})
}

// INV10: the rows of others hide none of one's own, however many they are.
func TestRowsOfOthersHideNothing_INV10(t *testing.T) {
	t.Parallel()
	const n = 5000
	s := &wakeupStore{owner: &fakeOwnership{ids: map[string]bool{"mine": true}}}
	for i := range n {
		s.rows = append(s.rows, wakeupRow(fmt.Sprintf("theirs-%d", i), "work", 0))
	}
	s.rows = append(s.rows, wakeupRow("mine", "work", 0))
	withWaker(t, s, func(t *testing.T, b *wakeCounter) {
		if b.count("mine") != 1 {
			t.Error("not woken")
		}
		time.Sleep(12 * time.Second)
		if b.count("mine") != 2 || len(b.rung) != 1 {
			t.Errorf("%d were woken", len(b.rung))
		}
	})
}

// INV10: the waker may tell of a row that was removed since it looked. The next work needs one all the same.
func TestALateWakeCallCostsNoWorkItsRow_INV10(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		synctest.Wait()
		committing, parsing := env.faults.hold("Append", isKBOp), env.faults.hold("Parse", nil)
		changed := c.startCall(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_Update{Update: &granaryv1.UpdateKnowledgeBaseRequest{
					KnowledgeBase: &granaryv1.KnowledgeBase{
						Config: &granaryv1.Config{Retrieval: &granaryv1.RetrievalConfig{TopN: ptr[int32](3)}},
					},
					UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"config.retrieval"}},
				}},
			},
		)
		<-committing.entered // so the grain does not come to rest, where it would remove the row once more
		woken := c.startCall(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_Wake{Wake: &nodev1.Wake{Keys: []string{"work"}}},
			},
		)
		synctest.Wait()
		added := c.startCall(c.addCall("doc", page("alpha", 1)))
		synctest.Wait()
		committing.release()
		if err := errors.Join((<-changed).err, (<-woken).err, (<-added).err); err != nil {
			t.Fatal(err)
		}
		<-parsing.entered
		rows, err := env.store.DueWakeups(t.Context(), time.Now().Add(time.Hour), 10)
		if err != nil || len(rows) != 1 {
			t.Errorf("a document waits, and the rows are %v, %v", rows, err)
		}
		parsing.release()
		c.ready("doc")
	})
}
