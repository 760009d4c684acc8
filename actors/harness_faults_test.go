package actors_test

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// op describes one call to a store or service, for hooks.
type op struct {
	ctx   context.Context
	name  string
	grain storeapi.Identity
	batch storeapi.Batch // set for Append
	fence storeapi.Fence // set for Append and ChangeIndexShards
	text  string         // set for Parse, and to the document for PutPoints
	texts int            // number of inputs to Passages
	bytes int            // that SaveIndex or ChangeIndexShards stores

	change storeapi.ShardChange // set for ChangeIndexShards
}

// hook intercepts an operation. It may run it by calling do, return an error, or both.
type hook func(o op, do func() error) error

// faults injects failures into a node's calls to its stores and services, and counts the calls. An
// operation without a hook runs normally.
type faults struct {
	mu            sync.Mutex
	hooks         map[string]hook
	defaultHook   hook // for operations without their own
	calls         map[string]int
	embedded      map[string]bool // hashes of the chunks whose vectors were written
	createdBlobs  []string        // ids of the committed blobs
	pages         map[string]string
	dead          bool
	opsUntilCrash int  // 0: no crash is scheduled
	crashAfterOp  bool // the last operation takes effect, but reports a failure
}

func newFaults() *faults {
	return &faults{hooks: make(map[string]hook), calls: make(map[string]int), embedded: make(map[string]bool)}
}

// on sets the hook of an operation. A nil hook removes it.
func (f *faults) on(name string, h hook) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hooks[name] = h
}

// setPage sets the text that fakeFetcher returns for a URL.
func (f *faults) setPage(url, text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pages == nil {
		f.pages = make(map[string]string)
	}
	f.pages[url] = text
}

func (f *faults) page(url string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if text, edited := f.pages[url]; edited {
		return text
	}
	return url[strings.LastIndexByte(url, '/')+1:]
}

// crash makes every later operation fail without effect.
func (f *faults) crash() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dead = true
}

func (f *faults) count(name string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls[name]
}

func (f *faults) hashes() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Keys(f.embedded))
}

func (f *faults) run(o op, do func() error) error {
	f.mu.Lock()
	f.calls[o.name]++
	f.calls[o.name+"/"+o.grain.Kind]++
	h := f.hooks[o.name]
	if h == nil {
		h = f.defaultHook
	}
	burnt := o.name != "DueWakeups" && f.countDownToCrash() // polls depend on time, not on progress
	f.mu.Unlock()
	if burnt {
		if f.crashAfterOp {
			_ = do()
		}
		return storeapi.ErrUnavailable
	}
	alive := func() error {
		f.mu.Lock()
		dead := f.dead
		f.mu.Unlock()
		if dead {
			return storeapi.ErrUnavailable
		}
		return do()
	}
	if h == nil {
		return alive()
	}
	return h(o, alive)
}

// crashAt crashes the node at its nth operation from now. If late is set, that operation takes effect.
func (f *faults) crashAt(n int, late bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.opsUntilCrash, f.crashAfterOp = n, late
}

// countDownToCrash counts an operation, and reports whether the node crashes at it.
func (f *faults) countDownToCrash() bool {
	if f.opsUntilCrash == 0 {
		return false
	}
	f.opsUntilCrash--
	f.dead = f.dead || f.opsUntilCrash == 0
	return f.opsUntilCrash == 0
}

// hasCrashed reports whether the node has crashed.
func (f *faults) hasCrashed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dead
}

// firstMatch returns a predicate that is true once, for the first operation that matches. A nil match takes any.
// Operations can be concurrent, so it calls match under a lock: match may count, but must not block.
func firstMatch(match func(op) bool) func(op) bool {
	var mu sync.Mutex
	found := false
	return func(o op) bool {
		mu.Lock()
		defer mu.Unlock()

		if found {
			return false
		}
		found = match == nil || match(o)
		return found
	}
}

// failOnce makes the next matching operation fail with err. If applied is set, it takes effect first.
func (f *faults) failOnce(name string, match func(op) bool, err error, applied bool) {
	isFirst := firstMatch(match)
	f.on(name, func(o op, do func() error) error {
		if !isFirst(o) {
			return do()
		}
		if applied {
			if out := do(); out != nil {
				return out
			}
		}
		return err
	})
}

