package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// refusalPause is how long a pool with connections opens no more after a refusal. Each attempt costs the server a
	// process.
	refusalPause = time.Second
	// shortagePoll is how often a waiting operation tries again, unless a release wakes it.
	shortagePoll = 100 * time.Millisecond
	// starvedAfter is the wait after which a pool may exceed its share, or take the place of another pool's
	// connection. Its own may all be held by long operations, or by one that needs a second.
	starvedAfter = 300 * time.Millisecond
)

var (
	errAllInUse  = fmt.Errorf("%w: all connections are in use", storeapi.ErrUnavailable)
	errNoNewConn = errors.New("the pool may not open another connection now")
)

// shortage lets a pool work with fewer connections than its size: because the server refuses more, or because they
// are other nodes' share.
type shortage struct {
	pool     *pool
	log      *slog.Logger
	isPooled bool
	share    func() int32 // how many connections the pool should keep at most
	donors   []*pool      // the pools that may give up a connection for this one

	released  chan struct{} // wakes one waiting operation
	mayExceed atomic.Bool   // one connection above the share may be opened

	mu                              sync.Mutex
	refusedAt, relievedAt, warnedAt time.Time
}

// isRefusal reports whether an attempt to connect failed for lack of free connections. Poolers have no specific
// SQLSTATE for that.
func (s *shortage) isRefusal(err error) bool {
	code := sqlState(err)
	return code == codeTooMany || s.isPooled && (code == codeProtocol || code == codeInternal)
}

// beforeConnect is the hook of pgxpool that can veto a new connection.
func (s *shortage) beforeConnect(context.Context, *pgx.ConnConfig) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.pool.established() == 0 {
		return nil
	}

	excess := s.pool.Stat().TotalConns() - s.share() // the total includes this one
	if time.Since(s.refusedAt) < refusalPause || excess > 1 || excess == 1 && !s.mayExceed.Swap(false) {
		return errNoNewConn
	}
	return nil
}

// acquire takes a connection. If no new one can be opened, it waits for those that the pool has.
func (s *shortage) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	for start := time.Now(); ; {
		c, err := s.tryAcquire(ctx)
		if s.isRefusal(err) {
			s.recordRefusal(err)
		} else if !errors.Is(err, errNoNewConn) {
			return c, err
		}

		if s.pool.established() == 0 || time.Since(start) > starvedAfter {
			s.relieve(ctx)
		}

		select {
		case <-s.released:
		case <-time.After(shortagePoll):
		case <-ctx.Done():
		}

		switch {
		case ctx.Err() == nil:
		case s.pool.established() > 0:
			return nil, errAllInUse
		default:
			return nil, err
		}
	}
}

// tryAcquire is the pool's Acquire. A full pooler does not refuse a connection but lets it wait, so that wait is left
// to go on in the background.
func (s *shortage) tryAcquire(ctx context.Context) (*pgxpool.Conn, error) {
	if !s.isPooled {
		return s.pool.Acquire(ctx)
	}

	attempt, cancel := context.WithTimeout(ctx, starvedAfter)
	defer cancel()

	c, err := s.pool.Acquire(attempt)
	if err == nil || attempt.Err() == nil {
		return c, err
	}

	if ctx.Err() == nil && s.pool.Stat().ConstructingConns() > 0 {
		s.recordRefusal(errors.New("the pooler has not provided a connection yet"))
	}
	return nil, fmt.Errorf("%w: %w", errNoNewConn, err)
}

func (s *shortage) recordRefusal(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.refusedAt = time.Now()
	if time.Since(s.warnedAt) > time.Minute {
		s.warnedAt = s.refusedAt
		s.log.Warn("the database has no free connection; requests share those that this node has", "error", err)
	}
}

// relieve makes room for one more connection of a starved pool.
func (s *shortage) relieve(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if time.Since(s.relievedAt) < starvedAfter {
		return
	}
	s.relievedAt = time.Now()
	s.mayExceed.Store(true)

	if time.Since(s.refusedAt) > refusalPause {
		return
	}

	var richest *pool
	for _, p := range s.donors {
		if p.Stat().IdleConns() > 0 && (richest == nil || p.established() > richest.established()) {
			richest = p
		}
	}
	if richest != nil && richest.established() > s.pool.established() {
		richest.closeOneIdle(ctx)
		s.refusedAt = time.Time{}
	}
}

// release returns a connection to the pool, or closes it if the pool has more than its share.
func (s *shortage) release(c *pgxpool.Conn) {
	s.mu.Lock()
	var surplus *pgx.Conn
	if s.pool.established() > s.share() && time.Since(s.relievedAt) > refusalPause {
		surplus = c.Hijack()
	}
	s.mu.Unlock()

	if surplus != nil {
		closeConn(surplus)
		return
	}

	c.Release()
	select {
	case s.released <- struct{}{}:
	default:
	}
}

// established returns the number of connections that are open.
func (p *pool) established() int32 {
	s := p.Stat()
	return s.TotalConns() - s.ConstructingConns()
}

func (p *pool) closeOneIdle(ctx context.Context) {
	for i, c := range p.AcquireAllIdle(ctx) {
		if i == 0 {
			closeConn(c.Hijack())
		} else {
			c.Release()
		}
	}
}

func closeConn(c *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), shortagePoll)
	defer cancel()
	_ = c.Close(ctx) // the socket is closed in any case
}
