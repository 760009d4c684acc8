package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// These sizes cover a burst on a fully loaded node, with headroom.
	queueLength = 8192
	groupLength = 1024

	// reserveBytes is the space reserved for calls in flight: about ten thousand records.
	reserveBytes = segmentBytes / 2

	maxChains     = 1 << 16          // tenants whose stream position is kept in memory
	maxFieldBytes = 1 << 10          // of one field of a record
	recordTime    = 10 * time.Second // a disk that takes longer has failed
	retryTime     = time.Second      // backoff after a failed write

	// DefaultMaxBytes bounds the local backlog for the store: about two million records.
	DefaultMaxBytes = 1 << 30
	// MinMaxBytes is the smallest effective bound.
	MinMaxBytes = 2 * segmentBytes

	minSegmentBytes = segmentBytes / 32 // smallest first segment on a full disk

	// Rate and burst of the records of unauthenticated callers.
	unauthenticatedRate  = 20
	unauthenticatedBurst = 200
	summaryEvery         = 10 * time.Second
)

// ErrUnavailable means that a record could not be made durable.
var ErrUnavailable = errors.New("audit: cannot write the audit log")

// errNoSpace means that the disk is full, but the log can still record calls that free space.
var errNoSpace = fmt.Errorf("%w: %w", ErrUnavailable, storeapi.ErrFull)

var errClosed = fmt.Errorf("%w: the log is closed", ErrUnavailable)

// Config configures a [Log].
type Config struct {
	Dir    string // folder of the segments; created if missing
	Node   string // name of this node; streams are named by it
	Store  storeapi.AuditStore
	Logger *slog.Logger // nil discards
	// MaxBytes bounds the backlog: records on disk that are not in the store yet. Beyond it the log is not Ready, and
	// accepts only the records of calls in flight, up to half a segment more. 0 means DefaultMaxBytes.
	MaxBytes int64
	// Renew is the interval at which streams are rotated, so that a stream ends once all its records have expired. 0
	// means the lifetime of the process.
	Renew time.Duration
	// UserKey keys the hashes by which the store counts distinct users. It must be the same on all nodes and never
	// change. If it is nil, users are not counted.
	UserKey []byte
}

// Log is the audit log of one node. It is safe for concurrent use.
type Log struct {
	cfg   Config
	log   *slog.Logger
	disk  disk
	lock  *os.File // nil in tests with a fake disk
	now   func() time.Time
	queue chan *entry
	spare *supply       // the next segment
	quit  chan struct{} // closed by Close; no new record is accepted
	done  chan struct{} // closed when all accepted records are written
	kick  chan struct{} // there is something to ship
	idle  chan struct{} // closed when the shipper has ended
	halt  context.CancelFunc
	close sync.Once

	// Held by the current writer: a lone caller, or the group commit goroutine.
	writing    sync.Mutex
	ended      bool
	boot       string
	generation int
	chains     map[string]*storeapi.Chain
	active     *segment // nil while writing fails
	list       []*entry
	buffer     []byte
	traffic    traffic

	unauthenticated *bucket

	failed        atomic.Bool  // the last write failed
	began         atomic.Int64 // start of the write in progress, in Unix nanoseconds; 0 if there is none
	left          atomic.Int64 // space for new calls in the active segment
	old           chan int64   // a shipped segment that is kept while the disk is full
	warnedBacklog int64        // last backlog level that was logged: 0, half or all of MaxBytes; guarded by writing
	ships         shipper
	backlog       atomic.Int64 // bytes in segments that are not in the store

	shipping atomic.Int64 // Unix nanoseconds of the oldest record the store may not have; 0: it has all

	records, refused, summarised, shipped, shipErrors, lost atomic.Int64
}

// entry is a pending record. done is nil if its caller writes it directly.
type entry struct {
	rec  storeapi.Access
	done chan error
}

