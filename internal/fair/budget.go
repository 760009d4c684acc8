package fair

import (
	"context"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/internal/waits"
)

// shareFactor is how many times the free bytes one tenant may hold. A tenant that is alone gets seven eighths of a
// budget, two get seven fifteenths each, and some is left for the next.
const shareFactor = 7

// Budget shares bytes of memory between tenants. Bytes that become free go to the tenant that holds the fewest.
//
// A tenant's only reservation is granted whenever any bytes are free, so that it need not wait for other tenants'
// work. The budget can therefore be exceeded, by one reservation.
type Budget struct {
	capacity int64

	mu      sync.Mutex
	used    int64
	held    map[string]int64 // by tenant
	waiters []*growth        // in order of arrival
}

// Reservation is the part of a [Budget] that one request holds.
type Reservation struct {
	budget *Budget
	tenant string
	size   int64 // guarded by the budget's mutex
}

// growth is a request to enlarge a reservation.
type growth struct {
	of          *Reservation
	size, claim int64
	granted     chan struct{}
}

// NewBudget returns a budget of which nothing is reserved.
func NewBudget(bytes int64) *Budget { return &Budget{capacity: bytes, held: make(map[string]int64)} }

// Open returns an empty reservation.
func (b *Budget) Open(tenant string) *Reservation { return &Reservation{budget: b, tenant: tenant} }

// Usage returns the bytes that are reserved, and the number of requests that wait.
func (b *Budget) Usage() (bytes int64, waiting int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used, len(b.waiters)
}

// Grow waits until the reservation has size bytes, or ctx ends. claim is the most that it will ever need. It grows
// only while all of that would fit, so requests that hold a part never wait for each other in a circle (the banker's
// algorithm).
func (r *Reservation) Grow(ctx context.Context, size, claim int64) error {
	g := r.ask(size, claim)
	select {
	case <-g.granted:
		return nil
	default:
	}
	defer waits.RequestMemory.Record(ctx, time.Now())

	select {
	case <-g.granted:
	case <-ctx.Done():
		if r.budget.withdraw(g) {
			return ctx.Err()
		}
	}
	return nil
}

// TryGrow is [Reservation.Grow] without waiting.
func (r *Reservation) TryGrow(size, claim int64) bool { return !r.budget.withdraw(r.ask(size, claim)) }

// Shrink frees what the reservation holds above size.
func (r *Reservation) Shrink(size int64) {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()

	if size < r.size {
		b.resize(r, size)
		b.dispatch()
	}
}

// Release frees all bytes. It is idempotent, and does nothing on a nil Reservation.
func (r *Reservation) Release() {
	if r != nil {
		r.Shrink(0)
	}
}

func (r *Reservation) ask(size, claim int64) *growth {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()

	// Anything larger would have to wait until its tenant does nothing else.
	largest := b.capacity / 2
	g := &growth{of: r, size: min(size, largest), claim: min(max(size, claim), largest), granted: make(chan struct{})}

	b.waiters = append(b.waiters, g)
	b.dispatch()
	return g
}

// withdraw ends a wait. It returns false if the bytes have been granted.
func (b *Budget) withdraw(g *growth) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	at := slices.Index(b.waiters, g)
	if at < 0 {
		return false
	}

	b.waiters = slices.Delete(b.waiters, at, at+1)
	b.dispatch()
	return true
}

func (b *Budget) resize(r *Reservation, size int64) {
	b.used += size - r.size
	b.held[r.tenant] += size - r.size
	r.size = size

	if b.held[r.tenant] == 0 {
		delete(b.held, r.tenant)
	}
}

// dispatch grants all that fits.
func (b *Budget) dispatch() {
	for at := b.next(); at >= 0; at = b.next() {
		g := b.waiters[at]
		b.waiters = slices.Delete(b.waiters, at, at+1)
		b.resize(g.of, max(g.size, g.of.size))
		close(g.granted)
	}
}

// next returns the index of the waiter to serve, or -1.
func (b *Budget) next() int {
	best, hasWaiter := -1, make(map[string]bool)
	for at, g := range b.waiters {
		// A tenant's new requests keep their order, or small ones would starve a large one.
		tenant := g.of.tenant
		overtakes := g.of.size == 0 && hasWaiter[tenant]
		hasWaiter[tenant] = true

		if !overtakes && b.fits(g) && (best < 0 || b.held[tenant] < b.held[b.waiters[best].of.tenant]) {
			best = at
		}
	}
	return best
}

func (b *Budget) fits(g *growth) bool {
	r := g.of
	free, besides := b.capacity-b.used+r.size, b.held[r.tenant]-r.size

	switch {
	case g.size <= r.size:
		return true
	case besides == 0:
		return free > 0
	}
	return besides+g.claim <= shareFactor*(free-g.claim)
}
