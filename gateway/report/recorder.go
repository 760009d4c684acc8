package report

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// gatherTime is how long a batch collects consumption, and so about what a crash loses.
	gatherTime = time.Second
	// maxRetryDelay is the longest pause between two attempts to send a batch.
	maxRetryDelay = 15 * time.Second
)

// MeterStore receives the batches of a [Recorder].
type MeterStore interface {
	AddMeters(ctx context.Context, b storeapi.MeterBatch) error
}

// Recorder sums what tenants consume on one node, and sends it to the store. A batch whose outcome is unknown is sent
// again unchanged and with the same number, so the store adds it once. Create it with [NewRecorder].
type Recorder struct {
	life string
	log  *slog.Logger
	wake chan struct{}

	mu       sync.Mutex
	gathered map[sumKey]storeapi.Consumption

	// batch is the last one that was begun. It has nothing once the store has confirmed it. Only Run uses it.
	batch storeapi.MeterBatch
}

type sumKey struct {
	tenant string
	day    storeapi.Day
	meter  storeapi.Meter
}

// NewRecorder returns the recorder of a node. life must be unique among all recorders that ever use the store.
func NewRecorder(life string, log *slog.Logger) *Recorder {
	return &Recorder{
		life:     life,
		log:      log,
		wake:     make(chan struct{}, 1),
		gathered: make(map[sumKey]storeapi.Consumption),
	}
}

// Record is a [storeapi.ConsumptionFunc]. It is safe for concurrent use, also before Run.
func (r *Recorder) Record(c storeapi.Consumption) {
	key := sumKey{tenant: c.Tenant, day: storeapi.DayOf(c.Began), meter: c.Meter}

	r.mu.Lock()
	defer r.mu.Unlock()

	// A sum keeps its earliest time. If it spans the erasure of a tenant, the next of that name pays for none of it.
	if sum, ok := r.gathered[key]; ok {
		c.Amount += sum.Amount
		if sum.Began.Before(c.Began) {
			c.Began = sum.Began
		}
	}
	r.gathered[key] = c

	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Run sends batches until ctx ends, and then tries once to send the rest.
func (r *Recorder) Run(ctx context.Context, store MeterStore) {
	for ctx.Err() == nil {
		select {
		case <-r.wake:
			r.gatherAndSend(ctx, store)
		case <-ctx.Done():
		}
	}

	if err := r.send(context.WithoutCancel(ctx), store, finalReportTimeout); err != nil {
		r.log.Warn("failed to store the last usage of this node; it will not be billed", "error", err)
	}
}

// gatherAndSend lets a batch grow, and retries until the store has it or ctx ends.
func (r *Recorder) gatherAndSend(ctx context.Context, store MeterStore) {
	retry := backoff.Exponential{Initial: gatherTime, Max: maxRetryDelay}

	wait := gatherTime
	for failures := 0; ctxtime.Sleep(ctx, wait) == nil; failures++ {
		err := r.send(ctx, store, storeTime)
		if err == nil {
			return
		}

		if failures == 0 && ctx.Err() == nil {
			r.log.Warn("failed to store usage; keeping it in memory", "error", err)
		}
		wait = retry.Delay(failures)
	}
}

// send repeats the unconfirmed batch, if there is one, and then sends what has been gathered since.
func (r *Recorder) send(ctx context.Context, store MeterStore, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	if err := r.confirmBatch(ctx, store); err != nil {
		return err
	}

	r.batch = storeapi.MeterBatch{Life: r.life, Number: r.batch.Number + 1, Consumed: r.takeGathered()}
	return r.confirmBatch(ctx, store)
}

func (r *Recorder) confirmBatch(ctx context.Context, store MeterStore) error {
	if len(r.batch.Consumed) == 0 {
		return nil
	}
	if err := store.AddMeters(ctx, r.batch); err != nil {
		return err
	}

	r.batch.Consumed = nil
	return nil
}

func (r *Recorder) takeGathered() []storeapi.Consumption {
	r.mu.Lock()
	defer r.mu.Unlock()

	list := slices.Collect(maps.Values(r.gathered))
	clear(r.gathered)
	return list
}
