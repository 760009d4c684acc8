package embedded

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/crashpoint"
)

// commitGroup runs the operations in one transaction, and sends each its result. An operation that fails is
// rolled back alone, and the others commit. If the commit itself fails, the whole group gets its error, and may
// be in doubt.
func (w *writer) commitGroup(group []*op) {
	began := time.Now()
	committing, err := w.transact(group)
	w.queue.charge(group, committing.Sub(began), time.Since(committing))
	w.groups.Add(1)
	w.ops.Add(int64(len(group)))
	w.largest.Store(max(w.largest.Load(), int64(len(group))))
	for _, o := range group {
		outcome := cmp.Or(err, o.err)
		w.hitDiskFull = w.hitDiskFull || errors.Is(outcome, storeapi.ErrFull)
		o.done <- outcome
	}
	w.maintainWAL(group)
}

// transact runs and commits a group, and returns the time at which the commit began. It returns only errors
// that apply to the whole group.
func (w *writer) transact(group []*op) (committing time.Time, err error) {
	committing = time.Now()
	if err := w.ensureConn(); err != nil {
		return committing, err
	}
	w.releaseReserveIfNeeded()
	t := &txn{w: w}
	if err := t.exec("BEGIN IMMEDIATE"); err != nil {
		w.log.Error("failed to begin transaction", "err", err)
		w.dropConn()
		return committing, err
	}
	wrote := false
	for _, o := range group {
		if err := t.runOp(o, len(group) == 1); err != nil {
			// SQLite rolled back the whole transaction, so nothing was written.
			w.log.Error("transaction lost", "operations", len(group), "err", err)
			w.dropConn()
			return committing, err
		}
		wrote = wrote || o.err == nil
	}
	committing = time.Now()
	if !wrote {
		if err := t.exec("ROLLBACK"); err != nil {
			w.dropConn()
		}
		return committing, nil
	}
	st, err := t.stmt("COMMIT")
	if err != nil { // COMMIT was never sent, so nothing was written
		w.dropConn()
		return committing, err
	}
	crashpoint.Here("commit")
	if _, err := st.ExecContext(context.Background()); err != nil {
		err = commitError(err)
		w.log.Error("commit failed", "operations", len(group), "err", err)
		w.dropConn()
		return committing, err
	}
	return committing, nil
}

// ensureConn reopens the write connection after it was dropped, and checks that it can read the schema before
// anything is written.
func (w *writer) ensureConn() error {
	if w.conn != nil {
		return nil
	}
	ctx := context.Background()
	conn, err := w.db.Conn(ctx)
	if err != nil {
		return fmt.Errorf("%w: open the database: %w", storeapi.ErrUnavailable, err)
	}
	var version int64
	err = conn.QueryRowContext(ctx, "SELECT max(version_id) FROM schema_version").Scan(&version)
	if err != nil {
		_ = conn.Close() // the query's error is the one to report
		return classify(err)
	}
	w.conn = conn
	return nil
}

// dropConn closes the physical connection, which rolls back any open transaction. The next transaction opens a
// new one.
func (w *writer) dropConn() {
	if w.conn == nil {
		return
	}
	for _, st := range w.stmts {
		if err := st.Close(); err != nil {
			w.log.Debug("close statement", "err", err)
		}
	}
	clear(w.stmts)
	// ErrBadConn makes database/sql close the connection instead of pooling it.
	err := w.conn.Raw(func(any) error { return driver.ErrBadConn })
	if err != nil && !errors.Is(err, driver.ErrBadConn) {
		w.log.Debug("close connection", "err", err)
	}
	_ = w.conn.Close() // reports that the connection is already closed
	w.conn = nil
}

// txn is an operation's handle on the open transaction. Its methods classify driver errors. An error that the
// operation itself returns is passed on unchanged.
type txn struct{ w *writer }

// runOp runs one operation, and stores its error in o.err. A returned error means that the whole transaction is
// lost.
func (t *txn) runOp(o *op, alone bool) error {
	if alone { // rolling back the transaction is enough
		o.err = o.run(t)
		return nil
	}
	if err := t.exec("SAVEPOINT op"); err != nil {
		return err
	}
	if o.err = o.run(t); o.err != nil {
		if err := t.exec("ROLLBACK TO op"); err != nil {
			return fmt.Errorf("%w (the transaction ended after: %w)", err, o.err)
		}
	}
	return t.exec("RELEASE op")
}

// stmt returns a cached prepared statement. Queries are constants, so the cache is bounded.
func (t *txn) stmt(query string) (*sql.Stmt, error) {
	if st, ok := t.w.stmts[query]; ok {
		return st, nil
	}
	st, err := t.w.conn.PrepareContext(context.Background(), query)
	if err != nil {
		return nil, classify(err)
	}
	t.w.stmts[query] = st
	return st, nil
}

func (t *txn) exec(query string, args ...any) error {
	st, err := t.stmt(query)
	if err != nil {
		return err
	}
	_, err = st.ExecContext(context.Background(), args...)
	return classify(err)
}

// execCount runs a statement and returns the number of rows that it changed.
func (t *txn) execCount(query string, args ...any) (int64, error) {
	st, err := t.stmt(query)
	if err != nil {
		return 0, err
	}
	res, err := st.ExecContext(context.Background(), args...)
	if err != nil {
		return 0, classify(err)
	}
	n, err := res.RowsAffected()
	return n, classify(err)
}

// row reads one row inside the transaction; found is false when there is none.
func (t *txn) row(query string, args []any, dest ...any) (found bool, err error) {
	st, err := t.stmt(query)
	if err != nil {
		return false, err
	}
	err = st.QueryRowContext(context.Background(), args...).Scan(dest...)
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	return err == nil, classify(err)
}

// each reads all rows of a query that is bounded by its own LIMIT.
func (t *txn) each(query string, args []any, scan func(*sql.Rows) error) error {
	st, err := t.stmt(query)
	if err != nil {
		return err
	}
	rows, err := st.QueryContext(context.Background(), args...)
	if err != nil {
		return classify(err)
	}
	defer func() { _ = rows.Close() }() // rows.Err reports failures
	for rows.Next() {
		if err := scan(rows); err != nil {
			return classify(err)
		}
	}
	return classify(rows.Err())
}
