package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/outage"
	"granary.dev/granary/storage/crashpoint"
)

// querier is what a statement needs: a connection, or a transaction on one.
type querier interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// batchQuerier is a querier that can also send several statements in one round trip.
type batchQuerier interface {
	querier
	SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults
}

// minResetInterval limits how often a broken connection makes a pool drop all its connections.
const minResetInterval = time.Second

// pooledIdleTime is how long an idle connection to a session pooler is kept. Each occupies a place in the pooler's pool
// for which other nodes may be waiting, and a new one costs no server process.
const pooledIdleTime = 2 * time.Second

// pool is a connection pool for one purpose. All its sessions have the same settings.
type pool struct {
	*pgxpool.Pool
	timeout        time.Duration // bounds a write once it has begun
	acquireTimeout time.Duration // bounds the wait for a connection
	lastReset      atomic.Int64  // unix nanoseconds
	resets         atomic.Int64
	answers        atomic.Int64 // operations that have succeeded
	queue          *connQueue   // nil unless tenants share the pool
	shortage       shortage
	renewLogin     func(*pgx.ConnConfig)
	accepted       atomic.Int32 // how many connections the server accepts from all clients
}

// adjustSession applies the settings that depend on the server. It turns synchronous_commit on if it is off,
// and keeps any other value. It sets transaction_timeout where that exists, since PostgreSQL 17. It also reads the
// limit of connections, which only a restart changes.
const adjustSession = `
	SELECT CASE WHEN current_setting('synchronous_commit') = 'off' THEN set_config('synchronous_commit', 'on', false) END,
		CASE WHEN current_setting('transaction_timeout', true) IS NOT NULL THEN set_config('transaction_timeout', $1, false) END,
		current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int`

// openPool creates a pool whose sessions have the given role from the start. They never run as the login, which
// owns the tables.
func openPool(ctx context.Context, cfg Config, role string, size int32, lock, statement time.Duration) (*pool, error) {
	pc, err := cfg.parse()
	if err != nil {
		return nil, err
	}
	setTimeouts(pc, lock, statement)
	setSession(pc, "role", role)
	restrictPlans(pc)
	pc.ConnConfig = cfg.connConfig(pc)

	p := newPool(cfg, size, statement)
	finished := make(chan struct{})
	defer close(finished)

	pc.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
		<-finished // the hooks need p.Pool
		if err := p.shortage.beforeConnect(ctx, c); err != nil {
			return err
		}
		p.renewLogin(c)
		return nil
	}
	pc.MaxConns = size
	pc.MinConns, pc.MinIdleConns = 0, 0 // whatever the URL says
	pc.MaxConnLifetime, pc.MaxConnLifetimeJitter = 30*time.Minute, 5*time.Minute
	pc.MaxConnIdleTime = 5 * time.Minute
	if cfg.isPooled && !cfg.keepsIdle {
		pc.MaxConnIdleTime, pc.HealthCheckPeriod = pooledIdleTime, pooledIdleTime/2
		pc.MinConns = 1 // a full pooler might not give the last one back
	}
	pc.PingTimeout, pc.ShouldPing = time.Second, shouldPing
	pc.AfterConnect = func(ctx context.Context, c *pgx.Conn) error {
		var accepted int32
		err := c.QueryRow(ctx, adjustSession, pgx.QueryExecModeExec, millis(2*statement)).Scan(nil, nil, &accepted)
		if err != nil {
			return err
		}

		p.accepted.Store(accepted)
		if cfg.anchor != nil {
			err = cfg.anchor.admit(ctx, c)
		}
		return err
	}
	if cfg.anchor != nil {
		pc.ConnConfig.DialFunc = cfg.anchor.dialer(pc.ConnConfig.DialFunc)
	}
	// The pool outlives ctx, and uses only its values.
	p.Pool, err = pgxpool.NewWithConfig(context.WithoutCancel(ctx), pc)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
	}
	return p, nil
}

// shouldPing says which connections are checked before use. Besides idle ones, as in pgx, these are the ones for a
// request that may be held: a write into a dead connection would be in doubt, and could not be repeated.
func shouldPing(ctx context.Context, conn pgxpool.ShouldPingParams) bool {
	return conn.IdleDuration > time.Second || outage.MayHold(ctx)
}

// newPool returns a pool that still lacks its connections.
func newPool(cfg Config, size int32, statement time.Duration) *pool {
	p := &pool{timeout: statement, acquireTimeout: min(connectTimeout, statement), renewLogin: cfg.renewLogin}
	p.shortage = shortage{
		pool:     p,
		log:      cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
		isPooled: cfg.isPooled,
		share:    func() int32 { return size },
		released: make(chan struct{}, 1),
	}
	return p
}

// connectApart opens a connection with the pool's settings, which the caller owns.
func (p *pool) connectApart(ctx context.Context) (*pgx.Conn, error) {
	config := p.Config().ConnConfig
	p.renewLogin(config)
	return pgx.ConnectConfig(ctx, config)
}