// heldOp is an operation that is blocked until the test calls release or fail.
type heldOp struct {
	entered chan struct{}
	resume  chan error
}

// hold blocks the next matching operation before it takes effect. If its context ends first, the operation
// returns the context's error.
func (f *faults) hold(name string, match func(op) bool) *heldOp {
	h := &heldOp{entered: make(chan struct{}), resume: make(chan error, 1)}
	isFirst := firstMatch(match)
	f.on(name, func(o op, do func() error) error {
		if !isFirst(o) {
			return do()
		}
		close(h.entered)
		select {
		case err := <-h.resume:
			if err != nil {
				return err
			}
			return do()
		case <-o.ctx.Done():
			return o.ctx.Err()
		}
	})
	return h
}

// holdIgnoringContext is like hold, but the operation stays blocked when its context ends.
func (f *faults) holdIgnoringContext(name string, match func(op) bool) *heldOp {
	h := &heldOp{entered: make(chan struct{}), resume: make(chan error, 1)}
	isFirst := firstMatch(match)
	f.on(name, func(o op, do func() error) error {
		if isFirst(o) {
			close(h.entered)
			if err := <-h.resume; err != nil {
				return err
			}
		}
		return do()
	})
	return h
}

// release lets the operation take effect, and fail makes it return err without effect.
func (h *heldOp) release()       { h.resume <- nil }
func (h *heldOp) fail(err error) { h.resume <- err }

// stall blocks all operations of this name until goOn is called.
func (f *faults) stall(name string) (goOn func()) {
	let := make(chan struct{})
	f.on(name, func(o op, do func() error) error {
		select {
		case <-let:
			return do()
		case <-o.ctx.Done():
			return o.ctx.Err()
		}
	})
	return func() { close(let) }
}

func isKBOp(o op) bool { return o.grain.Kind == "kb" }

// hasEvent matches the appends of a knowledge base whose batch has an event of this type.
func hasEvent(typ string) func(op) bool {
	return func(o op) bool {
		return isKBOp(o) && slices.ContainsFunc(o.batch.Events, func(e storeapi.Event) bool { return e.Type == typ })
	}
}

// wakeupCache caches a store's wake-up rows. The waker polls 86,400 times in a simulated day, and the rows
// rarely change. A nil cache reads the store each time, for stores that several nodes write to.
type wakeupCache struct {
	mu     sync.Mutex
	readAt time.Time // zero after a write
	rows   []storeapi.DueWakeup
}

// wakeupCacheTTL bounds staleness: a write whose caller gave up may land after the cache was invalidated.
const wakeupCacheTTL = 20 * time.Second

// due returns the wake-ups that are due, and reloads the cache if it may be stale.
func (w *wakeupCache) due(
	ctx context.Context,
	s storeapi.Store,
	now time.Time,
	limit int,
) ([]storeapi.DueWakeup, error) {
	if w == nil {
		return s.DueWakeups(ctx, now, limit)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.readAt.IsZero() || time.Since(w.readAt) >= wakeupCacheTTL {
		rows, err := s.DueWakeups(ctx, now.Add(1000*time.Hour), 1<<17)
		if err != nil {
			return nil, err
		}
		w.rows, w.readAt = rows, time.Now()
	}
	end := slices.IndexFunc(w.rows, func(r storeapi.DueWakeup) bool { return r.Due.After(now) })
	if end < 0 {
		end = len(w.rows)
	}
	return slices.Clone(w.rows[:min(end, limit)]), nil
}

func (w *wakeupCache) invalidate() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readAt = time.Time{}
}

// faultyStore is a journal store with fault injection.
type faultyStore struct {
	storeapi.Store
	f       *faults
	wakeups *wakeupCache
}

func (s *faultyStore) Acquire(
	ctx context.Context,
	id storeapi.Identity,
	c storeapi.Claim,
) (fence storeapi.Fence, head int64, err error) {
	err = s.f.run(op{ctx: ctx, name: "Acquire", grain: id}, func() (e error) {
		fence, head, e = s.Store.Acquire(ctx, id, c)
		return e
	})
	return fence, head, err
}

func (s *faultyStore) Verify(ctx context.Context, fence storeapi.Fence) error {
	return s.f.run(op{ctx: ctx, name: "Verify", grain: fence.Identity}, func() error {
		return s.Store.Verify(ctx, fence)
	})
}

