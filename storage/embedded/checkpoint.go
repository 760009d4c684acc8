package embedded

import (
	"context"
	"database/sql"
	"log/slog"
	"sync"
	"sync/atomic"
)

const (
	// checkpointEvery is the approximate number of bytes written between checkpoints.
	checkpointEvery = 16 << 20
	// maxUncheckpointed is the number of bytes that the writer may write before it waits for a checkpoint. On a
	// slow disk it would otherwise outrun the checkpointer, and the WAL would fill the disk.
	maxUncheckpointed = 3 * checkpointEvery
	// opPageOverhead estimates what an operation writes besides its payload: the table and index pages that it
	// touches.
	opPageOverhead = 4 * pageSize
	// walRestartPages is the WAL length (16 MB) at which the writer checkpoints the tail itself, so that the
	// WAL restarts from its beginning.
	walRestartPages = 2000
)

// checkpointer copies the write-ahead log (WAL) into the database file in the background. A checkpoint takes
// tens of milliseconds, and no commit should wait for that.
//
// SQLite restarts the WAL only once all of it is checkpointed. Under continuous writes, each background
// checkpoint leaves a tail of new pages, so the WAL would grow without bound. The writer therefore checkpoints
// that short tail itself, between two transactions.
type checkpointer struct {
	db          *sql.DB
	log         *slog.Logger
	due         chan struct{} // capacity 1
	tailPending atomic.Bool   // the WAL is long, and only its tail is not checkpointed
	quit        chan struct{}
	done        chan struct{}

	running        sync.Mutex   // held during a checkpoint
	uncheckpointed atomic.Int64 // bytes written since the last checkpoint ended
}

func newCheckpointer(path string, log *slog.Logger) (*checkpointer, error) {
	db, err := openDB(path, true, 1)
	if err != nil {
		return nil, err
	}
	return &checkpointer{
		db:   db,
		log:  log,
		due:  make(chan struct{}, 1),
		quit: make(chan struct{}),
		done: make(chan struct{}),
	}, nil
}

func (c *checkpointer) start() { go c.loop() }

// stop ends the loop after the current checkpoint.
func (c *checkpointer) stop() {
	close(c.quit)
	<-c.done
}

func (c *checkpointer) request() {
	select {
	case c.due <- struct{}{}:
	default:
	}
}

func (c *checkpointer) loop() {
	defer close(c.done)
	for {
		select {
		case <-c.quit:
			return
		case <-c.due:
		}
		pages, err := c.checkpointAfterCurrent(c.db)
		if err != nil {
			// No data is lost; the WAL only grows. If the disk is failing, the next commits report it.
			c.log.Warn("WAL checkpoint failed", "err", err)
			continue
		}
		c.tailPending.Store(pages >= walRestartPages)
	}
}

// truncate empties the WAL unless it is in use. It does not wait for readers, because that would block writes.
func (c *checkpointer) truncate(ctx context.Context) error {
	if _, err := checkpoint(c.db); err != nil {
		return err
	}
	_, err := c.db.ExecContext(ctx, `PRAGMA busy_timeout = 0; PRAGMA wal_checkpoint(TRUNCATE)`)
	return classify(err)
}

// checkpointAfterCurrent waits for a running checkpoint, and then runs another.
func (c *checkpointer) checkpointAfterCurrent(db rowReader) (pages int, err error) {
	c.running.Lock()
	defer c.running.Unlock()
	defer c.uncheckpointed.Store(0)
	return checkpoint(db)
}

// rowReader is a connection pool or a single connection.
type rowReader interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// checkpoint runs a passive checkpoint, which blocks nobody, and returns the WAL's length in pages.
func checkpoint(db rowReader) (pages int, err error) {
	var busy, copied int
	err = db.QueryRowContext(context.Background(), `PRAGMA wal_checkpoint(PASSIVE)`).Scan(&busy, &pages, &copied)
	return pages, classify(err)
}

// maintainWAL runs on the writer between two transactions. It requests a background checkpoint when one is due,
// and checkpoints inline when that is not enough.
func (w *writer) maintainWAL(group []*op) {
	if w.conn != nil && !w.reserve.held.Load() {
		if err := w.checkpointAndCheckSpace(); err != nil {
			w.log.Warn("WAL checkpoint failed", "err", err)
		}
		return
	}
	for _, o := range group {
		w.sinceRequest += o.cost + opPageOverhead
		w.checkpointer.uncheckpointed.Add(int64(o.cost + opPageOverhead))
	}
	if w.sinceRequest >= min(checkpointEvery, int(w.reserve.size/walDivisor)) || w.reserve.full() {
		w.sinceRequest = 0
		w.checkpointer.request()
	}
	var err error
	switch {
	case w.conn == nil:
	case w.checkpointer.uncheckpointed.Load() >= maxUncheckpointed:
		_, err = w.checkpointer.checkpointAfterCurrent(w.conn)
	case w.checkpointer.tailPending.Swap(false):
		_, err = checkpoint(w.conn)
	}
	if err != nil {
		w.log.Warn("WAL checkpoint failed", "err", err)
	}
}
