package embedded

import (
	"context"
	"database/sql"
	"strconv"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// chunkColumns are the columns that scanChunk expects.
const chunkColumns = `c.ordinal, c.hash, (SELECT name FROM models WHERE number = c.model),
	c.start_at, c.end_at, c.page, c.kind, c.language, c.headings, c.text, c.layout`

func scanChunk(rows *sql.Rows, more ...any) (storeapi.Chunk, error) {
	var c storeapi.Chunk
	var headings string
	dest := append([]any{&c.Ordinal, (*longHash)(&c.Hash), &c.Model, &c.Start, &c.End, &c.Page, &c.Kind,
		&c.Language, &headings, &c.Text, &c.Layout}, more...)
	if err := rows.Scan(dest...); err != nil {
		return c, classify(err)
	}
	var err error
	c.Headings, err = codec.UnpackHeadings(headings)
	return c, err
}

// Chunks implements storeapi.ChunkStore.
func (s *Store) Chunks(
	ctx context.Context,
	sc storeapi.Scope,
	attempt string,
	after, limit int,
) ([]storeapi.Chunk, error) {
	if err := checkScope(sc); err != nil {
		return nil, err
	}
	if limit <= 0 {
		return nil, nil
	}
	var out []storeapi.Chunk
	err := s.read.eachByKey(ctx, `
		SELECT `+chunkColumns+` FROM attempts a
		CROSS JOIN chunks c ON c.attempt = a.number AND c.gen = a.gen
		WHERE a.tenant = ?1 AND a.uid = ?2 AND a.attempt = ?3 AND c.ordinal > ?4
		ORDER BY c.ordinal LIMIT ?5`,
		[]any{sc.Tenant, sc.UID, attempt, after, limit}, func(rows *sql.Rows) error {
			c, err := scanChunk(rows)
			out = append(out, c)
			return err
		})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// ChunksByRef implements storeapi.ChunkStore.
func (s *Store) ChunksByRef(ctx context.Context, sc storeapi.Scope, refs []storeapi.ChunkRef,
) (map[storeapi.ChunkRef]storeapi.Chunk, error) {
	if err := checkScope(sc); err != nil {
		return nil, err
	}
	out := make(map[storeapi.ChunkRef]storeapi.Chunk, len(refs))
	if len(refs) == 0 {
		return out, nil
	}
	// Encode each reference as "ordinal:attempt". SQLite would parse a JSON pair once for each of its elements.
	asked := make([]string, len(refs))
	for i, r := range refs {
		asked[i] = strconv.Itoa(r.Ordinal) + ":" + r.Attempt
	}
	err := s.read.eachByKey(ctx, `
		SELECT `+chunkColumns+`, j.key FROM json_each(?3) j
		CROSS JOIN attempts a ON a.tenant = ?1 AND a.uid = ?2 AND a.attempt = substr(j.value, instr(j.value, ':') + 1)
		CROSS JOIN chunks c ON c.attempt = a.number AND c.gen = a.gen
			AND c.ordinal = CAST(j.value AS INTEGER)`,
		[]any{sc.Tenant, sc.UID, jsonList(asked)}, func(rows *sql.Rows) error {
			var at int
			c, err := scanChunk(rows, &at)
			out[refs[at]] = c
			return err
		})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// CountChunks implements storeapi.ChunkStore.
func (s *Store) CountChunks(
	ctx context.Context,
	sc storeapi.Scope,
	attempt, model string,
) (chunks, embedded int, err error) {
	if err := checkScope(sc); err != nil {
		return 0, 0, err
	}
	err = s.read.eachByKey(ctx, `
		SELECT count(*), count(v.row) FROM attempts a
		CROSS JOIN chunks c ON c.attempt = a.number AND c.gen = a.gen
		LEFT JOIN vector_hashes v ON v.level IN (0, 1) AND v.scope = c.scope AND v.hash = c.hash AND v.model = `+modelNumberSQL+`
		WHERE a.tenant = ?1 AND a.uid = ?2 AND a.attempt = ?3`,
		[]any{sc.Tenant, sc.UID, attempt, model}, func(rows *sql.Rows) error {
			return classify(rows.Scan(&chunks, &embedded))
		})
	return chunks, embedded, err
}

// AttemptsOf implements storeapi.ChunkStore. Attempts whose writing or deletion
// did not finish are listed too: they may have rows.
func (s *Store) AttemptsOf(ctx context.Context, sc storeapi.Scope) ([]storeapi.Attempt, error) {
	if err := checkScope(sc); err != nil {
		return nil, err
	}
	return queryAll(ctx, s.read, `
		SELECT attempt, document, version FROM attempts WHERE tenant = ?1 AND uid = ?2 ORDER BY attempt`,
		[]any{sc.Tenant, sc.UID}, func(a *storeapi.Attempt) []any {
			a.Scope = sc
			return []any{&a.ID, &a.Document, &a.Version}
		})
}