// Open opens the log. Records left by an earlier run are shipped too.
func Open(cfg Config) (*Log, error) {
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("audit: %w", err)
	}
	lock, err := lockFolder(cfg.Dir)
	if err != nil {
		return nil, err
	}
	l, err := open(cfg, osDisk{cfg.Dir})
	if err != nil {
		return nil, errors.Join(err, unlockFolder(lock))
	}
	l.lock = lock
	return l, nil
}

func open(cfg Config, d disk) (*Log, error) {
	boot, err := uuid.NewV7()
	if err != nil {
		return nil, fmt.Errorf("audit: generate stream name: %w", err)
	}
	l := &Log{
		cfg:    cfg,
		log:    cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
		disk:   d,
		now:    time.Now,
		queue:  make(chan *entry, queueLength),
		quit:   make(chan struct{}),
		done:   make(chan struct{}),
		kick:   make(chan struct{}, 1),
		idle:   make(chan struct{}),
		old:    make(chan int64, 1),
		boot:   cfg.Node + "#" + boot.String(),
		chains: make(map[string]*storeapi.Chain),
	}
	l.spare = newSupply(l.newSegment)
	l.cfg.MaxBytes = cmp.Or(cfg.MaxBytes, DefaultMaxBytes)
	l.unauthenticated = newBucket(unauthenticatedRate, unauthenticatedBurst, l.now())
	left, err := d.list()
	if err != nil {
		return nil, err
	}
	for _, s := range left {
		l.ships.add(s)
		l.backlog.Add(s.durable.Load())
	}
	if l.active, err = l.firstSegment(); err != nil {
		return nil, err
	}
	l.left.Store(l.active.forNew())
	ctx, cancel := context.WithCancel(context.Background())
	l.halt = cancel
	go l.spare.run(l.quit)
	go l.write()
	go l.ship(ctx)
	return l, nil
}

// newSegment creates the next segment. On a full disk it reuses a shipped one.
func (l *Log) newSegment() (*segment, error) {
	s, err := l.disk.create(l.ships.next(), segmentBytes)
	select {
	case old := <-l.old:
		if err == nil {
			l.remove(old)
		} else {
			s, err = l.disk.reuse(old, l.ships.next())
		}
	default:
	}
	return l.made(s, err)
}

// firstSegment creates a segment as large as the disk allows.
func (l *Log) firstSegment() (s *segment, err error) {
	for size := int64(segmentBytes); size >= minSegmentBytes; size /= 2 {
		if s, err = l.disk.create(l.ships.next(), size); !errors.Is(err, syscall.ENOSPC) {
			break
		}
	}
	return l.made(s, err)
}

func (l *Log) made(s *segment, err error) (*segment, error) {
	if err != nil {
		return nil, fmt.Errorf("%w: new segment: %w", ErrUnavailable, err)
	}
	l.ships.add(s)
	return s, nil
}

// Record makes a record durable before it returns, and fills in its stream, number and hash. The error is
// ErrUnavailable. Records of unauthenticated callers beyond the rate limit are only counted. If no write is in progress
// the caller writes directly, which saves two goroutine switches.
func (l *Log) Record(a storeapi.Access) error {
	if a.Tenant == "" && a.Principal == "" && !l.unauthenticated.take(l.now()) {
		return nil
	}
	if l.backlog.Load() > l.cfg.MaxBytes+reserveBytes {
		l.refused.Add(1)
		return l.full()
	}
	e := &entry{rec: clean(a)}
	if l.writing.TryLock() {
		defer l.writing.Unlock()
		if l.ended {
			return errClosed
		}
		return l.commit(l.group(e))
	}
	e.done = make(chan error, 1)
	return l.await(e)
}

