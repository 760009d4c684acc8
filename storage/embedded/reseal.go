package embedded

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"granary.dev/granary/internal/domain/storeapi"
)

var _ storeapi.ResealStore = (*Store)(nil)

// sealedTable describes the table that holds one kind of encrypted value.
type sealedTable struct {
	key  []string // key columns
	at   []string // the columns of the value's associated data
	data string   // the expression that reads the value
	put  string   // the SET clause that stores ?2

	// Only for tables with short keys:
	long string // a subquery with the keys expanded
	seek string // a condition that lets an index seek to the key in ?4 …
}

const (
	longChunks = `(SELECT c.row, a.tenant, a.uid, a.attempt, c.gen, c.ordinal, c.text
		FROM attempts a CROSS JOIN chunks c ON c.attempt = a.number)`
	longVectors        = `(` + longVectorsOfLevel + `0 UNION ALL ` + longVectorsOfLevel + `1)`
	longVectorsOfLevel = `SELECT k.row, s.tenant, s.uid, k.hash, m.name AS model, v.space, v.data
		FROM scopes s CROSS JOIN vector_hashes k ON k.scope = s.number CROSS JOIN vectors v ON v.row = k.row
		CROSS JOIN models m ON m.number = k.model WHERE k.level = `
)

// asText returns a select list of columns, with binary hashes converted to hex.
func asText(columns []string) string {
	return strings.ReplaceAll(strings.Join(columns, ", "), "hash", "iif(typeof(hash) = 'blob', lower(hex(hash)), hash)")
}

var sealedTables = map[string]sealedTable{
	storeapi.SealedEvents: {
		key:  []string{"kind", "id", "seq"},
		at:   []string{"kind", "id", "seq", "type"},
		data: "data",
		put:  "data = ?2",
	},
	storeapi.SealedSnapshots: {
		key:  []string{"kind", "id"},
		at:   []string{"kind", "id", "seq"},
		data: "state",
		put:  "state = ?2, packed = 0, state_sum = ?3",
	},
	storeapi.SealedResponses: {
		key:  []string{"kind", "id", "principal", "method", "key"},
		at:   []string{"kind", "id", "principal", "method", "key"},
		data: "response",
		put:  "response = ?2",
	},
	storeapi.SealedDeadLetters: {
		key:  []string{"kind", "id", "key"},
		at:   []string{"kind", "id", "key"},
		data: "CAST(name AS BLOB)",
		put:  "name = CAST(?2 AS TEXT)",
	},
	storeapi.SealedChunks: {
		key:  []string{"uid", "attempt", "gen", "ordinal"},
		at:   []string{"uid", "attempt", "ordinal"},
		data: "CAST(text AS BLOB)",
		put:  "text = CAST(?2 AS TEXT)",
		long: longChunks,
		seek: " AND (uid, attempt) >= (?4, ?5)",
	},
	storeapi.SealedVectors: {
		key:  []string{"uid", "hash", "model"},
		at:   []string{"uid", "model", "hash", "space"},
		data: "data",
		put:  "data = ?2",
		long: longVectors,
		seek: " AND uid >= ?4 AND hash >= iif(uid = ?4, " + shortHashSQL("?5") + ", '')",
	},
	storeapi.SealedShelf: {key: []string{"key"}, at: []string{"key"}, data: "value", put: "value = ?2"},
	storeapi.SealedFiles: {key: []string{"id"}, at: []string{"id"}, data: "data", put: "data = ?2"},
}

// integerColumns are the key columns that are not text.
var integerColumns = map[string]bool{"seq": true, "gen": true, "ordinal": true}

// params returns the placeholders for the key, starting at ?n.
func (t sealedTable) params(n int) string {
	var out []string
	for i, name := range t.key {
		p := fmt.Sprintf("?%d", n+i)
		if integerColumns[name] {
			p = "CAST(" + p + " AS INTEGER)"
		} else if name == "hash" {
			p = shortHashSQL(p)
		}
		out = append(out, p)
	}
	return strings.Join(out, ", ")
}

func sealedTableOf(kind string, key []string, keyOptional bool) (sealedTable, error) {
	t, ok := sealedTables[kind]
	if !ok || len(key) != len(t.key) && (!keyOptional || key != nil) {
		return t, fmt.Errorf("embedded: unknown kind of encrypted row %q with a key of %d columns", kind, len(key))
	}
	return t, nil
}

func toAnySlice(list []string) (out []any) {
	for _, s := range list {
		out = append(out, s)
	}
	return out
}