func (s *faultyStore) Release(ctx context.Context, fence storeapi.Fence) error {
	return s.f.run(op{ctx: ctx, name: "Release", grain: fence.Identity}, func() error {
		return s.Store.Release(ctx, fence)
	})
}

func (s *faultyStore) Owner(ctx context.Context, id storeapi.Identity) (o storeapi.Owner, err error) {
	err = s.f.run(op{ctx: ctx, name: "Owner", grain: id}, func() (e error) { o, e = s.Store.Owner(ctx, id); return e })
	return o, err
}

func (s *faultyStore) Append(ctx context.Context, fence storeapi.Fence, b storeapi.Batch) error {
	return s.f.run(op{ctx: ctx, name: "Append", grain: fence.Identity, batch: b, fence: fence}, func() error {
		defer s.wakeups.invalidate()
		return s.Store.Append(ctx, fence, b)
	})
}

func (s *faultyStore) Events(
	ctx context.Context,
	id storeapi.Identity,
	after int64,
	limit int,
) (out []storeapi.Event, err error) {
	err = s.f.run(op{ctx: ctx, name: "Events", grain: id}, func() (e error) {
		out, e = s.Store.Events(ctx, id, after, limit)
		return e
	})
	return out, err
}

func (s *faultyStore) FindIdempotency(
	ctx context.Context,
	fence storeapi.Fence,
	key storeapi.IdempotencyKey,
) (r storeapi.Idempotency, ok bool, err error) {
	err = s.f.run(op{ctx: ctx, name: "FindIdempotency", grain: fence.Identity},
		func() (e error) { r, ok, e = s.Store.FindIdempotency(ctx, fence, key); return e })
	return r, ok, err
}

func (s *faultyStore) SaveSnapshot(ctx context.Context, fence storeapi.Fence, snap storeapi.Snapshot) error {
	return s.f.run(op{ctx: ctx, name: "SaveSnapshot", grain: fence.Identity}, func() error {
		return s.Store.SaveSnapshot(ctx, fence, snap)
	})
}

func (s *faultyStore) LoadSnapshot(ctx context.Context, id storeapi.Identity) (snap storeapi.Snapshot, err error) {
	err = s.f.run(op{ctx: ctx, name: "LoadSnapshot", grain: id}, func() (e error) {
		snap, e = s.Store.LoadSnapshot(ctx, id)
		return e
	})
	return snap, err
}

func (s *faultyStore) SaveIndex(ctx context.Context, fence storeapi.Fence, data []byte) error {
	return s.f.run(op{ctx: ctx, name: "SaveIndex", grain: fence.Identity, bytes: len(data)}, func() error {
		return s.Store.SaveIndex(ctx, fence, data)
	})
}

func (s *faultyStore) SaveIndexFrom(ctx context.Context, fence storeapi.Fence, r io.Reader, size int64) error {
	return s.f.run(op{ctx: ctx, name: "SaveIndex", grain: fence.Identity, bytes: int(size)}, func() error {
		return s.Store.SaveIndexFrom(ctx, fence, r, size)
	})
}

func (s *faultyStore) OpenIndex(ctx context.Context, id storeapi.Identity) (data io.ReadCloser, err error) {
	err = s.f.run(op{ctx: ctx, name: "LoadIndex", grain: id}, func() (e error) {
		data, e = s.Store.OpenIndex(ctx, id)
		return e
	})
	return data, err
}

func (s *faultyStore) ChangeIndexShards(ctx context.Context, fence storeapi.Fence, c storeapi.ShardChange) error {
	o := op{ctx: ctx, name: "ChangeIndexShards", grain: fence.Identity, fence: fence, change: c}
	for _, values := range []map[string][]byte{c.Put, c.PutBlocks} {
		for _, value := range values {
			o.bytes += len(value)
		}
	}
	return s.f.run(o, func() error { return s.Store.ChangeIndexShards(ctx, fence, c) })
}

// ReadIndexBlocks also adds to the counter "block bytes".
func (s *faultyStore) ReadIndexBlocks(ctx context.Context, id storeapi.Identity, names []string) ([][]byte, error) {
	var blocks [][]byte
	err := s.f.run(op{ctx: ctx, name: "ReadIndexBlocks", grain: id}, func() (e error) {
		blocks, e = s.Store.ReadIndexBlocks(ctx, id, names)
		return e
	})
	if err != nil {
		return nil, err
	}

	for _, block := range blocks {
		s.f.increment("block bytes", len(block))
	}
	return blocks, nil
}

