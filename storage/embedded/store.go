package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// Config says where and how to keep the data.
type Config struct {
	// Dir is the data folder; made when it does not exist (mode 0700).
	Dir string
	// Logger is told of what an operator should know; nil discards.
	Logger *slog.Logger
	// Clock gives the time that expiry and collection go by; nil is time.Now.
	Clock func() time.Time
	// CollectEvery is how often leftovers are collected, besides at start; 0 is one hour.
	CollectEvery time.Duration
}

// Store implements storeapi.Store, storeapi.BlobStore and storeapi.ChunkStore in
// one folder of one process. Safe for concurrent use.
type Store struct {
	dir    string
	log    *slog.Logger
	now    func() time.Time
	lock   *os.File
	read   *reader
	writer *writer
	codec  *codec.Codec
	files  *blobFiles
	pins   filePins

	indexBuffers sync.Pool // *[]byte, for [Store.OpenIndex]

	bootGen int64 // generations at or below it belong to an earlier run
	lastGen atomic.Int64

	collector  context.CancelFunc
	collected  chan struct{} // closed when the collector has ended
	regainDone chan struct{} // closed when nobody looks for room any more
	closeOnce  sync.Once
	closeErr   error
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

// Open takes the folder for this process and brings its schema up to date.
// Errors: storeapi.ErrLocked when another process holds the folder,
// ErrNewerSchema when a newer version has written it, storeapi.ErrCorrupt when
// the database is not readable. Close the store when done.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if cfg.Dir == "" {
		return nil, errors.New("embedded: a data directory is required")
	}
	s := &Store{
		dir:        cfg.Dir,
		log:        cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
		now:        cfg.Clock,
		collected:  make(chan struct{}),
		regainDone: make(chan struct{}),
	}
	if s.now == nil {
		s.now = time.Now
	}
	if err := s.open(ctx); err != nil {
		return nil, errors.Join(err, s.release())
	}
	every := cfg.CollectEvery
	if every <= 0 {
		every = time.Hour
	}
	s.writer.folder.start()
	s.writer.start()
	if !s.writer.reserve.held.Load() {
		// The first of what comes claims what a full disk has left, before others do.
		if err := s.write(ctx, "", 0, func(*txn) error { return nil }); err != nil {
			s.log.Warn("the disk is full: opening the store read-only", "error", err)
		}
	}
	collectCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s.collector = cancel
	go s.collectLoop(collectCtx, every)
	go s.regainReserveLoop(collectCtx)
	return s, nil
}

func (s *Store) open(ctx context.Context) error {
	if err := errors.Join(checkNoRestore(s.dir), privateDir(s.dir)); err != nil {
		return err
	}
	var err error
	if s.lock, err = lockFolder(s.dir); err != nil {
		return err
	}
	if s.codec, err = codec.New(); err != nil {
		return err
	}
	if s.files, err = openBlobFiles(s.dir); err != nil {
		return err
	}
	path := filepath.Join(s.dir, databaseFile)
	if err := s.openWriter(ctx, path, openReserve(s.dir, s.log)); err != nil {
		return err
	}
	s.read, err = newReader(path)
	return err
}

func (s *Store) openWriter(ctx context.Context, path string, r *reserve) error {
	db, err := openDB(path, true, 1)
	if err != nil {
		return err
	}
	s.writer = newWriter(path, db, r, s.log)
	if err := prepareDB(ctx, db, path); err != nil {
		return err
	}
	if err := migrate(ctx, db, s.log); err != nil {
		return err
	}
	var boot int64
	err = db.QueryRowContext(ctx, "UPDATE boot SET count = count + 1 RETURNING count").Scan(&boot)
	if err != nil {
		return fmt.Errorf("embedded: count start: %w", classify(err))
	}
	s.bootGen = boot << 32
	s.lastGen.Store(s.bootGen)
	s.writer.folder, err = newCheckpointer(path, s.log)
	return err
}

// newGen gives a number that no earlier write of this folder ever used.
func (s *Store) newGen() int64 { return s.lastGen.Add(1) }

