package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/google/uuid"

	"granary.dev/granary/storage/backup"
)

// loader inserts the rows of a backup into a new database.
type loader struct {
	// ctx is never canceled, because a cancelable statement costs a goroutine. loadTables checks between rows.
	ctx        context.Context
	tx         *sql.Tx
	r          *backup.Reader
	statements map[string]*sql.Stmt

	attempts              int64 // number of the last attempt
	scope, attempt, model cachedNumber

	files  *blobFiles
	file   *os.File // of the blob whose parts are being read
	fileID string
}

// cachedNumber is the last short key that was looked up. Consecutive rows usually share it.
type cachedNumber struct {
	key    [3]string
	number int64
}

func loadTables(ctx context.Context, tx *sql.Tx, files *blobFiles, r *backup.Reader) (err error) {
	l := &loader{ctx: context.WithoutCancel(ctx), tx: tx, r: r, files: files, statements: make(map[string]*sql.Stmt)}
	defer func() { err = errors.Join(err, l.closeFile()) }()
	for r.NextTable() {
		insert, err := l.inserter(r.Table())
		for err == nil && r.Next() {
			if err = ctx.Err(); err == nil {
				err = insert()
			}
		}
		if err != nil {
			return fmt.Errorf("embedded: restore %s: %w", r.Table().Name, err)
		}
	}
	if err := r.Err(); err != nil {
		return err
	}
	return errors.Join(l.exec(indexChunks, 1, -1), l.exec(indexVectors, 1, -1))
}

// inserter returns the function that inserts the current row of a table.
func (l *loader) inserter(t backup.Table) (func() error, error) {
	switch t.Name {
	case "attempts":
		return l.insertAttempt, nil
	case "chunks":
		return l.insertChunk, nil
	case "vectors":
		return l.insertVectors, nil
	case "blobs":
		return l.insertBlob, nil
	case "blob_parts":
		return l.insertBlobPart, nil
	}
	isText := make([]bool, len(t.Columns))
	for i, column := range t.Columns {
		err := l.tx.QueryRowContext(l.ctx, `SELECT type = 'TEXT' FROM pragma_table_info(?) WHERE name = ?`,
			t.Name, column).Scan(&isText[i])
		if errors.Is(err, sql.ErrNoRows) {
			return nil, fmt.Errorf("%w (unknown column %q)", backup.ErrNewer, column)
		}
		if err != nil {
			return nil, err
		}
	}
	query := fmt.Sprintf(`INSERT INTO %s ("%s") VALUES (?%s)`,
		t.Name, strings.Join(t.Columns, `", "`), strings.Repeat(", ?", len(t.Columns)-1))
	return func() error {
		row := slices.Clone(l.r.Values())
		for i, value := range row {
			if b, ok := value.([]byte); ok && isText[i] {
				row[i] = string(b)
			}
		}
		return l.exec(query, row...)
	}, nil
}

func (l *loader) prepare(query string) (st *sql.Stmt, err error) {
	if st = l.statements[query]; st == nil {
		st, err = l.tx.PrepareContext(l.ctx, query) // closed with the transaction
		l.statements[query] = st
	}
	return st, err
}

func (l *loader) exec(query string, args ...any) error {
	st, err := l.prepare(query)
	if err == nil {
		_, err = st.ExecContext(l.ctx, args...)
	}
	return err
}

// lookUp returns the number that a query gives for the named columns of the current row.
func (l *loader) lookUp(last *cachedNumber, query string, columns ...string) (int64, error) {
	same := last.number != 0
	for i, column := range columns {
		same = same && last.key[i] == string(l.r.Bytes(column))
	}
	if same {
		return last.number, nil
	}
	args := make([]any, len(columns))
	for i, column := range columns {
		last.key[i] = l.r.Text(column)
		args[i] = last.key[i]
	}
	st, err := l.prepare(query)
	if err == nil {
		err = st.QueryRowContext(l.ctx, args...).Scan(&last.number)
	}
	return last.number, err
}

