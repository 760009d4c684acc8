package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// The reserve is a part of the file system, within bounds: enough for what is in the
	// log when the disk runs full, and for some ten thousand small writes after that.
	reserveDivisor = 64
	reserveMin     = 8 << 20
	reserveMax     = 64 << 20
	// unfoldedPart is the part of the reserve that the log may grow to before it is folded
	// back, which needs room for what it adds to the database.
	walDivisor = 4
	// nearlyNothing is the part of the reserve's size that is left of the disk when the
	// reserve is given up.
	releaseDivisor = 8
	// scarcePart is the part of the reserve that is for deletions alone.
	scarceDivisor = 4
)

// reserve is room for what must be written although the disk is full: owners of grains,
// counters, the audit, and deletions, which make room. While there is room it is a file. When
// nearly nothing is left the file is given up, and what it held becomes free pages of the
// database and length of its log: SQLite writes both in place, so that nobody else on the
// disk can take them.
//
//	held ──nearly nothing left──▶ given up ──room for it, and as much beside it──▶ held
//
// What adds to the store is refused unless the reserve is held and as much is free beside it.
type reserve struct {
	dir        string
	size       int64
	log        *slog.Logger
	held       atomic.Bool
	lost       chan struct{} // capacity 1: it is not held any more
	scarce     atomic.Bool   // given up, and most of it is used
	loggedFull atomic.Bool   // the log says that the disk is full
}

func openReserve(dir string, log *slog.Logger) *reserve {
	r := &reserve{dir: dir, log: log, lost: make(chan struct{}, 1)}
	_, r.size = Reserve(dir)
	switch info, err := os.Stat(r.path()); {
	case err == nil && info.Size() == r.size && r.free() >= r.size/releaseDivisor:
		r.held.Store(true)
		return r
	case err == nil: // the disk is full, or the file what the last run could save
		r.remove()
	}
	if !r.acquire() {
		r.lost <- struct{}{}
	}
	return r
}

// Reserve gives the file that keeps room in a data folder for the time when the disk is
// full, and how large it is.
func Reserve(dir string) (path string, size int64) {
	_, all := DiskSpace(dir)
	return filepath.Join(dir, "reserve"), min(max(all/reserveDivisor, reserveMin), reserveMax) / pageSize * pageSize
}

func (r *reserve) path() string { return filepath.Join(r.dir, "reserve") }

// free is the room that is left on the disk.
func (r *reserve) free() int64 {
	free, _ := DiskSpace(r.dir)
	return free
}

// full tells whether nothing may be added, and logs when that changes.
func (r *reserve) full() bool {
	full := !r.held.Load() || r.free() < r.size
	switch {
	case full == r.loggedFull.Swap(full):
	case full:
		r.log.Error("the disk is full: writes are rejected until space is freed; reads and deletes still work",
			"folder", r.dir)
	default:
		r.log.Info("disk space is available again", "folder", r.dir)
	}
	return full
}

// take makes the file if there is room for it and as much beside it.
func (r *reserve) acquire() bool {
	if r.free() < 2*r.size {
		return false
	}
	if err := r.allocate(r.size); err != nil {
		r.log.Warn("failed to reserve emergency disk space", "error", err)
		return false
	}
	r.held.Store(true)
	r.scarce.Store(false)
	return true
}

// allocate makes the file with real blocks, or none.
func (r *reserve) allocate(size int64) error {
	f, err := os.OpenFile(r.path(), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(preallocate(f, size), f.Close()); err != nil {
		r.remove()
		return err
	}
	return nil
}

// save keeps what a process that ends gives back, for the next one to start with.
func (r *reserve) save() {
	for size := r.size; !r.held.Load() && size >= reserveMin/4; size /= 2 {
		if r.allocate(size) == nil {
			return
		}
	}
}

func (r *reserve) remove() {
	if err := os.Remove(r.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.log.Warn("failed to release reserved disk space", "error", err)
	}
}

// due tells whether the reserve must be given up now.
func (r *reserve) mustRelease() bool { return r.held.Load() && r.free() < r.size/releaseDivisor }

// writeZeros fills a file on a file system that cannot allocate.
func writeZeros(f *os.File, size int64) error {
	zeros := make([]byte, 1<<20)
	for size > 0 {
		n, err := f.Write(zeros[:min(size, int64(len(zeros)))])
		if err != nil {
			return err
		}
		size -= int64(n)
	}
	return f.Sync()
}

// mayGrow refuses what adds to a store whose disk is full.
func (s *Store) checkFreeSpace() error {
	if s.Full() {
		return storeapi.ErrFull
	}
	return nil
}

// Full tells whether the disk is so full that nothing is added. Reading and deleting work.
func (s *Store) Full() bool { return s.writer.reserve.full() }

// lookForRoom is the time between two looks whether a full disk has room again.
const freeSpacePollInterval = time.Second

// regainLoop ends the state of a full disk by itself when there is room again.
func (s *Store) regainReserveLoop(ctx context.Context) {
	defer close(s.regainDone)
	r := s.writer.reserve
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.lost:
		}
		for !r.held.Load() {
			if err := s.regainReserve(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("failed to return free space to the file system", "error", err)
			}
			if ctxtime.Sleep(ctx, freeSpacePollInterval) != nil {
				return
			}
		}
	}
}

