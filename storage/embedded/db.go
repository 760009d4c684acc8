package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"sync"

	"modernc.org/sqlite"
)

const (
	// pageSize fits several vectors, chunks or small sources (0.5 to 4 KB) into a page. Larger pages would make
	// every small commit write more.
	pageSize = 8192
	// walSizeLimit is the size in bytes to which the WAL is truncated after a burst of writes.
	walSizeLimit = 64 << 20
	// writerCache and readerCache are the page caches per connection, in KiB. They are small because the kernel
	// caches the file for all connections, and each commit scans the writer's cache and invalidates those of
	// the readers. A reader's cache holds the interior pages of the three B-trees that a search uses. With four
	// times as much, a keyword search of 100,000 chunks took a tenth longer.
	writerCache = 2 << 10
	readerCache = 512
	// readers is the number of connections for reading; reads are short.
	readers = 8
	// busyMillis is how long SQLite waits for a lock that an external tool holds.
	busyMillis = 5000
)

// dataSource builds the driver's connection string. Memory mapping stays off, because a read error in a mapped
// page would kill the process instead of failing one read.
func dataSource(path string, writer bool) string {
	q := url.Values{}
	pragma := func(name string, value any) { q.Add("_pragma", fmt.Sprintf("%s(%v)", name, value)) }
	pragma("busy_timeout", busyMillis)
	pragma("temp_store", "MEMORY")
	pragma("mmap_size", 0)
	pragma("fullfsync", 1) // on macOS, fsync leaves data in the drive's cache; this also covers checkpoints
	if writer {
		pragma("cache_size", -writerCache)
		pragma("synchronous", "FULL")
		pragma("wal_autocheckpoint", 0) // see checkpointer
		pragma("journal_size_limit", walSizeLimit)
		pragma("secure_delete", "FAST") // zeroes what is deleted in pages that are written anyway
	} else {
		pragma("cache_size", -readerCache)
		pragma("query_only", 1)
	}
	u := url.URL{Path: path}
	return "file:" + u.EscapedPath() + "?" + q.Encode()
}

// openDB opens a pool of up to n connections.
func openDB(path string, writer bool, n int) (*sql.DB, error) {
	if err := registerCopyOut(); err != nil {
		return nil, fmt.Errorf("embedded: %w", err)
	}
	c, err := sqlite.NewConnector(dataSource(path, writer))
	if err != nil {
		return nil, fmt.Errorf("embedded: %w", err)
	}
	db := sql.OpenDB(c)
	db.SetMaxOpenConns(n)
	db.SetMaxIdleConns(n)
	return db, nil
}

// prepareDB creates the database file if needed, and enables the write-ahead log. It checkpoints a WAL that a
// killed process left, so that the next write reuses the WAL's start, which works even on a full disk.
func prepareDB(ctx context.Context, db *sql.DB, path string) error {
	if info, err := os.Stat(path); err != nil || info.Size() == 0 {
		if err := createDB(ctx, db, path); err != nil {
			return err
		}
	}
	var mode string
	if err := db.QueryRowContext(ctx, "PRAGMA journal_mode = WAL").Scan(&mode); err != nil {
		return fmt.Errorf("embedded: switch to write-ahead log: %w", classify(err))
	}
	if mode != "wal" {
		return fmt.Errorf("embedded: the file system does not support a write-ahead log (journal mode %q)", mode)
	}
	if _, err := checkpoint(db); err != nil {
		return fmt.Errorf("embedded: checkpoint the write-ahead log: %w", err)
	}
	return nil
}

// createDB creates the file with mode 0600, which SQLite's WAL files inherit, and applies the settings that
// need an empty database.
func createDB(ctx context.Context, db *sql.DB, path string) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("embedded: create database: %w", err)
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("embedded: create database: %w", err)
	}
	for _, pragma := range []string{
		fmt.Sprintf("PRAGMA page_size = %d", pageSize),
		"PRAGMA auto_vacuum = INCREMENTAL",
	} {
		if _, err := db.ExecContext(ctx, pragma); err != nil {
			return fmt.Errorf("embedded: %s: %w", pragma, classify(err))
		}
	}
	return nil
}

// reader is the pool of read-only connections with its prepared statements.
// Reads see everything committed before they began and never wait for the writer.
type reader struct {
	db    *sql.DB
	mu    sync.Mutex
	stmts map[string]*sql.Stmt
}

func newReader(path string) (*reader, error) {
	db, err := openDB(path, false, readers)
	if err != nil {
		return nil, err
	}
	return &reader{db: db, stmts: map[string]*sql.Stmt{}}, nil
}

// prepared returns a cached prepared statement. Queries are constants, so the cache is bounded.
func (r *reader) prepared(ctx context.Context, query string) (*sql.Stmt, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if st, ok := r.stmts[query]; ok {
		return st, nil
	}
	st, err := r.db.PrepareContext(ctx, query)
	if err != nil {
		return nil, err
	}
	r.stmts[query] = st
	return st, nil
}

// row reads one row, or returns sql.ErrNoRows. A lookup by key takes microseconds, so ctx is only checked
// beforehand: a cancelable query would cost a goroutine.
func (r *reader) row(ctx context.Context, query string, args []any, dest ...any) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	uncancelable := context.WithoutCancel(ctx)
	st, err := r.prepared(uncancelable, query)
	if err != nil {
		return classify(err)
	}
	err = st.QueryRowContext(uncancelable, args...).Scan(dest...)
	if err == nil || errors.Is(err, sql.ErrNoRows) {
		return err
	}
	return classify(err)
}

// eachByKey is each for lookups by key. Like row, it checks ctx only beforehand.
func (r *reader) eachByKey(ctx context.Context, query string, args []any, scan func(*sql.Rows) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return r.each(context.WithoutCancel(ctx), query, args, scan)
}

// each calls scan for every row of the result.
func (r *reader) each(ctx context.Context, query string, args []any, scan func(*sql.Rows) error) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	st, err := r.prepared(context.WithoutCancel(ctx), query)
	if err != nil {
		return classify(err)
	}
	rows, err := st.QueryContext(ctx, args...)
	if err != nil {
		return classify(err)
	}
	defer func() { _ = rows.Close() }() // rows.Err reports failures
	for rows.Next() {
		if err := scan(rows); err != nil {
			return err
		}
	}
	return classify(rows.Err())
}

func (r *reader) close() error { return r.db.Close() }

// queryAll returns a value for each row. fields returns the destinations of the columns.
func queryAll[T any](
	ctx context.Context,
	r *reader,
	query string,
	args []any,
	fields func(*T) []any,
) (out []T, err error) {
	err = r.each(ctx, query, args, func(rows *sql.Rows) error {
		var v T
		if err := rows.Scan(fields(&v)...); err != nil {
			return classify(err)
		}
		out = append(out, v)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// oneColumn is the fields function of a query with one column.
func oneColumn[T any](v *T) []any { return []any{v} }
