package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/client/streamio"
	"granary.dev/granary/internal/domain/storeapi"
)

var _ storeapi.ResealStore = (*Store)(nil)

// sealedTable describes the table that holds one kind of encrypted value.
type sealedTable struct {
	key  []string // key columns, each with its type
	at   []string // the columns of the value's associated data
	data string   // the expression that reads the value
	put  string   // the SET clause that stores $2
}

var sealedTables = map[string]sealedTable{
	storeapi.SealedEvents: {
		key:  []string{"kind text", "id text", "seq bigint"},
		at:   []string{"kind", "id", "seq", "type"},
		data: "data",
		put:  "data = $2",
	},
	storeapi.SealedSnapshots: {
		key:  []string{"kind text", "id text"},
		at:   []string{"kind", "id", "seq"},
		data: "state",
		put:  "state = $2, packed = false, state_sum = $3",
	},
	storeapi.SealedResponses: {
		key:  []string{"kind text", "id text", "principal text", "method text", "key text"},
		at:   []string{"kind", "id", "principal", "method", "key"},
		data: "response",
		put:  "response = $2",
	},
	storeapi.SealedDeadLetters: {
		key:  []string{"kind text", "id text", "key text"},
		at:   []string{"kind", "id", "key"},
		data: "convert_to(name, 'UTF8')",
		put:  "name = convert_from($2, 'UTF8')",
	},
	storeapi.SealedChunks: {
		key:  []string{"uid text", "attempt text", "ordinal bigint"},
		at:   []string{"uid", "attempt", "ordinal"},
		data: "text",
		put:  "text = $2",
	},
	storeapi.SealedVectors: {
		key:  []string{"uid text", "hash text", "model text"},
		at:   []string{"uid", "model", "hash", "space"},
		data: "data",
		put:  "data = $2",
	},
	storeapi.SealedShelf: {key: []string{"key text"}, at: []string{"key"}, data: "value", put: "value = $2"},
	storeapi.SealedFiles: {key: []string{"id text"}, at: []string{"id"}, data: "data", put: "data = $2"},
}

// keyColumns returns the key's column names, and matching parameters that start at $n.
func (t sealedTable) keyColumns(n int) (names, params string) {
	var ns, ps []string
	for i, k := range t.key {
		name, typ, _ := strings.Cut(k, " ")
		ns, ps = append(ns, name), append(ps, fmt.Sprintf("$%d::text::%s", n+i, typ))
	}
	return strings.Join(ns, ", "), strings.Join(ps, ", ")
}

func sealedTableOf(kind string, key []string, keyOptional bool) (sealedTable, error) {
	t, ok := sealedTables[kind]
	if !ok || len(key) != len(t.key) && (!keyOptional || key != nil) {
		return t, fmt.Errorf("%w: unknown kind of encrypted row %q with a key of %d columns",
			ErrInvalid, kind, len(key))
	}
	return t, nil
}

func textArray(columns string) string {
	return "ARRAY[" + strings.ReplaceAll(columns, ", ", "::text, ") + "::text]"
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
) ([]storeapi.SealedRow, error) {
	t, err := sealedTableOf(kind, after, true)
	if err != nil {
		return nil, err
	}
	names, params := t.keyColumns(4)
	where := ""
	if after != nil {
		where = " AND (" + names + ") > (" + params + ")"
	}
	return collect(
		ctx,
		s.bulk.forTenant(tenant),
		`
		SELECT `+textArray(names)+`, `+textArray(strings.Join(t.at,
			", "))+`, CASE WHEN substr(`+t.data+`, 3, 5) = $2 THEN NULL ELSE `+t.data+` END
		FROM `+kind+` WHERE tenant = $1`+where+` ORDER BY `+names+` LIMIT $3`,
		append(
			[]any{tenant, done, limit},
			toAnySlice(after)...),
		func(r pgx.CollectableRow) (row storeapi.SealedRow, err error) {
			return row, r.Scan(&row.Key, &row.At, &row.Data)
		},
	)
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
	names, params := t.keyColumns(len(args) + 2)
	// This finds the first row at or after the key, in key order, and updates it only if it has that key.
	query := fmt.Sprintf(`UPDATE %[1]s SET %[2]s WHERE ctid = (
		SELECT CASE WHEN (%[3]s) = (%[4]s) THEN ctid END FROM %[1]s WHERE tenant = $1 AND (%[3]s) >= (%[4]s) ORDER BY %[3]s LIMIT 1) AND %[5]s = $%[6]d`,
		kind, t.put, names, params, t.data, len(args)+1)
	args = append(append(args, row.Data), toAnySlice(row.Key)...)
	rows, err := execOn(ctx, s.bulk.forTenant(tenant), query, args...)
	return rows == 1, err
}