// regain takes the reserve again. What deletions have freed in the database goes back to the
// disk, and when there is nearly enough room, what was kept there too.
func (s *Store) regainReserve(ctx context.Context) error {
	r := s.writer.reserve
	var pages int64
	if err := s.read.row(ctx, `SELECT freelist_count FROM pragma_freelist_count`, nil, &pages); err != nil {
		return err
	}
	free, freeInDB := r.free(), pages*pageSize
	toRelease := freeInDB - r.size
	if free >= r.size && free+freeInDB >= 2*r.size {
		toRelease = freeInDB
	}
	if free >= 2*r.size {
		toRelease = 0
	}
	for ; toRelease >= pageSize; toRelease -= collectRows * pageSize {
		err := s.write(ctx, "", stepCost, func(t *txn) error { return vacuum(t, min(collectRows, toRelease/pageSize)) })
		if err != nil {
			return err
		}
	}
	if r.acquire() {
		r.full()
	}
	return nil
}

// vacuum gives free pages of the database back to the file system.
func vacuum(t *txn, pages int64) error {
	return t.each(fmt.Sprintf(`PRAGMA incremental_vacuum(%d)`, pages), nil, func(*sql.Rows) error { return nil })
}

// secure is the writer's part, before a transaction: it gives the reserve up when that is due.
func (w *writer) releaseReserveIfNeeded() {
	r := w.reserve
	switch {
	case r.held.Load() && !w.hitDiskFull && !r.mustRelease():
		return
	case r.held.Swap(false):
		r.full()
		r.remove()
		w.claimed = false
		select {
		case r.lost <- struct{}{}:
		default:
		}
	case w.claimed && !w.hitDiskFull:
		return
	}
	w.hitDiskFull = false
	err := w.checkpointAndCheckSpace()
	if err == nil && !w.claimed {
		w.claimed = true
		err = w.claimFreeSpace()
	}
	if err != nil {
		r.log.Warn("failed to keep all reserved disk space", "error", err)
	}
}

// shorten folds the log back, so that it is written from its start, and looks how much room is left in
// the database.
func (w *writer) checkpointAndCheckSpace() error {
	if _, err := checkpoint(w.conn); err != nil {
		return err
	}
	var pages int64
	if _, err := (&txn{w}).row(`SELECT freelist_count FROM pragma_freelist_count`, nil, &pages); err != nil {
		return err
	}
	w.reserve.scarce.Store(pages*pageSize < w.reserve.size/scarceDivisor)
	return nil
}

// claim makes free pages of most of the room on the disk. The rest is for the audit and
// other files. What a crash leaves here is collected as parts of an index that is not there.
func (w *writer) claimFreeSpace() error {
	t := &txn{w}
	left := min(w.reserve.free(), w.reserve.size) / 4 * 3
	piece := min(max(left/8, 64<<10), 4<<20)
	var err error
	for n := 0; left > 0 && err == nil; n++ {
		err = t.exec(
			`INSERT INTO index_parts (tenant, kind, id, gen, part, data) VALUES ('', '', '', 0, ?1, zeroblob(?2))`,
			n,
			min(piece, left),
		)
		if err == nil {
			_, err = checkpoint(w.conn)
		}
		left -= piece
	}
	return errors.Join(err, t.exec(`DELETE FROM index_parts WHERE tenant = ''`), w.checkpointAndCheckSpace())
}