// SealedRows implements storeapi.ResealStore.
func (s *Store) SealedRows(
	ctx context.Context,
	tenant, kind string,
	done []byte,
	after []string,
	limit int,
) (out []storeapi.SealedRow, err error) {
	t, err := sealedTableOf(kind, after, true)
	if err != nil {
		return nil, err
	}
	names, where := strings.Join(t.key, ", "), ""
	if after != nil {
		where = t.seek + " AND (" + names + ") > (" + t.params(4) + ")"
	}
	query := `SELECT ` + asText(
		t.key,
	) + `, ` + asText(
		t.at,
	) + `, CASE WHEN substr(` + t.data + `, 3, 5) = ?2 THEN NULL ELSE ` + t.data + ` END
		FROM (SELECT * FROM ` + cmp.Or(
		t.long,
		kind,
	) + ` WHERE tenant = ?1` + where + ` ORDER BY ` + names + ` LIMIT ?3)`
	err = s.read.each(ctx, query, append([]any{tenant, done, limit}, toAnySlice(after)...), func(rows *sql.Rows) error {
		row := storeapi.SealedRow{Key: make([]string, len(t.key)), At: make([]string, len(t.at))}
		var dest []any
		for i := range row.Key {
			dest = append(dest, &row.Key[i])
		}
		for i := range row.At {
			dest = append(dest, &row.At[i])
		}
		err := rows.Scan(append(dest, &row.Data)...)
		out = append(out, row)
		return classify(err)
	})
	return out, err
}

// PutSealed implements storeapi.ResealStore.
func (s *Store) PutSealed(
	ctx context.Context,
	tenant, kind string,
	row storeapi.SealedRow,
	data []byte,
) (done bool, err error) {
	t, err := sealedTableOf(kind, row.Key, false)
	if err != nil {
		return false, err
	}
	args := []any{tenant, data}
	if kind == storeapi.SealedSnapshots {
		args = append(args, int64(s.codec.Sum(data)))
	}
	where := fmt.Sprintf("tenant = ?1 AND %s = ?%d AND (%s) = (%s)",
		t.data, len(args)+1, strings.Join(t.key, ", "), t.params(len(args)+2))
	if t.long != "" {
		where = "row = (SELECT row FROM " + t.long + " WHERE " + where + ")"
	}
	query := "UPDATE " + kind + " SET " + t.put + " WHERE " + where
	args = append(append(args, row.Data), toAnySlice(row.Key)...)
	n, err := s.execCount(ctx, tenant, 256+len(data), query, args...)
	return n == 1, err
}

// SealedBlobs implements storeapi.ResealStore.
func (s *Store) SealedBlobs(
	ctx context.Context,
	tenant, after string,
	limit int,
) (out []storeapi.SealedBlob, err error) {
	var inFiles []bool
	err = s.read.each(ctx, `
		SELECT id, note, data IS NULL, substr(data, 1, ?4) FROM blobs WHERE tenant = ?1 AND id > ?2 AND note IS NOT NULL ORDER BY id LIMIT ?3`,
		[]any{tenant, after, limit, storeapi.SealedHead}, func(rows *sql.Rows) error {
			var b storeapi.SealedBlob
			var inFile bool
			err := rows.Scan(&b.ID, &b.Note, &inFile, &b.Head)
			out, inFiles = append(out, b), append(inFiles, inFile)
			return classify(err)
		})
	for i := range out {
		if err == nil && inFiles[i] {
			out[i].Head, err = s.fileHead(out[i].ID)
		}
	}
	return out, err
}

// fileHead returns the first bytes of a blob's file, or nil if the file was deleted.
func (s *Store) fileHead(id string) ([]byte, error) {
	f, err := s.files.open(id)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
	}
	head := make([]byte, storeapi.SealedHead)
	n, err := io.ReadFull(f, head)
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		err = nil
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
	}
	return head[:n], nil
}