// Close ends the transaction at work, refuses what still waits with
// ErrUnavailable, discards blobs not yet committed and gives the folder free.
// Idempotent.
func (s *Store) Close() error {
	s.closeOnce.Do(func() {
		s.collector()
		<-s.collected
		<-s.regainDone
		s.shrinkOnClose()
		s.writer.stop()
		s.writer.folder.stop()
		s.closeErr = s.release()
	})
	return s.closeErr
}

// release closes what open has opened, in reverse: the lock goes last, so that
// no other process can come in while files are still being closed.
func (s *Store) release() error {
	var errs []error
	if s.files != nil {
		s.files.abortAll()
	}
	if s.read != nil {
		errs = append(errs, s.read.close())
	}
	if s.writer != nil && s.writer.folder != nil {
		errs = append(errs, s.writer.folder.db.Close())
	}
	if s.writer != nil {
		errs = append(errs, s.writer.db.Close())
		s.writer.reserve.save()
	}
	if s.lock != nil {
		errs = append(errs, unlockFolder(s.lock))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("embedded: close: %w", err)
	}
	return nil
}

// Stats tells how well writes are grouped, since Open.
type Stats struct {
	Groups  int64 // transactions
	Ops     int64 // operations in them
	Largest int64 // most operations in one
}

// Stats reads the counters.
func (s *Store) Stats() Stats {
	w := s.writer
	return Stats{Groups: w.groups.Load(), Ops: w.ops.Load(), Largest: w.largest.Load()}
}

// write runs one operation of a tenant through the writer, in its turn; cost is about
// the bytes it writes.
func (s *Store) write(ctx context.Context, tenant string, cost int, run func(*txn) error) error {
	return s.writer.submit(ctx, tenant, cost, run)
}

// changed runs one statement in a write of its own, and returns the number of rows that it changed.
func (s *Store) execCount(
	ctx context.Context,
	tenant string,
	cost int,
	query string,
	args ...any,
) (rows int64, err error) {
	err = s.write(ctx, tenant, cost, func(t *txn) (err error) {
		rows, err = t.execCount(query, args...)
		return err
	})
	return rows, err
}

// exec is changed for a caller that does not count rows.
func (s *Store) exec(ctx context.Context, tenant string, cost int, query string, args ...any) error {
	return s.write(ctx, tenant, cost, func(t *txn) error { return t.exec(query, args...) })
}

// privateDir makes a folder that only our user can enter, or closes an existing one to others.
func privateDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("embedded: create data directory: %w", err)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("embedded: data directory: %w", err)
	}
	if info.Mode().Perm()&0o077 == 0 {
		return nil
	}
	err = os.Chmod(dir, 0o700)
	if errors.Is(err, fs.ErrPermission) && info.Mode().Perm()&0o002 == 0 {
		// A volume that is mounted into a container is root's, and one of our groups may write
		// there. What we make in it nobody else can read.
		return nil
	}
	if err != nil {
		return fmt.Errorf("embedded: restrict data directory permissions: %w", err)
	}
	return nil
}

// micros and fromMicros: times are kept in microseconds, as PostgreSQL does.
func micros(t time.Time) int64 { return t.UnixMicro() }

func fromMicros(us int64) time.Time { return time.UnixMicro(us).UTC() }

// microTime scans a time that is stored in microseconds. NULL leaves it as it is.
type microTime time.Time

// Scan implements sql.Scanner.
func (t *microTime) Scan(src any) error {
	if us, ok := src.(int64); ok {
		*t = microTime(fromMicros(us))
	} else if src != nil {
		return fmt.Errorf("a time is stored as %T", src)
	}
	return nil
}

// Shrink empties the caches of pages, which bulk work leaves full, and which Go's
// collector does not see. The kernel still caches the file.
func (s *Store) Shrink(ctx context.Context) {
	s.read.db.SetMaxIdleConns(0)
	s.read.db.SetMaxIdleConns(readers)
	if err := s.exec(ctx, "", 256, `PRAGMA shrink_memory`); err != nil && ctx.Err() == nil {
		s.log.Warn("failed to clear the page cache", "err", err)
	}
}
