package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
)

// Append implements storeapi.Store. A batch with an idempotency key that was already applied returns ErrFenced,
// because the owner decided on stale state and must reload. It returns ErrNotFound if the batch claims a blob
// that does not exist in the tenant or belongs to another grain. Nothing is written in either case.
func (s *Store) Append(ctx context.Context, f storeapi.Fence, b storeapi.Batch) error {
	err := checkBatch(f, b)
	if err == nil {
		err = s.commits.forTenant(f.Identity.Tenant).write(ctx, func(ctx context.Context, q querier) error {
			return s.appendBatch(ctx, q, f, b)
		})
	}
	return err
}

// The optional parts of a batch. Each combination, or shape, has its own statement, so that a batch pays only
// for the parts that it has.
const (
	withEvents = 1 << iota
	withKeys
	withClearWakeups
	withSetWakeups
	withClearDeadLetters
	withSetDeadLetters
	withClaims
	withCounters
	withReceipts
	withUsage
	withFiles
	withTombstones
	withStored
	appendShapes
)

// The SQL of each part. Parameters $1 to $8 are common to all; appendStatement numbers each %d from $9 on.
const (
	appendFence = `WITH fenced AS (
	UPDATE owner SET head = head + $7::bigint, hash = CASE WHEN $7::bigint > 0 THEN $8::bytea ELSE hash END
	WHERE tenant = $1 AND kind = $2 AND id = $3 AND epoch = $4 AND activation = $5 AND head = $6::bigint AND NOT released
	RETURNING erasures)`
	appendEvents = `, ev AS (
	INSERT INTO events (tenant, kind, id, seq, time, type, principal, request_id, data, remote, hash)
	SELECT $1, $2, $3, e.seq, e.time, e.type, e.principal, e.request_id, e.data, e.remote, e.hash
	FROM fenced, unnest($%d::bigint[], $%d::timestamptz[], $%d::text[], $%d::text[], $%d::text[], $%d::bytea[], $%d::text[], $%d::bytea[])
		AS e (seq, time, type, principal, request_id, data, remote, hash))`
	appendKeys = `, keyed AS (
	INSERT INTO idempotency AS i (tenant, kind, id, principal, method, key, erasures, request_hash, response, expires)
	SELECT $1, $2, $3, k.principal, k.method, k.key, fenced.erasures, k.request_hash, k.response, k.expires
	FROM fenced, unnest($%d::text[], $%d::text[], $%d::text[], $%d::text[], $%d::bytea[], $%d::timestamptz[])
		AS k (principal, method, key, request_hash, response, expires)
	ON CONFLICT (tenant, kind, id, principal, method, key) DO UPDATE SET
		erasures = excluded.erasures, request_hash = excluded.request_hash,
		response = excluded.response, expires = excluded.expires
	WHERE i.expires <= now() OR i.erasures <> excluded.erasures
	RETURNING 1)`
	// Only the grain's owner writes wake-ups and counters, so their ctids cannot change concurrently.
	appendClearWakeups = `, gone AS (
	DELETE FROM wakeups WHERE ctid = ANY (ARRAY(
		SELECT (SELECT ctid FROM wakeups WHERE tenant = $1 AND kind = $2 AND id = $3 AND key BETWEEN w.key AND w.key ORDER BY key)
		FROM fenced, unnest($%d::text[]) AS w (key))))`
	appendSetWakeups = `, wake AS (
	INSERT INTO wakeups (tenant, kind, id, key, due)
	SELECT $1, $2, $3, w.key, w.due FROM fenced, unnest($%d::text[], $%d::timestamptz[]) AS w (key, due)
	ON CONFLICT (tenant, kind, id, key) DO UPDATE SET due = excluded.due)`
	appendSetDeadLetters = `, dead AS (
	INSERT INTO dead_letters (tenant, kind, id, key, name, reason, since)
	SELECT $1, $2, $3, d.key, d.name, d.reason, d.since
	FROM fenced, unnest($%d::text[], $%d::text[], $%d::text[], $%d::timestamptz[]) AS d (key, name, reason, since)
	ON CONFLICT (tenant, kind, id, key) DO UPDATE SET
		name = excluded.name, reason = excluded.reason, since = excluded.since)`
	// This part both sets and clears counters. Either list may be empty, and no name is in both.
	appendCounters = `, uncounted AS (
	DELETE FROM counters WHERE ctid = ANY (ARRAY(
		SELECT (SELECT ctid FROM counters WHERE tenant = $1 AND kind = $2 AND id = $3 AND name = c.name)
		FROM fenced, unnest($%d::text[]) AS c (name)))), counted AS (
	INSERT INTO counters (tenant, kind, id, name, epoch, value)
	SELECT $1, $2, $3, c.name, c.epoch, c.value
	FROM fenced, unnest($%d::text[], $%d::bigint[], $%d::bigint[]) AS c (name, epoch, value)
	ON CONFLICT (tenant, kind, id, name) DO UPDATE SET epoch = excluded.epoch, value = excluded.value)`
	appendFiles = `, filed AS (
	INSERT INTO files (tenant, id, expires, data)
	SELECT $1, f.id, f.expires, f.data FROM fenced, unnest($%d::text[], $%d::timestamptz[], $%d::bytea[]) AS f (id, expires, data)
	ON CONFLICT (tenant, id) DO UPDATE SET expires = excluded.expires, data = excluded.data)`
	// An upsert of existing rows finds each by its key, and waits for a concurrent re-encryption.
	appendTombstones = `, buried AS (
	INSERT INTO events AS e (tenant, kind, id, seq, time, type, principal, request_id, data, remote, hash)
	SELECT $1, $2, $3, t.seq, now(), t.type, '', '', t.data, '', ''
	FROM fenced, unnest($%d::bigint[], $%d::text[], $%d::bytea[]) AS t (seq, type, data)
	WHERE (SELECT true FROM events WHERE tenant = $1 AND kind = $2 AND id = $3 AND seq = t.seq)
	ON CONFLICT (tenant, kind, id, seq) DO UPDATE SET data = excluded.data WHERE e.type = excluded.type)`
	appendReceipts = `, unproved AS (
	DELETE FROM receipts r USING fenced WHERE $%d::boolean AND r.tenant = $1 AND NOT r.cluster), proved AS (
	INSERT INTO receipts (tenant, name, kb, cluster, time, body)
	SELECT $1, r.name, r.kb, r.cluster, r.time, r.body
	FROM fenced, unnest($%d::text[], $%d::text[], $%d::boolean[], $%d::timestamptz[], $%d::bytea[])
		AS r (name, kb, cluster, time, body)
	ON CONFLICT (tenant, name) DO NOTHING)`

	// These parts are conditions of the final SELECT, which runs only under the fence.
	appendClearDeadLetters = ` WHEN NOT granary_clear_dead_letters_v1($1, $2, $3, $%d::text[]) THEN false`
	appendDropFiles        = ` WHEN NOT granary_drop_files_v1($1, $%d::text[]) THEN false`
	appendClaims           = ` WHEN NOT granary_claim_blobs_v1($1, $2, $3, $%d::text[]) THEN granary_refuse('` + codeBlob + `')`
)