// PutSealedBlob implements storeapi.ResealStore. A new file replaces the old one, whose open readers can
// finish. The file and the note are not replaced atomically, so after a crash either may be the new one.
func (s *Store) PutSealedBlob(
	ctx context.Context,
	tenant string,
	b storeapi.SealedBlob,
	r io.Reader,
	note []byte,
) (done bool, err error) {
	s.pins.changing.RLock()
	defer s.pins.changing.RUnlock()
	if s.pins.isPinned() {
		return false, storeapi.ErrBackupRunning
	}
	w := &blobWriter{s: s, tenant: tenant, id: b.ID}
	if !s.files.begin(w) {
		return false, errClosed()
	}
	defer w.Abort() // does nothing once the writer is finished
	if _, err := io.Copy(w, r); err != nil {
		return false, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var data []byte
	inFile := w.file != nil
	if !inFile {
		data = blob(w.small)
	} else if err := s.files.publish(w.file, b.ID); err != nil {
		return false, fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
	}
	w.finished = true
	defer s.files.end(b.ID)
	gone := false
	err = s.write(ctx, tenant, 256+len(data), func(t *txn) error {
		n, err := t.execCount(
			`UPDATE blobs SET note = ?4, data = ?5 WHERE tenant = ?1 AND id = ?2 AND note = ?3 AND (data IS NULL) = ?6`,
			tenant,
			b.ID,
			b.Note,
			note,
			data,
			inFile,
		)
		if done = n == 1; err == nil && !done {
			var one int
			exists, find := t.row(`SELECT 1 FROM blobs WHERE tenant = ?1 AND id = ?2`, []any{tenant, b.ID}, &one)
			gone, err = !exists, find
		}
		return err
	})
	if err == nil && gone && inFile {
		s.removeFile(tenant, b.ID)
	}
	return done, err
}

// SealedIndexes implements storeapi.ResealStore.
func (s *Store) SealedIndexes(
	ctx context.Context,
	tenant string,
	after []string,
	limit int,
) (out []storeapi.SealedRow, err error) {
	if len(after) != 2 {
		after = []string{"", ""}
	}
	err = s.read.each(ctx, `
		SELECT i.kind, i.id, i.gen, substr(coalesce(p.data, i.data), 1, ?5), length(i.data) FROM indexes i
		LEFT JOIN index_parts p ON p.tenant = i.tenant AND p.kind = i.kind AND p.id = i.id AND p.gen = i.gen AND p.part = 0
		WHERE i.tenant = ?1 AND (i.kind, i.id) > (?2, ?3) ORDER BY i.kind, i.id LIMIT ?4`,
		[]any{tenant, after[0], after[1], limit, storeapi.SealedHead}, func(rows *sql.Rows) error {
			row := storeapi.SealedRow{Key: make([]string, 2), At: make([]string, 3)}
			err := rows.Scan(&row.Key[0], &row.Key[1], &row.At[2], &row.Data, &row.Size)
			copy(row.At, row.Key)
			out = append(out, row)
			return classify(err)
		})
	return out, err
}

// DropIndex implements storeapi.ResealStore. It also deletes the index's parts immediately.
func (s *Store) DropIndex(ctx context.Context, tenant string, row storeapi.SealedRow) error {
	var gen int64
	err := s.write(ctx, tenant, 256, func(t *txn) error {
		_, err := t.row(
			`DELETE FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND gen = CAST(?4 AS INTEGER) RETURNING gen`,
			[]any{tenant, row.At[0], row.At[1], row.At[2]},
			&gen,
		)
		return err
	})
	if err == nil && gen > 0 {
		s.purgeLogged(ctx, storeapi.Identity{Kind: row.At[0], Tenant: tenant, ID: row.At[1]}, gen, gen+1)
	}
	return err
}

// SealedShards implements storeapi.ResealStore.
func (s *Store) SealedShards(ctx context.Context, tenant string, rows []storeapi.SealedRow) ([][]byte, error) {
	values := make([][]byte, len(rows))
	for i, row := range rows {
		err := s.read.row(ctx,
			`SELECT data FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND gen = CAST(?4 AS INTEGER)`,
			[]any{tenant, row.At[0], row.At[1], row.At[2]}, (*ownedBlob)(&values[i]))
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			return nil, err
		}
	}
	return values, nil
}

// PutSealedShards implements storeapi.ResealStore. It uses one commit.
func (s *Store) PutSealedShards(ctx context.Context, tenant string, rows []storeapi.SealedRow) (int, error) {
	if len(rows) == 0 {
		return 0, nil
	}

	cost := 0
	for _, row := range rows {
		cost += 256 + len(row.Data)
	}

	replaced := 0
	err := s.write(ctx, tenant, cost, func(t *txn) error {
		gen := s.newGen()
		for _, row := range rows {
			n, err := t.execCount(`
				UPDATE indexes SET gen = ?5, sum = ?6, data = ?7
				WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND gen = CAST(?4 AS INTEGER)`,
				tenant, row.At[0], row.At[1], row.At[2], gen, int64(s.codec.Sum(row.Data)), row.Data)
			if err != nil {
				return err
			}
			replaced += int(n)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return replaced, nil
}