// SealedBlobs implements storeapi.ResealStore.
func (s *Store) SealedBlobs(ctx context.Context, tenant, after string, limit int) ([]storeapi.SealedBlob, error) {
	return collect(
		ctx,
		s.bulk.forTenant(tenant),
		`
		SELECT b.id, b.note, substr(p.data, 1, $4) FROM blobs b,
			LATERAL (SELECT data FROM blob_parts WHERE tenant = $1 AND id = b.id AND part = 0 LIMIT 1) p
		WHERE b.tenant = $1 AND b.id > $2 AND b.ready AND NOT b.deleted AND b.note IS NOT NULL ORDER BY b.id LIMIT $3`,
		[]any{
			tenant,
			after,
			limit,
			storeapi.SealedHead,
		},
		func(r pgx.CollectableRow) (b storeapi.SealedBlob, err error) {
			return b, r.Scan(&b.ID, &b.Note, &b.Head)
		},
	)
}

// errBlobChanged rolls back the transaction for a blob that changed concurrently.
var errBlobChanged = errors.New("postgres: the blob was deleted or replaced")

// PutSealedBlob implements storeapi.ResealStore. All parts change in one transaction.
func (s *Store) PutSealedBlob(
	ctx context.Context,
	tenant string,
	b storeapi.SealedBlob,
	r io.Reader,
	note []byte,
) (bool, error) {
	err := s.bulk.forTenant(tenant).transact(ctx, func(ctx context.Context, tx querier) error {
		var parts int64
		err := tx.QueryRow(
			ctx,
			`UPDATE blobs SET note = $4 WHERE tenant = $1 AND id = $2 AND note = $3 AND ready AND NOT deleted RETURNING parts`,
			tenant,
			b.ID,
			b.Note,
			note,
		).Scan(
			&parts,
		)
		if isNoRows(err) {
			return errBlobChanged
		}
		part := make([]byte, blobPart)
		for n := int64(0); err == nil && n < parts; n++ {
			var got int
			got, _, err = streamio.ReadPart(r, part)
			if isShort := got == 0 || got < len(part) && n < parts-1; err == nil && isShort {
				err = io.ErrUnexpectedEOF
			}
			if err != nil {
				break
			}
			tag, put := tx.Exec(
				ctx,
				`UPDATE blob_parts SET data = $4 WHERE tenant = $1 AND id = $2 AND part = $3 AND length(data) = $5`,
				tenant,
				b.ID,
				n,
				part[:got],
				got,
			)
			if err = put; err == nil && tag.RowsAffected() != 1 {
				err = errBlobChanged
			}
		}
		return err
	})
	if errors.Is(err, errBlobChanged) {
		return false, nil
	}
	return err == nil, err
}

// SealedIndexes implements storeapi.ResealStore.
func (s *Store) SealedIndexes(
	ctx context.Context,
	tenant string,
	after []string,
	limit int,
) ([]storeapi.SealedRow, error) {
	if len(after) != 2 {
		after = []string{"", ""}
	}
	return collect(
		ctx,
		s.bulk.forTenant(tenant),
		`
		SELECT ARRAY[i.kind, i.id], ARRAY[i.kind, i.id, i.gen::text], substr(coalesce(p.data, i.data), 1, $5),
			length(i.data) FROM indexes i
		LEFT JOIN LATERAL (SELECT data FROM index_parts WHERE tenant = $1 AND kind = i.kind AND id = i.id AND gen = i.gen AND part = 0 LIMIT 1) p ON true
		WHERE i.tenant = $1 AND (i.kind, i.id) > ($2, $3) ORDER BY i.kind, i.id LIMIT $4`,
		[]any{
			tenant,
			after[0],
			after[1],
			limit,
			storeapi.SealedHead,
		},
		func(r pgx.CollectableRow) (row storeapi.SealedRow, err error) {
			return row, r.Scan(&row.Key, &row.At, &row.Data, &row.Size)
		},
	)
}

