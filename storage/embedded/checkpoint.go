package embedded

import (
	"context"
	"database/sql"
	"log/slog"
	"sync"
	"sync/atomic"
)

const (
	// checkpointEvery is after how many written bytes, roughly, the log is folded
	// back into the database file.
	checkpointEvery = 16 << 20
	// mostAhead is how many bytes the writer writes without the end of a checkpoint. Then it
	// waits: on a slow disk it would else outrun the checkpointer, and the log fill the disk.
	maxUncheckpointed = 3 * checkpointEvery
	// opPages is what an operation writes beside its own bytes: the pages of the
	// tables and indexes it touches.
	opPageOverhead = 4 * pageSize
	// logPages is how long the log is when the writer itself folds the rest of it
	// back, so that writes go to its start: 16 MB.
	walRestartPages = 2000
)

// checkpointer folds the write-ahead log back into the database file beside the
// writer: it takes tens of milliseconds, for which nobody's commit should wait. What
// comes meanwhile stays in the log, and while writes go on something always does; so
// the writer then folds back that small rest between two transactions, and the log
// begins again. Without that it would grow for as long as writes go on.
type checkpointer struct {
	db          *sql.DB
	log         *slog.Logger
	due         chan struct{} // capacity 1
	tailPending atomic.Bool   // the log is long, and all but a rest is folded back
	quit        chan struct{}
	done        chan struct{}

	running        sync.Mutex   // held during a checkpoint
	uncheckpointed atomic.Int64 // bytes written since the last one ended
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

// stop ends the loop after the checkpoint at work.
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
			// Nothing is lost, the log only grows; the next commits meet the same disk.
			c.log.Warn("WAL checkpoint failed", "err", err)
			continue
		}
		c.tailPending.Store(pages >= walRestartPages)
	}
}

// cut empties the log unless somebody uses it. It does not wait for them: writes would wait too.
func (c *checkpointer) truncate(ctx context.Context) error {
	if _, err := checkpoint(c.db); err != nil {
		return err
	}
	_, err := c.db.ExecContext(ctx, `PRAGMA busy_timeout = 0; PRAGMA wal_checkpoint(TRUNCATE)`)
	return classify(err)
}

// foldBy is fold after the checkpoint that is under way.
func (c *checkpointer) checkpointAfterCurrent(db rowReader) (pages int, err error) {
	c.running.Lock()
	defer c.running.Unlock()
	defer c.uncheckpointed.Store(0)
	return checkpoint(db)
}

// rowReader is a pool of connections, or one of them.
type rowReader interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// fold copies what it can of the log without keeping anybody waiting, and tells how
// long the log is, in pages.
func checkpoint(db rowReader) (pages int, err error) {
	var busy, copied int
	err = db.QueryRowContext(context.Background(), `PRAGMA wal_checkpoint(PASSIVE)`).Scan(&busy, &pages, &copied)
	return pages, classify(err)
}

// foldRest is the writer's part, between two transactions.
func (w *writer) maintainWAL(group []*op) {
	if w.conn != nil && !w.reserve.held.Load() {
		if err := w.checkpointAndCheckSpace(); err != nil {
			w.log.Warn("WAL checkpoint failed", "err", err)
		}
		return
	}
	for _, o := range group {
		w.sinceRequest += o.cost + opPageOverhead
		w.folder.uncheckpointed.Add(int64(o.cost + opPageOverhead))
	}
	if w.sinceRequest >= min(checkpointEvery, int(w.reserve.size/walDivisor)) || w.reserve.full() {
		w.sinceRequest = 0
		w.folder.request()
	}
	var err error
	switch {
	case w.conn == nil:
	case w.folder.uncheckpointed.Load() >= maxUncheckpointed:
		_, err = w.folder.checkpointAfterCurrent(w.conn)
	case w.folder.tailPending.Swap(false):
		_, err = checkpoint(w.conn)
	}
	if err != nil {
		w.log.Warn("WAL checkpoint failed", "err", err)
	}
}
