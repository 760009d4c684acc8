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

// Config configures a store. Only Dir is required.
type Config struct {
	// Dir is the data folder. It is created with mode 0700 if it does not exist.
	Dir string
	// Logger receives messages for the operator; nil discards them.
	Logger *slog.Logger
	// Clock returns the time for expiry and garbage collection; nil means time.Now.
	Clock func() time.Time
	// CollectEvery is the interval of garbage collection, which also runs at startup; 0 means one hour.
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
	regainDone chan struct{} // closed when regainReserveLoop has ended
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

// Open locks the folder and migrates its schema. It returns ErrLocked if another process holds the folder,
// ErrNewerSchema if a newer version has written it, and ErrCorrupt if the database is unreadable. The caller
// must close the store.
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
	s.writer.checkpointer.start()
	s.writer.start()
	if !s.writer.reserve.held.Load() {
		// An empty write makes the writer claim the disk's remaining space before other programs take it.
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
	s.writer.checkpointer, err = newCheckpointer(path, s.log)
	return err
}

// newGen returns a generation number that is higher than any that this folder has used.
func (s *Store) newGen() int64 { return s.lastGen.Add(1) }

// Close finishes the current transaction, fails queued writes with ErrUnavailable, discards uncommitted blobs
// and unlocks the folder. It is idempotent.
func (s *Store) Close() error {
	s.closeOnce.Do(func() {
		s.collector()
		<-s.collected
		<-s.regainDone
		s.shrinkOnClose()
		s.writer.stop()
		s.writer.checkpointer.stop()
		s.closeErr = s.release()
	})
	return s.closeErr
}

// release closes what open has opened, in reverse order. The lock goes last, so that no other process starts
// while files are still being closed.
func (s *Store) release() error {
	var errs []error
	if s.files != nil {
		s.files.abortAll()
	}
	if s.read != nil {
		errs = append(errs, s.read.close())
	}
	if s.writer != nil && s.writer.checkpointer != nil {
		errs = append(errs, s.writer.checkpointer.db.Close())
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

// Stats holds the group commit counters since Open.
type Stats struct {
	Groups  int64 // transactions
	Ops     int64 // operations in them
	Largest int64 // the most operations in one transaction
}

// Stats returns the current group commit counters.
func (s *Store) Stats() Stats {
	w := s.writer
	return Stats{Groups: w.groups.Load(), Ops: w.ops.Load(), Largest: w.largest.Load()}
}

// write queues one operation for a tenant and waits for its commit. cost is the approximate number of bytes
// that it writes.
func (s *Store) write(ctx context.Context, tenant string, cost int, run func(*txn) error) error {
	return s.writer.submit(ctx, tenant, cost, run)
}

// execCount runs one statement as its own write, and returns the number of rows that it changed.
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

// exec is execCount for a caller that does not need the count.
func (s *Store) exec(ctx context.Context, tenant string, cost int, query string, args ...any) error {
	return s.write(ctx, tenant, cost, func(t *txn) error { return t.exec(query, args...) })
}

// privateDir creates a folder that only this user can access, or restricts an existing one.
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
		// A volume that is mounted into a container belongs to root, and is writable through a group. That is
		// acceptable, because the store's own files are private.
		return nil
	}
	if err != nil {
		return fmt.Errorf("embedded: restrict data directory permissions: %w", err)
	}
	return nil
}

// micros converts a time to its stored form. Times have microsecond precision, as in PostgreSQL.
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

// Shrink frees SQLite's page caches, which bulk work leaves full and Go's garbage collector does not manage.
// The kernel still caches the file.
func (s *Store) Shrink(ctx context.Context) {
	s.read.db.SetMaxIdleConns(0)
	s.read.db.SetMaxIdleConns(readers)
	if err := s.exec(ctx, "", 256, `PRAGMA shrink_memory`); err != nil && ctx.Err() == nil {
		s.log.Warn("failed to clear the page cache", "err", err)
	}
}
