package ratelimit

import (
	"context"
	"sync"
	"time"
)

const (
	sweepEvery = 250 * time.Millisecond // each sweep covers 1/sweepParts of the shards
	sweepParts = 4
	closers    = 32 // concurrent requests that return tokens in Close
)

// Run returns unused tokens and evicts idle accounts until ctx ends.
func (h *Holder) Run(ctx context.Context) {
	t := time.NewTicker(sweepEvery)
	defer t.Stop()
	for part := 0; ; part = (part + 1) % sweepParts {
		select {
		case <-t.C:
			h.sweep(part)
		case <-ctx.Done():
			return
		}
	}
}

func (h *Holder) sweep(part int) {
	now := h.now()
	drop := int64(idleDrop)
	if h.count.Load() > maxAccounts {
		drop = int64(crowdedDrop)
	}
	for i := part; i < shards; i += sweepParts {
		h.sweepShard(&h.shards[i], now, drop)
	}
}

func (h *Holder) sweepShard(s *shard, now, drop int64) {
	var idle, gone []*bucket
	s.mu.RLock()
	for _, a := range s.accounts {
		since := now - a.seen.Load()
		switch {
		case since >= drop:
			gone = append(gone, a.bucket)
		case since >= int64(idleReturn) && a.left.Load() > 0:
			idle = append(idle, a.bucket)
		}
	}
	s.mu.RUnlock()
	for _, b := range idle {
		h.returnTokens(b)
	}
	if len(gone) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range gone {
		if h.evict(b, now, drop) {
			delete(s.accounts, accountKey{b.tenant, b.meter})
			h.count.Add(-1)
		}
	}
}

// returnTokens returns a bucket's unspent tokens to the tenant.
func (h *Holder) returnTokens(b *bucket) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.flight != nil || b.Ended() || b.unreachable {
		return
	}
	over := h.now() >= b.ends.Load()
	b.dropUnspent()
	if !over { // tokens of a past window are worthless
		h.startLease(b, 0, priorityFull)
	}
}

// evict ends a bucket that has no tokens and no uncharged credit, so that its successor starts from the
// state that the tenant has recorded.
func (h *Holder) evict(b *bucket, now, drop int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	uncharged := b.credit > b.charged
	if b.flight != nil || now-b.seen.Load() < drop || uncharged && now-b.seen.Load() < int64(time.Hour) {
		return false
	}
	if b.left.Load() > 0 && now < b.ends.Load() {
		if !b.unreachable {
			b.dropUnspent()
			h.startLease(b, 0, priorityFull)
		}
		return false
	}
	b.left.Store(0)
	b.ends.Store(ended)
	return true
}

// Close returns the unspent tokens and waits for requests in flight, until ctx ends. Tokens that are leased
// meanwhile or later are not returned.
func (h *Holder) Close(ctx context.Context) {
	var list []*bucket
	for i := range h.shards {
		s := &h.shards[i]
		s.mu.RLock()
		for _, a := range s.accounts {
			if a.left.Load() > 0 || a.bucket.isLeasing() {
				list = append(list, a.bucket)
			}
		}
		s.mu.RUnlock()
	}
	var draining sync.WaitGroup
	slots := make(chan struct{}, closers)
	for i := 0; i < len(list) && ctx.Err() == nil; i++ {
		slots <- struct{}{}
		draining.Go(func() {
			h.drain(ctx, list[i])
			<-slots
		})
	}
	draining.Wait()
}

// isLeasing reports whether a lease request is in flight.
func (b *bucket) isLeasing() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.flight != nil
}

// drain returns a bucket's tokens, after any request in flight.
func (h *Holder) drain(ctx context.Context, b *bucket) {
	for range 2 {
		if !b.isLeasing() {
			h.returnTokens(b)
		}
		b.mu.Lock()
		f := b.flight
		b.mu.Unlock()
		if f == nil {
			return
		}
		select {
		case <-f.done:
		case <-ctx.Done():
			return
		}
	}
}
