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
	// The reserve is 1/reserveDivisor of the file system, within bounds. It must hold the WAL's content when
	// the disk fills up, and some ten thousand small writes after that.
	reserveDivisor = 64
	reserveMin     = 8 << 20
	reserveMax     = 64 << 20
	// The WAL is checkpointed at 1/walDivisor of the reserve at the latest, because a checkpoint needs space to
	// grow the database.
	walDivisor = 4
	// The reserve is released when free space falls below 1/releaseDivisor of its size.
	releaseDivisor = 8
	// The last 1/scarceDivisor of the reserve is only for deletions.
	scarceDivisor = 4
)

// reserve is emergency disk space for the writes that must work on a full disk: grain ownership, counters, the
// audit log, and deletions, which free space. Normally it is a file. When the disk is nearly full the file is
// released, and its space is turned into free database pages and WAL length. SQLite reuses both in place, so
// other programs cannot take them.
//
//	held ──disk nearly full──▶ released ──twice its size is free──▶ held
//
// Writes that grow the store are rejected unless the reserve is held and as much space again is free.
type reserve struct {
	dir        string
	size       int64
	log        *slog.Logger
	held       atomic.Bool
	lost       chan struct{} // capacity 1: signals that it is no longer held
	scarce     atomic.Bool   // released, and mostly used up
	loggedFull atomic.Bool   // the last logged state was "full"
}

func openReserve(dir string, log *slog.Logger) *reserve {
	r := &reserve{dir: dir, log: log, lost: make(chan struct{}, 1)}
	_, r.size = Reserve(dir)
	switch info, err := os.Stat(r.path()); {
	case err == nil && info.Size() == r.size && r.free() >= r.size/releaseDivisor:
		r.held.Store(true)
		return r
	case err == nil: // the disk is full, or the last run could save only part of the reserve
		r.remove()
	}
	if !r.acquire() {
		r.lost <- struct{}{}
	}
	return r
}

// Reserve returns the path and size of a data folder's emergency space file.
func Reserve(dir string) (path string, size int64) {
	_, all := DiskSpace(dir)
	return filepath.Join(dir, "reserve"), min(max(all/reserveDivisor, reserveMin), reserveMax) / pageSize * pageSize
}

func (r *reserve) path() string { return filepath.Join(r.dir, "reserve") }

// free returns the available bytes on the disk.
func (r *reserve) free() int64 {
	free, _ := DiskSpace(r.dir)
	return free
}

// full reports whether the store must not grow, and logs when that changes.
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

// acquire creates the reserve file if twice its size is free.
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

// allocate creates the file with allocated blocks. It leaves no file if that fails.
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

// save runs at shutdown. If the reserve was released, it reserves as much as it can of the space that closing
// the database freed, for the next start.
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

// mustRelease reports whether the disk is so full that the reserve is needed.
func (r *reserve) mustRelease() bool { return r.held.Load() && r.free() < r.size/releaseDivisor }

// writeZeros fills a file on a file system without fallocate.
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

// checkFreeSpace returns ErrFull if the store must not grow.
func (s *Store) checkFreeSpace() error {
	if s.Full() {
		return storeapi.ErrFull
	}
	return nil
}

// Full reports whether the disk is so full that writes that add data are rejected. Reads and deletions still
// work.
func (s *Store) Full() bool { return s.writer.reserve.full() }

// freeSpacePollInterval is the interval between checks of a full disk.
const freeSpacePollInterval = time.Second

// regainReserveLoop acquires a released reserve again once there is space, which ends the full state.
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

// regainReserve tries to acquire the reserve again. Free pages beyond the reserve's size are returned to the
// file system. If that would nearly suffice, the pages that stand in for the reserve are returned too.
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

// vacuum returns free pages of the database to the file system.
func vacuum(t *txn, pages int64) error {
	return t.each(fmt.Sprintf(`PRAGMA incremental_vacuum(%d)`, pages), nil, func(*sql.Rows) error { return nil })
}

// releaseReserveIfNeeded runs on the writer before each transaction. It releases the reserve when the disk is
// nearly full, or a write has failed for lack of space.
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

// checkpointAndCheckSpace checkpoints so that the WAL is reused from its start, and updates reserve.scarce from
// the database's free pages.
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

// claimFreeSpace turns three quarters of the released space into free database pages, by inserting and deleting
// filler rows. The rest is left for the audit log and other files. Filler that a crash leaves behind is
// collected as unreferenced index parts.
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
