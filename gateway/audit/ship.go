package audit

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
)

const (
	shipBatch  = 512
	shipTime   = 30 * time.Second // one batch may take this long
	shipGather = 200 * time.Millisecond
)

// shipper tracks the segments on disk and the read position.
type shipper struct {
	mu       sync.Mutex
	segments []*segment // in order; the last may still be written to
	last     int64
}

func (s *shipper) add(seg *segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.segments = append(s.segments, seg)
	s.last = max(s.last, seg.number)
}

// next returns an unused segment number.
func (s *shipper) next() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last++
	return s.last
}

func (s *shipper) first() *segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.segments) == 0 {
		return nil
	}
	return s.segments[0]
}

func (s *shipper) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.segments = s.segments[1:]
}

// ship sends segments to the store until the log is closed and fully shipped, or ctx ends.
func (l *Log) ship(ctx context.Context) {
	defer close(l.idle)
	for {
		seg := l.ships.first()
		if seg == nil {
			l.shipping.Store(0)
			select {
			case <-l.done:
				if l.ships.first() == nil {
					return
				}
			case <-l.kick:
			}
			continue
		}
		if !l.shipSegment(ctx, seg) {
			return
		}
		l.ships.drop()
		if !l.keep(seg) {
			l.remove(seg.number)
		}
	}
}

// keep retains a shipped segment for reuse while the disk is full, because other writers would take the freed space.
func (l *Log) keep(seg *segment) bool {
	if !l.spare.failing.Load() || seg.durable.Load() < segmentBytes/2 {
		return false
	}
	select {
	case l.old <- seg.number:
		return true
	default:
		return false
	}
}

func (l *Log) remove(number int64) {
	if err := l.disk.remove(number); err != nil && !isGone(err) {
		l.log.Warn("failed to delete a shipped audit log segment; it will be shipped again", slog.Any("error", err))
	}
}

// shipSegment ships one segment to its end; false when ctx ended before.
func (l *Log) shipSegment(ctx context.Context, seg *segment) bool {
	r := reader{log: l, seg: seg}
	defer r.close()
	for {
		closed := seg.closed.Load() // load before reading, so that the end that is read is final
		batch, size, err := r.batch()
		if err != nil && !errors.Is(err, io.EOF) {
			l.lost.Add(1)
			l.log.Error("audit log segment is corrupt; records after the corruption are lost",
				slog.String("segment", segmentName(seg.number)), slog.Int64("at", r.at), slog.Any("error", err))
		}
		if err != nil { // any remainder is zeros or corrupt
			size += r.end - r.at
			r.at = r.end
		}
		l.nameUsers(batch)
		if len(batch) > 0 && !l.deliver(ctx, batch) {
			return false
		}
		l.backlog.Add(-size)
		switch {
		case len(batch) == shipBatch:
		case closed:
			return true
		default:
			l.shipping.Store(0) // the store has all
			select {
			case <-l.kick:
				gather(ctx, l.quit)
			case <-ctx.Done():
				return false
			}
		}
	}
}

// gather waits for a batch to grow.
func gather(ctx context.Context, quit <-chan struct{}) {
	t := time.NewTimer(shipGather)
	defer t.Stop()
	select {
	case <-t.C:
	case <-quit:
	case <-ctx.Done():
	}
}

var shipBackoff = backoff.Exponential{Initial: 500 * time.Millisecond, Max: 15 * time.Second}

// deliver sends a batch to the store, and retries until it succeeds. It reports false if ctx ended.
func (l *Log) deliver(ctx context.Context, batch []storeapi.Access) bool {
	l.shipping.Store(batch[0].Time.UnixNano())
	warned := false
	for failures := 0; ; failures++ {
		try, cancel := context.WithTimeout(ctx, shipTime)
		err := l.cfg.Store.PutAccesses(try, batch)
		cancel()
		if err == nil {
			l.shipped.Add(int64(len(batch)))
			if warned {
				l.log.Info("audit log shipping resumed")
			}
			return true
		}
		l.shipErrors.Add(1)
		if !warned && ctx.Err() == nil {
			warned = true
			l.log.Warn("cannot ship the audit log to the store; buffering it on local disk", slog.Any("error", err))
		}
		if ctxtime.Sleep(ctx, shipBackoff.Delay(failures)) != nil {
			return false
		}
	}
}

// reader reads a segment as far as it is durable.
type reader struct {
	log  *Log
	seg  *segment
	file reading
	at   int64
	end  int64 // of what was durable when the last batch was read
}

func (r *reader) close() {
	if r.file != nil {
		_ = r.file.Close() // it was only read
	}
}

// batch reads up to shipBatch records and returns their size, or io.EOF at the end of the durable part. It never reads
// ahead of that, because those bytes may still change.
func (r *reader) batch() (list []storeapi.Access, size int64, err error) {
	r.end = r.seg.durable.Load()
	if r.file == nil {
		if r.file, err = r.log.disk.open(r.seg.number); err != nil {
			return nil, 0, err
		}
	}
	buf := bufio.NewReaderSize(io.NewSectionReader(r.file, r.at, r.end-r.at), 64<<10)
	if r.at == 0 {
		if err := readMark(buf); err != nil {
			return nil, 0, err
		}
		r.at = int64(len(segmentMark))
		if r.seg.file == nil {
			size = r.at // the mark of a segment of this run was never counted
		}
	}
	for len(list) < shipBatch {
		if r.at >= r.end {
			return list, size, io.EOF
		}
		a, n, err := readFrame(buf)
		if err != nil {
			return list, size, err
		}
		r.at += n
		size += n
		list = append(list, a)
	}
	return list, size, nil
}
