package search

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// memoryRig has a limit of 100 units, and indexes that only pretend to have their size.
type memoryRig struct {
	*Memory
	t *testing.T

	mu      sync.Mutex
	evicted []string
}

func withMemoryRig(t *testing.T, test func(*testing.T, *memoryRig)) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMemory(100*bytesPerChunk, t.TempDir(), slog.New(slog.DiscardHandler))
		test(t, &memoryRig{Memory: m, t: t})
	})
}

func demandOf(name string, units int64) Demand {
	tenant, id, _ := strings.Cut(name, "/")
	return Demand{Owner: Owner{tenant, id}, Chunks: units, IsReplica: id == "replica"}
}

// load loads the index "tenant/id".
func (r *memoryRig) load(name string, units int64) *Index {
	d := demandOf(name, units)
	admission, err := r.Admit(r.t.Context(), d)
	if err != nil {
		r.t.Errorf("load %s: %v", name, err)
	}
	defer admission.Release()
	time.Sleep(time.Millisecond)

	isReplica := func() bool { return d.IsReplica }
	x := New(Options{Memory: r.Memory, Owner: d.Owner, IsReplica: isReplica, Evict: func(x *Index) {
		x.Close()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.evicted = append(r.evicted, name)
	}})
	r.t.Cleanup(x.Close)

	x.usage.chunks.Store(units)
	x.usage.needed.Store(units * bytesPerChunk)
	x.usage.held.Store(units * bytesPerChunk)
	r.add(units * bytesPerChunk)
	return x
}

func (r *memoryRig) wantEvicted(want string) {
	r.t.Helper()
	if got := strings.Join(r.evicted, " "); got != want {
		r.t.Errorf("evicted %q, want %q", got, want)
	}
}

func TestB7_ConcurrentLoadsStayWithinTheLimit(t *testing.T) {
	withMemoryRig(t, func(t *testing.T, r *memoryRig) {
		var loads sync.WaitGroup
		for i := range 12 {
			loads.Go(func() {
				if r.load(fmt.Sprint("acme/", i), 40); r.excess() > 0 {
					t.Errorf("%d bytes over the limit", r.excess())
				}
			})
		}
		loads.Wait()
	})
}

func TestB7_ALoadThatFindsNoRoomIsRefused(t *testing.T) {
	withMemoryRig(t, func(t *testing.T, r *memoryRig) {
		endless, _ := r.Admit(t.Context(), demandOf("acme/a", 70))
		refused := demandOf("acme/b", 70)

		if _, err := r.Admit(t.Context(), refused); !errors.Is(err, ErrNoMemory) {
			t.Errorf("got %v", err)
		}
		if u := r.Usage()[refused.Owner]; u != (OwnerUsage{WorkingSet: 70 * bytesPerChunk, RecentReloads: 1}) {
			t.Errorf("%+v", u)
		}

		endless.Release()
		r.load("acme/b", 70)
	})
}

func TestA11_ReplicasGiveWayToOwners(t *testing.T) {
	withMemoryRig(t, func(t *testing.T, r *memoryRig) {
		r.load("quiet/cold", 30)
		time.Sleep(2 * coldAfter)
		r.load("acme/replica", 30)
		r.load("globex/replica", 30)
		if _, err := r.Admit(t.Context(), demandOf("initech/replica", 30)); !errors.Is(err, ErrNoMemory) {
			t.Errorf("a replica that needs an eviction: %v", err)
		}

		began := time.Now()
		r.load("initech/own", 30)
		r.reclaim(t.Context())
		r.wantEvicted("globex/replica")
		if waited := time.Since(began); waited > time.Millisecond || r.Stats().Reloads > 0 {
			t.Errorf("the owner waited %v; %+v", waited, r.Stats())
		}
	})
}

func TestB6_ATenantWithTooManyIndexesEvictsItsOwn(t *testing.T) {
	withMemoryRig(t, func(t *testing.T, r *memoryRig) {
		r.load("quiet/oldest", 20)
		time.Sleep(5 * time.Second)
		for _, name := range []string{"noisy/a", "noisy/b", "noisy/c", "noisy/d"} {
			r.load(name, 40)
		}
		r.wantEvicted("noisy/a noisy/b")

		// A small tenant does not wait, and the large one then makes up for the overdraft.
		r.load("small/a", 10)
		r.wantEvicted("noisy/a noisy/b")
		time.Sleep(evictionGrace)
		r.reclaim(t.Context())
		r.wantEvicted("noisy/a noisy/b noisy/c")
	})
}

func TestB7_AnOversizedIndexStaysBesideASmallOne(t *testing.T) {
	withMemoryRig(t, func(t *testing.T, r *memoryRig) {
		r.load("acme/huge", 300)
		small := r.load("acme/small", 20)
		for _, idle := range []time.Duration{2 * evictionGrace, coldAfter} {
			time.Sleep(idle)
			small.Touch()
			r.reclaim(t.Context())
		}
		r.wantEvicted("")

		r.load("acme/second", 300)
		r.wantEvicted("acme/huge")
	})
}

func TestB7_OnlyRepeatedReloadsAreThrashing(t *testing.T) {
	withMemoryRig(t, func(t *testing.T, r *memoryRig) {
		alternate := func(pause time.Duration) MemoryStats {
			for i := range 6 {
				time.Sleep(pause)
				r.load(fmt.Sprint("acme/", i%2), 60)
			}
			return r.Stats()
		}

		if s := alternate(coldAfter); s.Reloads != 0 {
			t.Errorf("cold indexes: %+v", s)
		}
		if s := alternate(time.Second); !s.IsThrashing() {
			t.Errorf("indexes in use: %+v", s)
		}

		time.Sleep(2 * workingSetWindow)
		if s := r.Stats(); s.IsThrashing() {
			t.Errorf("afterwards: %+v", s)
		}
	})
}