// await waits for a record's group commit.
func (l *Log) await(e *entry) error {
	late := time.NewTimer(recordTime)
	defer late.Stop()
	select {
	case <-l.quit:
		return errClosed
	default:
	}
	select {
	case l.queue <- e:
	case <-l.done:
		return errClosed
	case <-late.C:
		l.refused.Add(1)
		return fmt.Errorf("%w: the write queue is full", ErrUnavailable)
	}
	select {
	case err := <-e.done:
		return err
	case <-late.C:
		l.refused.Add(1)
		return fmt.Errorf("%w: the disk is not responding", ErrUnavailable)
	case <-l.done:
	}
	select { // the last group was answered before done
	case err := <-e.done:
		return err
	default:
		return errClosed
	}
}

func (l *Log) full() error {
	return fmt.Errorf("%w: a backlog of %d bytes is waiting for the store", ErrUnavailable, l.backlog.Load())
}

// Ready reports whether a record could be written now, so that a call is rejected before it is executed rather than
// after. It fails if the last write failed or hangs, or if the backlog is too large. It returns storeapi.ErrFull if the
// disk is full and only the reserve is left; a call that frees space should then still run.
func (l *Log) Ready() error {
	began := l.began.Load()
	switch {
	case l.failed.Load():
		return fmt.Errorf("%w: the last write failed", ErrUnavailable)
	case began > 0 && l.now().UnixNano()-began > int64(recordTime):
		return fmt.Errorf("%w: the disk is not responding", ErrUnavailable)
	case l.left.Load() < 0 && l.spare.failing.Load():
		return fmt.Errorf("%w: no disk space for more records", errNoSpace)
	case l.backlog.Load() > l.cfg.MaxBytes:
		return l.full()
	}
	return nil
}

// Close writes the accepted records, and ships until the store has all or ctx ends. The next run ships the rest. Close
// is idempotent.
func (l *Log) Close(ctx context.Context) error {
	l.close.Do(func() {
		close(l.quit)
		<-l.done
		stop := context.AfterFunc(ctx, l.halt)
		defer stop()
		<-l.idle
		l.halt()
		select {
		case old := <-l.old:
			l.remove(old)
		default:
		}
		if l.lock != nil {
			_ = unlockFolder(l.lock) // otherwise the kernel releases it at process exit
		}
	})
	return nil
}

// Stats are the counters since Open.
type Stats struct {
	Records    int64 // made durable
	Refused    int64 // not made durable: their requests failed
	Summarised int64 // unauthenticated calls that were only counted
	Shipped    int64 // records the store has
	ShipErrors int64 // batches that the store rejected, and that are retried
	Lost       int64 // corrupt ranges in segments, whose records never reach the store
	Backlog    int64 // bytes on disk that the store does not have
	// Lag is the age of the oldest record being shipped; 0 if the store has all.
	Lag time.Duration
}

// Stats reads the counters.
func (l *Log) Stats() Stats {
	lag := time.Duration(0)
	if t := l.shipping.Load(); t != 0 {
		lag = max(0, l.now().Sub(time.Unix(0, t)))
	}
	return Stats{
		Lag:        lag,
		Records:    l.records.Load(),
		Refused:    l.refused.Load(),
		Summarised: l.summarised.Load(),
		Shipped:    l.shipped.Load(),
		ShipErrors: l.shipErrors.Load(),
		Lost:       l.lost.Load(),
		Backlog:    l.backlog.Load(),
	}
}

// clean sanitizes fields for every store, before they are hashed.
func clean(a storeapi.Access) storeapi.Access {
	for _, f := range []*string{&a.Principal, &a.KeyID, &a.Method, &a.Resource, &a.Remote, &a.RequestID, &a.Code, &a.Reason} {
		*f = clip.Bytes(strings.ReplaceAll(strings.ToValidUTF8(*f, "?"), "\x00", "?"), maxFieldBytes)
	}
	a.Time = a.Time.UTC().Truncate(time.Microsecond)
	a.Duration = a.Duration.Truncate(time.Microsecond)
	return a
}

// isGone reports whether a file does not exist.
func isGone(err error) bool { return errors.Is(err, os.ErrNotExist) }