// appendStatementCache caches the statement of each shape on first use. The zero value is ready to use.
type appendStatementCache [appendShapes]atomic.Pointer[string]

func (t *appendStatementCache) get(shape int) string {
	if cached := t[shape].Load(); cached != nil {
		return *cached
	}
	text := appendStatement(shape)
	t[shape].Store(&text)
	return text
}

func appendStatement(shape int) string {
	var with, checks strings.Builder
	with.WriteString(appendFence)
	next := 9
	add := func(flag int, to *strings.Builder, part string) {
		if shape&flag != 0 {
			to.WriteString(numbered(part, next))
			next += strings.Count(part, "%d")
		}
	}
	add(withEvents, &with, appendEvents)
	if shape&withKeys != 0 {
		fmt.Fprintf(&checks, " WHEN (SELECT count(*) FROM keyed) < cardinality($%d::text[]) THEN granary_refuse('%s')",
			next, codeKey)
	}
	add(withKeys, &with, appendKeys)
	add(withClearWakeups, &with, appendClearWakeups)
	add(withSetWakeups, &with, appendSetWakeups)
	add(withClearDeadLetters, &checks, appendClearDeadLetters)
	add(withSetDeadLetters, &with, appendSetDeadLetters)
	add(withClaims, &checks, appendClaims)
	add(withCounters, &with, appendCounters)
	add(withReceipts, &with, appendReceipts)
	add(withUsage, &with, appendUsage)
	add(withFiles, &checks, appendDropFiles)
	add(withFiles, &with, appendFiles)
	add(withTombstones, &with, appendTombstones)
	add(withStored, &with, appendStored)
	if checks.Len() == 0 {
		return with.String() + " SELECT true FROM fenced"
	}
	return with.String() + " SELECT CASE" + checks.String() + " ELSE true END FROM fenced"
}

// appendBatch runs the append statement. It returns ErrFenced if the owner row does not match.
func (s *Store) appendBatch(ctx context.Context, q querier, f storeapi.Fence, b storeapi.Batch) error {
	shape, args := appendArgs(f, b)
	var done bool
	err := q.QueryRow(ctx, s.append.get(shape), args...).Scan(&done)
	if isNoRows(err) {
		return fenced(f)
	}
	return err
}

func isNoRows(err error) bool { return errors.Is(err, pgx.ErrNoRows) }