// DropIndex implements storeapi.ResealStore. It also deletes the index's parts immediately.
func (s *Store) DropIndex(ctx context.Context, tenant string, row storeapi.SealedRow) error {
	var gen int64
	err := s.bulk.forTenant(tenant).write(ctx, func(ctx context.Context, q querier) error {
		err := q.QueryRow(
			ctx,
			`DELETE FROM indexes WHERE tenant = $1 AND kind = $2 AND id = $3 AND gen = $4::text::bigint RETURNING gen`,
			tenant,
			row.At[0],
			row.At[1],
			row.At[2],
		).Scan(
			&gen,
		)
		if isNoRows(err) {
			return nil
		}
		return err
	})
	if err == nil && gen > 0 {
		s.purgeLogged(ctx, storeapi.Identity{Kind: row.At[0], Tenant: tenant, ID: row.At[1]}, gen, gen+1)
	}
	return err
}

// indexKeyArgs returns the tenant, and the kinds, ids and generations of the rows, as the parameters $1…$4.
func indexKeyArgs(tenant string, rows []storeapi.SealedRow) []any {
	args := []any{tenant}
	for i := range 3 {
		args = append(args, column(rows, func(row *storeapi.SealedRow) string { return row.At[i] }))
	}
	return args
}

// SealedShards implements storeapi.ResealStore.
func (s *Store) SealedShards(ctx context.Context, tenant string, rows []storeapi.SealedRow) ([][]byte, error) {
	return collect(ctx, s.bulk.forTenant(tenant), `
		SELECT (SELECT data FROM indexes WHERE tenant = $1 AND kind = r.kind AND id = r.id AND gen = r.gen::bigint)
		FROM unnest($2::text[], $3::text[], $4::text[]) WITH ORDINALITY AS r (kind, id, gen, n) ORDER BY r.n`,
		indexKeyArgs(tenant, rows), pgx.RowTo[[]byte])
}

// PutSealedShards implements storeapi.ResealStore.
func (s *Store) PutSealedShards(ctx context.Context, tenant string, rows []storeapi.SealedRow) (int, error) {
	if len(rows) == 0 {
		return 0, nil
	}
	done, err := s.putUnlockedShards(ctx, tenant, rows)
	if err != nil {
		return 0, err
	}

	// A transaction that had locked a row may still roll back, which would leave the row with its old key. So wait
	// for each of the others. A statement that locks a single row cannot deadlock.
	replaced := len(done)
	for i, row := range rows {
		if slices.Contains(done, i) {
			continue
		}
		n, err := execOn(ctx, s.bulk.forTenant(tenant), `
			UPDATE indexes SET gen = nextval('index_gen'), sum = $5, data = $6
			WHERE tenant = $1 AND kind = $2 AND id = $3 AND gen = $4::text::bigint`,
			tenant, row.At[0], row.At[1], row.At[2], int64(s.codec.Sum(row.Data)), row.Data)
		if err != nil {
			return replaced, err
		}
		replaced += int(n)
	}
	return replaced, nil
}

// putUnlockedShards replaces the values of unchanged rows in one statement, and returns their positions. It skips
// locked rows, because waiting could deadlock with an owner that locks the same rows in another order.
func (s *Store) putUnlockedShards(ctx context.Context, tenant string, rows []storeapi.SealedRow) ([]int, error) {
	values := column(rows, func(row *storeapi.SealedRow) []byte { return row.Data })
	sums := column(values, func(data *[]byte) int64 { return int64(s.codec.Sum(*data)) })

	var done []int
	err := s.bulk.forTenant(tenant).write(ctx, func(ctx context.Context, q querier) error {
		result, err := q.Query(ctx, `
			UPDATE indexes i SET gen = nextval('index_gen'), sum = r.sum, data = r.data
			FROM unnest($2::text[], $3::text[], $4::text[], $5::bigint[], $6::bytea[])
				WITH ORDINALITY AS r (kind, id, gen, sum, data, n),
			LATERAL (
				SELECT ctid FROM indexes WHERE tenant = $1 AND kind = r.kind AND id = r.id AND gen = r.gen::bigint
				LIMIT 1 FOR UPDATE SKIP LOCKED) AS unchanged
			WHERE i.ctid = unchanged.ctid RETURNING r.n - 1`,
			append(indexKeyArgs(tenant, rows), sums, values)...)
		if err == nil {
			done, err = pgx.CollectRows(result, pgx.RowTo[int])
		}
		return err
	})
	return done, err
}
