package kbgrain

import (
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// expireBatch is how many documents expire in one write. Each may take a scan of its page, about 0.2 ms.
const expireBatch = 128

// expire deletes what has expired: the idle knowledge base, previous versions, or a batch of documents. Reads check the
// clock too, so an expired document is hidden before its deletion is committed.
func (g *kbGrain) expire() {
	if !g.isOpen() {
		return
	}
	now := g.cfg.Now()
	if g.deleteIfIdle(now) {
		return
	}
	g.record(g.kb.Versions.Expire(now), nil)
	if !g.kb.Documents.HasExpired(now) || g.isExpiring(now) {
		return
	}
	w := g.ensureWork()
	w.expiringFrom = g.kb.Documents.NextExpiry()
	g.record(g.kb.Documents.Expire(now, expireBatch), func(err error) {
		if w.expiringFrom = (time.Time{}); err == nil {
			g.expire()
		}
	})
}

// isExpiring reports whether a batch is being committed, and a document had expired by some time when it began.
func (g *kbGrain) isExpiring(by time.Time) bool {
	return g.work != nil && !g.work.expiringFrom.IsZero() && !g.work.expiringFrom.After(by) && !g.AllCommitted()
}

// isExpiryBehind reports whether expired documents wait for the commit of an earlier batch. Calls wait too, because
// counts would include those documents, and a longer retention would bring them back.
func (g *kbGrain) isExpiryBehind() bool {
	now := g.cfg.Now()
	return g.isExpiring(now) && g.kb.Documents.HasExpired(now)
}

// lastUseCounter stores the last use of a knowledge base that expires when idle. It is written at most once per
// step of [kb.KB.RoundUseTime] and rounded up, so it is never earlier than a use that was answered.
const lastUseCounter = "used"

func lastUseOf(counters []storeapi.Counter) time.Time {
	for _, c := range counters {
		if c.Name == lastUseCounter {
			return time.UnixMicro(c.Value).UTC()
		}
	}
	return time.Time{}
}

// recordUse postpones the expiry for a client's call. Nothing is written while the disk is full.
func (g *kbGrain) recordUse(m *nodev1.KnowledgeBaseCall) {
	if g.kb.Idle() == 0 || m.GetHeader().GetInternal() || m.GetTrial() || !g.isOpen() {
		return
	}
	now := g.cfg.Now()
	if end := g.kb.IdleUntil(g.lastUse); !end.After(now) {
		return // already expired
	}
	use := g.kb.RoundUseTime(now)
	if !use.After(g.lastUse) {
		return
	}
	g.lastUse = use
	if g.cfg.Full() {
		return
	}
	if w, err := g.EnqueueCounters([]storeapi.Counter{UseCounter(use)}); err == nil {
		g.storingUse = true
		w.Done = func(error) { g.storingUse = false }
		g.Flush()
	}
}

// isUseUnrecorded reports whether a use at this time has to be committed before it is answered.
func (g *kbGrain) isUseUnrecorded() bool {
	return g.kb.Idle() > 0 && (g.storingUse || g.kb.RoundUseTime(g.cfg.Now()).After(g.lastUse))
}

// deleteIfIdle deletes the knowledge base if it was unused for its idle timeout, and reports whether it did.
func (g *kbGrain) deleteIfIdle(now time.Time) bool {
	events := g.kb.EndIdle(g.lastUse, now)
	if len(events) == 0 {
		return false
	}
	g.Log().Info("deleting the knowledge base because its idle timeout has passed")
	uid := g.kb.UID()
	g.record(events, func(err error) {
		if err == nil {
			g.ensureWork().registrar.unregister(uid, func() {})
		}
	})
	return true
}

// lastUseTime returns the last use as clients see it. The recorded time may be in the future.
func (g *kbGrain) lastUseTime() time.Time {
	if now := g.cfg.Now(); g.lastUse.After(now) {
		return now
	}
	return g.kb.LastUse(g.lastUse)
}