// shortKeys returns the numbers of the current row's scope and model, and creates them if needed.
func (l *loader) shortKeys() (scope, model int64, err error) {
	scope, err = l.lookUp(&l.scope,
		`INSERT INTO scopes (tenant, uid) VALUES (?, ?) ON CONFLICT DO UPDATE SET uid = uid RETURNING number`,
		"tenant", "uid")
	if err == nil {
		model, err = l.lookUp(&l.model,
			`INSERT INTO models (name) VALUES (?) ON CONFLICT DO UPDATE SET name = name RETURNING number`, "model")
	}
	return scope, model, err
}

// insertAttempt uses the attempt's number as its generation too. Both are below those of any start.
func (l *loader) insertAttempt() error {
	r := l.r
	l.attempts++
	return l.exec(
		`INSERT INTO attempts (tenant, uid, attempt, document, version, gen, pending, number) VALUES (?1, ?2, ?3, ?4, ?5, ?6, 0, ?6)`,
		r.Text("tenant"),
		r.Text("uid"),
		r.Text("attempt"),
		r.Text("document"),
		r.Int("version"),
		l.attempts,
	)
}

func (l *loader) insertChunk() error {
	r := l.r
	attempt, err := l.lookUp(&l.attempt, `SELECT coalesce(`+attemptNumberSQL+`, 0)`, "tenant", "uid", "attempt")
	if err != nil || attempt == 0 { // without its attempt, a chunk is the leftover of a deletion
		return err
	}
	scope, model, err := l.shortKeys()
	if err != nil {
		return err
	}
	return l.exec(
		`INSERT INTO chunks (tenant, scope, attempt, gen, ordinal, hash, model, start_at, end_at, page, kind, language, headings, text, layout)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		l.scope.key[0],
		scope,
		attempt,
		attempt,
		r.Int("ordinal"),
		shortHash(r.Text("hash")),
		model,
		r.Int("start_at"),
		r.Int("end_at"),
		r.Int("page"),
		r.Int("kind"),
		r.Text("language"),
		r.Text("headings"),
		r.Text("text"),
		r.Text("layout"),
	)
}

func (l *loader) insertVectors() error {
	scope, model, err := l.shortKeys()
	if err != nil {
		return err
	}
	return l.exec(`INSERT INTO vectors (tenant, scope, hash, model, space, data) VALUES (?, ?, ?, ?, ?, ?)`,
		l.scope.key[0], scope, shortHash(l.r.Text("hash")), model, l.r.Int("space"), l.r.Bytes("data"))
}

// insertBlob inserts a blob as if it were in a file. insertBlobPart moves a small one into its row.
func (l *loader) insertBlob() error {
	r := l.r
	if uuid.Validate(r.Text("id")) != nil {
		return backup.Invalidf("a blob has a malformed id")
	}
	var note any
	if b := r.Bytes("note"); b != nil {
		note = b
	}
	return l.exec(
		`INSERT INTO blobs (tenant, id, size, sha256, created, owner_kind, owner_id, note) VALUES (?, ?, ?, ?, ?, ?, ?, ?)`,
		r.Text(
			"tenant",
		),
		r.Text("id"),
		r.Int("size"),
		r.Text("sha256"),
		r.Int("created"),
		r.Text("owner_kind"),
		r.Text("owner_id"),
		note,
	)
}

func (l *loader) insertBlobPart() (err error) {
	id, data, first := l.r.Text("id"), l.r.Bytes("data"), l.r.Int("part") == 0
	switch {
	case uuid.Validate(id) != nil, !first && id != l.fileID:
		return backup.Invalidf("a blob part has a malformed id or is out of order")
	case first && len(data) <= blobInline:
		return l.exec(`UPDATE blobs SET data = ? WHERE tenant = ? AND id = ?`, blob(data), l.r.Text("tenant"), id)
	case first:
		if err := l.closeFile(); err != nil {
			return err
		}
		if l.file, err = l.files.createTemp(id); err != nil {
			return err
		}
		l.fileID = id
	}
	_, err = l.file.Write(data)
	return err
}

func (l *loader) closeFile() error {
	f, id := l.file, l.fileID
	if l.file, l.fileID = nil, ""; f == nil {
		return nil
	}
	return l.files.publish(f, id)
}