func (s *faultyStore) DeleteIndexBlocks(ctx context.Context, fence storeapi.Fence, prefix string) error {
	return s.f.run(op{ctx: ctx, name: "DeleteIndexBlocks", grain: fence.Identity}, func() error {
		return s.Store.DeleteIndexBlocks(ctx, fence, prefix)
	})
}

func (s *faultyStore) DueWakeups(ctx context.Context, now time.Time, limit int) (out []storeapi.DueWakeup, err error) {
	err = s.f.run(op{ctx: ctx, name: "DueWakeups"}, func() (e error) {
		out, e = s.wakeups.due(ctx, s.Store, now, limit)
		return e
	})
	return out, err
}

func (s *faultyStore) EndTenant(ctx context.Context, fence storeapi.Fence) error {
	return s.f.run(op{ctx: ctx, name: "EndTenant", grain: fence.Identity}, func() error {
		return s.Store.EndTenant(ctx, fence)
	})
}

func (s *faultyStore) PurgeDeleted(ctx context.Context, id storeapi.Identity) error {
	return s.f.run(op{ctx: ctx, name: "PurgeDeleted", grain: id}, func() error { return s.Store.PurgeDeleted(ctx, id) })
}

func (s *faultyStore) Erase(ctx context.Context, fence storeapi.Fence) error {
	return s.f.run(op{ctx: ctx, name: "Erase", grain: fence.Identity}, func() error {
		defer s.wakeups.invalidate()
		return s.Store.Erase(ctx, fence)
	})
}

// faultyBlobs is a blob store with fault injection.
type faultyBlobs struct {
	storeapi.BlobStore
	f *faults
}

func (b *faultyBlobs) CreateBlob(ctx context.Context, tenant string) (w storeapi.BlobWriter, err error) {
	err = b.f.run(op{ctx: ctx, name: "CreateBlob"}, func() (e error) {
		w, e = b.BlobStore.CreateBlob(ctx, tenant)
		return e
	})
	if err != nil {
		return nil, err
	}
	return &faultyBlobWriter{w, b.f}, nil
}

type faultyBlobWriter struct {
	storeapi.BlobWriter
	f *faults
}

func (w *faultyBlobWriter) Commit(ctx context.Context) (info storeapi.BlobInfo, err error) {
	err = w.f.run(op{ctx: ctx, name: "CommitBlob"}, func() (e error) { info, e = w.BlobWriter.Commit(ctx); return e })
	if err == nil {
		w.f.mu.Lock()
		w.f.createdBlobs = append(w.f.createdBlobs, info.ID)
		w.f.mu.Unlock()
	}
	return info, err
}

func (b *faultyBlobs) OpenBlob(
	ctx context.Context,
	tenant, id string,
) (r io.ReadCloser, info storeapi.BlobInfo, err error) {
	err = b.f.run(op{ctx: ctx, name: "OpenBlob"}, func() (e error) {
		r, info, e = b.BlobStore.OpenBlob(ctx, tenant, id)
		return e
	})
	return r, info, err
}

func (b *faultyBlobs) DeleteBlob(ctx context.Context, tenant, id string) error {
	return b.f.run(op{ctx: ctx, name: "DeleteBlob"}, func() error { return b.BlobStore.DeleteBlob(ctx, tenant, id) })
}

// DeleteBlobs has the faults of DeleteBlob.
func (b *faultyBlobs) DeleteBlobs(ctx context.Context, tenant string, ids []string) error {
	return b.f.run(op{ctx: ctx, name: "DeleteBlob"}, func() error { return b.BlobStore.DeleteBlobs(ctx, tenant, ids) })
}

func (b *faultyBlobs) ClaimedBlobs(
	ctx context.Context,
	id storeapi.Identity,
	after string,
	limit int,
) (out []string, err error) {
	err = b.f.run(op{ctx: ctx, name: "ClaimedBlobs", grain: id}, func() (e error) {
		out, e = b.BlobStore.ClaimedBlobs(ctx, id, after, limit)
		return e
	})
	return out, err
}
