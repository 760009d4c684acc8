package sched

import (
	"context"
	"time"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// reconcile requests a lease if more permits or a renewal are needed, and otherwise schedules the next
// tick.
func (p *PermitPool) reconcile(key PermitKey, t *tenantPermits) {
	switch {
	case t.requesting:
	case !t.exhausted && t.demand() > t.granted, time.Until(t.until) < PermitTTL-renewInterval && t.demand() > 0:
		p.requestLease(key, t)
	default:
		p.scheduleTick(key, t)
	}
}

// scheduleTick sets the timer for the next tick.
func (p *PermitPool) scheduleTick(key PermitKey, t *tenantPermits) {
	if p.closed {
		return
	}
	wait := renewInterval
	if len(t.waiting) > 0 {
		wait = retryInterval
	} else if len(t.running) == 0 || int64(len(t.running)) < t.granted {
		wait = lingerTime
	}
	if t.timer != nil {
		t.timer.Stop()
	}
	t.timer = time.AfterFunc(wait, func() { p.tick(key, t) })
}

// tick renews the lease, requests more permits, returns unused ones, and handles expiry.
func (p *PermitPool) tick(key PermitKey, t *tenantPermits) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.tenants[key] != t || t.requesting {
		return
	}
	if t.granted > 0 && !now.Before(t.until) {
		p.expire(t)
	}
	t.offer(now)
	spare := t.granted > t.demand() || t.granted > t.share
	switch {
	case t.demand() == 0 && t.granted == 0:
		delete(p.tenants, key)
	case t.demand() > t.granted, spare && t.idle, now.Sub(t.until.Add(-PermitTTL)) >= renewInterval:
		p.requestLease(key, t)
	default:
		t.idle = spare
		p.scheduleTick(key, t)
	}
}

// expire stops all runs, because the tenant may now grant their permits to another node.
func (p *PermitPool) expire(t *tenantPermits) {
	t.granted, t.share = 0, 0
	p.cfg.Logger.Warn("the lease on concurrency permits expired; stopping document processing", "runs", len(t.running))
	for permit := range t.running {
		go permit.lost()
	}
}

// requestLease reports the permits held and wanted to the tenant, in the background.
func (p *PermitPool) requestLease(key PermitKey, t *tenantPermits) {
	if p.closed {
		return
	}
	t.requesting, t.idle = true, false
	p.seq++
	t.granted = min(t.granted, max(int64(len(t.running))+t.offeredCount(), min(t.share, t.demand())))
	q := &nodev1.LeasePlaces{
		Holder:  key.holder,
		Version: p.seq,
		Held:    t.granted,
		Used:    int64(len(t.running)),
		Want:    t.demand(),
	}
	sent := time.Now()
	p.requests.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), renewInterval)
		defer cancel()
		lease, err := p.cfg.Lease(ctx, key.tenant, q)
		p.applyLease(key, t, q, sent, lease, err)
	})
}

// applyLease applies the tenant's reply to a lease request.
func (p *PermitPool) applyLease(
	key PermitKey,
	t *tenantPermits,
	q *nodev1.LeasePlaces,
	sent time.Time,
	a *nodev1.PlaceLease,
	err error,
) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t.requesting = false
	now := time.Now()
	if err == nil && a != nil && a.GetVersion() == q.GetVersion() {
		t.granted, t.share, t.until = a.GetGranted(), a.GetShare(), sent.Add(a.GetTtl().AsDuration()-leaseMargin)
		t.limit, t.exhausted = a.GetLimit(), a.GetGranted() < q.GetWant()
	} else if err != nil {
		p.cfg.Logger.Debug("failed to lease concurrency permits", "tenant", key.tenant, "error", err)
	}
	switch {
	case t.granted > 0 && !now.Before(t.until):
		p.expire(t)
	case err == nil && a != nil && int64(len(t.running)) > t.granted:
		p.expire(t) // the lease under which they started has ended
	}
	t.offer(now)
	if t.granted == 0 && t.demand() == 0 {
		delete(p.tenants, key)
		return
	}
	p.scheduleTick(key, t)
}