// conn acquires a connection. If it fails, nothing has been sent.
func (p *pool) conn(ctx context.Context) (*pgxpool.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	wait, cancel := context.WithTimeout(ctx, p.acquireTimeout)
	defer cancel()
	c, err := p.shortage.acquire(wait)
	switch {
	case err == nil:
		return c, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, errAllInUse): // no sign of a lost database
		return nil, err
	}
	return nil, connLostError{fmt.Errorf("%w: no connection: %w", storeapi.ErrUnavailable, err)}
}

// connLostError marks an operation that got no connection, or lost it before the response.
type connLostError struct{ error }

// Unwrap returns the cause.
func (e connLostError) Unwrap() error { return e.error }

// release returns a connection to the pool after an operation that ended with err. It returns err, wrapped in a
// connLostError if the connection is closed.
func (p *pool) release(c *pgxpool.Conn, err error) error {
	broken := c.Conn().IsClosed()
	p.shortage.release(c)
	if err == nil {
		p.answers.Add(1)
	}
	p.resetIfBroken(broken, err)
	if broken && err != nil {
		return connLostError{err}
	}
	return err
}

// resetIfBroken drops all connections when the server or the network has closed one, or the server has become
// read-only. The others are probably affected too, and would each fail one operation.
func (p *pool) resetIfBroken(broken bool, err error) {
	lost := broken && !pgconn.Timeout(err) && !errors.Is(err, context.Canceled) // not closed by this process
	if !lost && sqlState(err) != codeReadOnly {
		return
	}
	last, now := p.lastReset.Load(), time.Now().UnixNano()
	if now-last > int64(minResetInterval) && p.lastReset.CompareAndSwap(last, now) {
		p.resets.Add(1)
		p.Reset()
	}
}

// read runs a query that the caller's context can cancel.
func (p *pool) read(ctx context.Context, run func(context.Context, querier) error) error {
	return p.readOn(ctx, func(ctx context.Context, w batchQuerier) error { return run(ctx, w) })
}

func (p *pool) readOn(ctx context.Context, run func(context.Context, batchQuerier) error) error {
	c, err := p.conn(ctx)
	if err != nil {
		return err
	}
	return readError(ctx, p.release(c, run(ctx, c)))
}

// write runs one autocommit statement. The caller's context cancels only the wait for a connection; after that
// the statement runs to its end.
func (p *pool) write(ctx context.Context, run func(context.Context, querier) error) error {
	return p.writeOn(ctx, func(ctx context.Context, w batchQuerier) error { return run(ctx, w) })
}

func (p *pool) writeOn(ctx context.Context, run func(context.Context, batchQuerier) error) error {
	c, err := p.conn(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.timeout)
	defer cancel()
	return writeError(p.release(c, run(ctx, c)))
}

// transact runs several statements in one transaction.
func (p *pool) transact(ctx context.Context, run func(context.Context, querier) error) error {
	return p.transactOn(ctx, func(ctx context.Context, w batchQuerier) error { return run(ctx, w) })
}

func (p *pool) transactOn(ctx context.Context, run func(context.Context, batchQuerier) error) error {
	c, err := p.conn(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.timeout)
	defer cancel()
	committing := false
	err = pgx.BeginFunc(ctx, c, func(tx pgx.Tx) error {
		err := run(ctx, tx)
		crashpoint.Here("transaction")
		committing = err == nil
		return err
	})
	err = p.release(c, err)
	if err != nil && !committing && !isClassified(err) { // COMMIT was never sent
		return serverError(err)
	}
	return writeError(err)
}

// PoolStats are the counters and gauges of one pool of connections.
type PoolStats struct {
	Max       int32         // maximum number of connections
	Total     int32         // open or being opened
	InUse     int32         // taken by an operation
	Idle      int32         // open and free
	Opened    int64         // connections opened since the start
	Acquired  int64         // times an operation took one
	Waited    int64         // times an operation had to wait for one
	WaitTime  time.Duration // sum of those waits
	Cancelled int64         // waits that were canceled
	Resets    int64         // times all connections were dropped because one was broken
}

func (p *pool) stats() PoolStats {
	var queued fair.Stats
	if p.queue != nil {
		queued = p.queue.Stats()
	}

	s := p.Stat()
	return PoolStats{
		Max:       s.MaxConns(),
		Total:     s.TotalConns(),
		InUse:     s.AcquiredConns(),
		Idle:      s.IdleConns(),
		Opened:    s.NewConnsCount(),
		Acquired:  s.AcquireCount(),
		Waited:    s.EmptyAcquireCount() + queued.Waits,
		WaitTime:  s.EmptyAcquireWaitTime() + queued.WaitTime,
		Cancelled: s.CanceledAcquireCount(),
		Resets:    p.resets.Load(),
	}
}
