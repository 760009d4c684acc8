package audit

import (
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// write is the group commit goroutine: it writes all waiting records with one sync, and answers their callers.
func (l *Log) write() {
	defer close(l.done)
	tick := time.NewTicker(retryTime)
	defer tick.Stop()
	summed := l.now()
	renewed := summed
	for {
		select {
		case e := <-l.queue:
			l.together(e)
		case <-tick.C:
			l.maintain()
			now := l.now()
			if now.Sub(summed) >= summaryEvery {
				summed = now
				l.summarise()
			}
			if l.cfg.Renew > 0 && now.Sub(renewed) >= l.cfg.Renew {
				renewed = now
				l.renew()
			}
		case <-l.quit:
			for {
				select {
				case e := <-l.queue:
					l.together(e)
					continue
				default:
				}
				l.summarise()
				l.end()
				return
			}
		}
	}
}

func (l *Log) together(e *entry) {
	l.writing.Lock()
	defer l.writing.Unlock()
	_ = l.commit(l.group(e)) // commit answers all callers
}

// group collects the other waiting records.
func (l *Log) group(first *entry) []*entry {
	if l.traffic.isHighRate() {
		runtime.Gosched() // let runnable calls join the group, without a timer
	}
	l.list = append(l.list[:0], first)
	for len(l.list) < groupLength {
		select {
		case e := <-l.queue:
			l.list = append(l.list, e)
		default:
			return l.list
		}
	}
	return l.list
}

// commit makes a group durable and answers it.
func (l *Log) commit(list []*entry) error {
	now := l.now()
	l.traffic.count(len(list), now)
	l.began.Store(now.UnixNano())
	err := l.put(list)
	l.began.Store(0)
	if err != nil {
		l.refused.Add(int64(len(list)))
	} else {
		l.records.Add(int64(len(list)))
	}
	for i, e := range list {
		if list[i] = nil; e.done != nil {
			e.done <- err
		}
	}
	if err == nil {
		l.wakeShipper()
	}
	return err
}

func (l *Log) put(list []*entry) error {
	if l.active == nil {
		return fmt.Errorf("%w: the last write failed", ErrUnavailable)
	}
	l.buffer = l.buffer[:0]
	for _, e := range list {
		l.link(&e.rec)
		l.buffer = appendFrame(l.buffer, e.rec)
	}
	if l.active.free() < int64(len(l.buffer)) {
		if err := l.rotate(); err != nil {
			l.fail(err)
			return fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
	}
	err := l.active.write(l.buffer)
	if err == nil {
		err = l.active.sync()
	}
	if err != nil {
		l.fail(err)
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	l.left.Store(l.active.forNew())
	l.warn(l.backlog.Add(int64(len(l.buffer))))
	return nil
}

// warn logs once when the backlog reaches half of its limit, when it reaches the limit, and when it falls below half
// again.
func (l *Log) warn(backlog int64) {
	now := min(backlog/max(l.cfg.MaxBytes/2, 1), 2)
	if now == l.warnedBacklog || now == 1 && l.warnedBacklog == 2 {
		return
	}
	l.warnedBacklog = now
	wait := []any{slog.Int64("bytes", backlog), slog.Int64("most", l.cfg.MaxBytes)}
	switch now {
	case 0:
		l.log.Info("audit log backlog is back to normal", wait...)
	case 1:
		l.log.Warn("audit log backlog has reached half of audit.max_backlog_bytes", wait...)
	default:
		l.log.Error("audit log backlog is full; requests are rejected until the store accepts records", wait...)
	}
}

// link appends a record to its tenant's hash chain.
func (l *Log) link(a *storeapi.Access) {
	if len(l.chains) >= maxChains && l.chains[a.Tenant] == nil {
		l.next()
	}
	chain := l.chains[a.Tenant]
	if chain == nil {
		chain = &storeapi.Chain{}
		l.chains[a.Tenant] = chain
	}
	a.Stream = l.boot
	if l.generation > 0 {
		a.Stream = fmt.Sprintf("%s/%d", l.boot, l.generation)
	}
	chain.Seq++
	a.Seq = chain.Seq
	a.Hash = storeapi.LinkAccess(chain.Hash, *a)
	chain.Hash = a.Hash
}

// next restarts the streams under a new name.
func (l *Log) next() {
	l.generation++
	clear(l.chains)
}

// renew ends all streams.
func (l *Log) renew() {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.next()
}

// rotate switches to the next segment, and waits if that is still being created.
func (l *Log) rotate() error {
	s, err := l.spare.take()
	if err != nil {
		return err
	}
	l.active.end()
	l.active = s
	return nil
}

// fail abandons the segment. Records after its durable part may or may not be on disk, so their numbers are never
// reused.
func (l *Log) fail(err error) {
	l.log.Error("cannot write the audit log; requests are rejected until it recovers", slog.Any("error", err))
	l.failed.Store(true)
	l.active.end()
	l.active = nil
	l.next()
	l.wakeShipper()
}

// maintain runs the periodic maintenance, even when no records arrive.
func (l *Log) maintain() {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.warn(l.backlog.Load())
	l.resumeWriting()
}

// resumeWriting tries to resume writing after a failure.
func (l *Log) resumeWriting() {
	if l.active != nil {
		return
	}
	s, err := l.spare.take()
	if err != nil {
		return
	}
	l.active = s
	l.left.Store(s.forNew())
	l.failed.Store(false)
	l.log.Info("audit log is writable again")
}

// summarise records the count of rate-limited unauthenticated calls.
func (l *Log) summarise() {
	n := l.unauthenticated.takeDropped()
	if n == 0 {
		return
	}
	e := &entry{rec: clean(storeapi.Access{
		Time:  l.now(),
		Phase: storeapi.PhaseSummary,
		Code:  "unauthenticated",
		Count: n,
	})}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.commit([]*entry{e}); err != nil {
		l.unauthenticated.giveBack(n)
		return
	}
	l.summarised.Add(n)
}

// end closes the segments.
func (l *Log) end() {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.ended = true
	if l.active != nil {
		l.active.end()
		l.active = nil
	}
	l.spare.close()
	l.wakeShipper()
}

// wakeShipper wakes the shipper.
func (l *Log) wakeShipper() {
	select {
	case l.kick <- struct{}{}:
	default:
	}
}

// bucket is a token bucket that counts its rejections.
type bucket struct {
	mu      sync.Mutex
	rate    float64
	burst   float64
	tokens  float64
	at      time.Time
	dropped int64
}

func newBucket(rate, burst float64, now time.Time) *bucket {
	return &bucket{rate: rate, burst: burst, tokens: burst, at: now}
}

func (b *bucket) take(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tokens = min(b.burst, b.tokens+b.rate*now.Sub(b.at).Seconds())
	b.at = now
	if b.tokens < 1 {
		b.dropped++
		return false
	}
	b.tokens--
	return true
}

func (b *bucket) takeDropped() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := b.dropped
	b.dropped = 0
	return n
}

func (b *bucket) giveBack(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dropped += n
}
