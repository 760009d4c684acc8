package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// Store implements storeapi.Store, storeapi.BlobStore and storeapi.ChunkStore on
// one database, which any number of nodes share. Safe for concurrent use.
type Store struct {
	log     *slog.Logger
	commits tenantPools // appends, acquisitions, reads
	bulk    tenantPools // blobs, chunks, vectors, indexes, erasure
	wide    *pool       // cross-tenant work; use it only through crossTenant
	leases  *pool       // renewals and the view, which must not queue behind other work
	ttl     time.Duration
	view    atomic.Pointer[protocol.View] // the last view read, to decode each only once
	codec   *codec.Codec
	append  appendStatementCache // append statements by shape

	anchor      *anchor
	isSuccessor bool // of a store that was replaced
	claimed     atomic.Pointer[claim]
	beatTime    atomic.Pointer[time.Time]
	nodes       atomic.Int32              // that use the database, as of the last heartbeat
	firstLeases atomic.Pointer[leaseEnds] // at the first Claim
	provenPeers sync.Map                  // addresses that passed IsUsedBy

	collector context.CancelFunc
	collected chan struct{} // closed when the collector has ended
	closeOnce sync.Once
}

var (
	_ storeapi.Store        = (*Store)(nil)
	_ storeapi.BlobStore    = (*Store)(nil)
	_ storeapi.ChunkStore   = (*Store)(nil)
	_ storeapi.CounterStore = (*Store)(nil)
	_ storeapi.SealedStore  = (*Store)(nil)
	_ storeapi.AuditStore   = (*Store)(nil)
	_ storeapi.Directory    = (*Store)(nil)
	_ storeapi.TTLStore     = (*Store)(nil)
)

// Open connects, migrates the schema and starts garbage collection. It returns ErrInvalid for a malformed URL,
// ErrUnavailable if the database is unreachable, and ErrNewerSchema if this binary is too old for it. The
// caller must close the store.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	log := cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.first = cfg.findSuccessor(ctx)
	roles, err := migrate(ctx, &cfg, log)
	if err != nil {
		return nil, err
	}
	cfg.anchor = newAnchor(roles.system, uuid.NewString())
	s := &Store{
		log:         log,
		anchor:      cfg.anchor,
		isSuccessor: cfg.After != nil,
		collected:   make(chan struct{}),
		ttl:         cmp.Or(cfg.LeaseTTL, protocol.DefaultTiming().TTL),
	}
	s.view.Store(&protocol.View{})
	if err := s.open(ctx, cfg, roles); err != nil {
		s.release()
		return nil, err
	}
	collectCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s.collector = cancel
	go s.collectLoop(collectCtx)
	return s, nil
}

func (s *Store) open(ctx context.Context, cfg Config, as roles) error {
	var err error
	if s.codec, err = codec.New(); err != nil {
		return err
	}
	n := divideConns(max(cmp.Or(cfg.MaxConns, DefaultConns), MinConns))
	if s.commits.pool, err = openPool(ctx, cfg, as.tenant, n.commits, lockTimeout, commitTimeout); err != nil {
		return err
	}
	if s.bulk.pool, err = openPool(ctx, cfg, as.tenant, n.bulk, bulkLock, bulkTimeout); err != nil {
		return err
	}
	if s.wide, err = openPool(ctx, cfg, as.system, n.wide, bulkLock, bulkTimeout); err != nil {
		return err
	}

	cfg.keepsIdle = true // the renewal of a lease must not wait for a full pooler
	if s.leases, err = openPool(ctx, cfg, as.system, n.leases, leaseLock, leaseTimeout); err != nil {
		return err
	}
	s.leases.timeout, s.leases.acquireTimeout = leaseCall, leaseCall
	s.installShares(cfg.MaxConns == 0)
	s.installQueues()
	s.installBreakers(cfg.Breakers)
	return errors.Join(s.checkEncoding(ctx), s.checkIsolation(ctx))
}

// installShares tells the pools how to get by when connections are short. If isAutomatic is set, they shrink as the
// cluster grows.
func (s *Store) installShares(isAutomatic bool) {
	donors := []*pool{s.commits.pool, s.bulk.pool, s.wide} // a node must never lose its lease to a request

	for p, part := range map[*pool]func(poolSizes) int32{
		s.commits.pool: func(n poolSizes) int32 { return n.commits },
		s.bulk.pool:    func(n poolSizes) int32 { return n.bulk },
		s.wide:         func(n poolSizes) int32 { return n.wide },
		s.leases:       func(n poolSizes) int32 { return n.leases },
	} {
		p.shortage.donors = donors
		if isAutomatic {
			p.shortage.share = func() int32 {
				return part(divideConns(Share(int(p.accepted.Load()), int(s.nodes.Load()))))
			}
		}
	}
}

// checkEncoding rejects a database whose encoding is not UTF-8, because keys would not round-trip.
func (s *Store) checkEncoding(ctx context.Context) error {
	var encoding string
	err := queryRowOn(ctx, s.crossTenant(forHealth), "SHOW server_encoding", nil, &encoding)
	if err == nil && encoding != "UTF8" {
		err = fmt.Errorf("%w: the database encoding is %s; it must be UTF8", ErrInvalid, encoding)
	}
	return err
}

// Close stops garbage collection, waits for the operations in flight (each has a timeout) and closes the
// connections. Later operations fail with ErrUnavailable. It is idempotent.
func (s *Store) Close() error {
	s.closeOnce.Do(func() {
		s.collector()
		<-s.collected
		s.release()
	})
	return nil
}

func (s *Store) release() {
	for _, p := range []*pool{s.commits.pool, s.bulk.pool, s.wide, s.leases} {
		if p != nil {
			p.Close()
		}
	}
}

// Stats holds the statistics of each connection pool since Open.
type Stats struct {
	Commits PoolStats // appends, acquisitions and reads
	Bulk    PoolStats // blobs, chunks, vectors, indexes, erasure
	Across  PoolStats // cross-tenant work: wake-ups, the audit log, garbage collection
	Leases  PoolStats // renewals, changes and reads of the view

}

// Stats returns the current pool statistics.
func (s *Store) Stats() Stats {
	return Stats{
		Commits: s.commits.pool.stats(),
		Bulk:    s.bulk.pool.stats(),
		Across:  s.wide.stats(),
		Leases:  s.leases.stats(),
	}
}
