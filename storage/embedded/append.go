package embedded

import (
	"context"
	"fmt"
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/eventblock"
)

// Append implements storeapi.Store. A batch with an idempotency key that was already applied returns ErrFenced,
// because the owner decided on stale state and must reload. It returns ErrNotFound if the batch claims a blob
// that does not exist in the tenant or belongs to another grain. Nothing is written in either case.
func (s *Store) Append(ctx context.Context, f storeapi.Fence, b storeapi.Batch) error {
	if err := checkBatch(f, b); err != nil {
		return err
	}
	now := micros(s.now())
	return s.write(ctx, f.Identity.Tenant, batchCost(b), func(t *txn) error { return appendBatch(t, f, b, now) })
}

// checkBatch rejects malformed batches, which are bugs in the caller.
func checkBatch(f storeapi.Fence, b storeapi.Batch) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	if b.Head < 0 {
		return fmt.Errorf("embedded: batch at head %d", b.Head)
	}
	if err := eventblock.CheckSequence(b); err != nil {
		return fmt.Errorf("embedded: %w", err)
	}
	for _, e := range b.Events {
		if err := checkKeys("event type", e.Type); err != nil {
			return err
		}
	}
	for _, w := range b.SetWakeups {
		if err := checkKeys("wake-up key", w.Key); err != nil {
			return err
		}
	}
	for _, d := range b.SetDeadLetters {
		if err := checkKeys("dead letter key", d.Key); err != nil {
			return err
		}
	}
	for _, c := range b.SetCounters {
		if err := checkKeys("counter", c.Name); err != nil {
			return err
		}
	}
	for _, f := range b.SetFiles {
		if err := checkKeys("file", f.ID); err != nil {
			return err
		}
	}
	return nil
}

func batchCost(b storeapi.Batch) int {
	n := 128 * (len(b.SetCounters) + len(b.ClearCounters) + len(b.Usage) + len(b.DropFiles) + len(b.Tombstones))
	for _, f := range b.SetFiles {
		n += 128 + len(f.Data)
	}
	n += 256 * (1 + len(b.SetWakeups) + len(b.ClearWakeups) + len(b.ClaimBlobs) + len(b.SetDeadLetters) + len(b.ClearDeadLetters))
	for _, e := range b.Events {
		n += 256 + len(e.Data)
	}
	for _, r := range b.Idempotency {
		n += 256 + len(r.Response)
	}
	return n
}

func appendBatch(t *txn, f storeapi.Fence, b storeapi.Batch, now int64) error {
	id := f.Identity
	moved, err := t.execCount(`
		UPDATE owner SET head = head + ?1, hash = CASE WHEN ?1 > 0 THEN ?8 ELSE hash END
		WHERE tenant = ?2 AND kind = ?3 AND id = ?4
		  AND epoch = ?5 AND activation = ?6 AND released = 0 AND head = ?7`,
		eventblock.Total(b.Events), id.Tenant, id.Kind, id.ID, f.Epoch, f.Activation, b.Head, lastHash(b))
	if err != nil {
		return err
	}
	if moved == 0 {
		return fenced(f)
	}
	if err := insertEvents(t, id, b.Events); err != nil {
		return err
	}
	for _, e := range b.Tombstones {
		err := t.exec(
			`UPDATE events SET data = ?6 WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND seq = ?4 AND type = ?5`,
			id.Tenant,
			id.Kind,
			id.ID,
			e.Seq,
			e.Type,
			e.Data,
		)
		if err != nil {
			return err
		}
	}
	for _, r := range b.Idempotency {
		if err := recordKey(t, id, r, now); err != nil {
			return err
		}
	}
	if err := applyWakeups(t, id, b); err != nil {
		return err
	}
	if err := applyDeadLetters(t, id, b); err != nil {
		return err
	}
	if err := applyCounters(t, id, b); err != nil {
		return err
	}
	if err := applyFiles(t, id, b); err != nil {
		return err
	}
	if err := addReceipts(t, id, b); err != nil {
		return err
	}
	for _, u := range b.Usage {
		if err := addDay(t, id.Tenant, u); err != nil {
			return err
		}
	}
	if err := putStoredBytes(t, id, b.Stored); err != nil {
		return err
	}
	return claimBlobs(t, id, b.ClaimBlobs)
}

// checkFence fails unless f is the current fence. There is only one writer, so the result holds until the
// transaction ends.
func checkFence(t *txn, f storeapi.Fence) error {
	var one int
	found, err := t.row(isCurrent, fenceArgs(f), &one)
	if err == nil && !found {
		err = fenced(f)
	}
	return err
}

// isCurrent returns a row if the fence in ?1 … ?5 is the current one.
const isCurrent = `
	SELECT 1 FROM owner
	WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND epoch = ?4 AND activation = ?5 AND released = 0`

func fenceArgs(f storeapi.Fence, more ...any) []any {
	return append([]any{f.Identity.Tenant, f.Identity.Kind, f.Identity.ID, f.Epoch, f.Activation}, more...)
}

func fenced(f storeapi.Fence) error {
	return fmt.Errorf("%w: %s epoch %d", storeapi.ErrFenced, f.Identity, f.Epoch)
}

// lastHash returns the journal's head hash after the batch.
func lastHash(b storeapi.Batch) []byte {
	if len(b.Events) == 0 {
		return []byte{}
	}
	return blob(b.Events[len(b.Events)-1].Hash)
}

var insertEvent = newInsert("events",
	[]string{"tenant", "kind", "id"},
	[]string{"seq", "time", "type", "principal", "request_id", "data", "remote", "hash"})

func insertEvents(t *txn, id storeapi.Identity, events []storeapi.Event) error {
	w := t.inserter(insertEvent, id.Tenant, id.Kind, id.ID)
	for _, e := range events {
		err := w.add(e.Seq, micros(e.Time), e.Type, e.Principal, e.RequestID, blob(e.Data), e.Remote, blob(e.Hash))
		if err != nil {
			return err
		}
	}
	return w.flush()
}

// recordKey stores the first response for an idempotency key. It replaces only an expired or erased record.
func recordKey(t *txn, id storeapi.Identity, r storeapi.Idempotency, now int64) error {
	n, err := t.execCount(`
		INSERT INTO idempotency
			(tenant, kind, id, principal, method, key, erasures, request_hash, response, expires)
		VALUES (?1, ?2, ?3, ?4, ?5, ?6, (SELECT erasures FROM owner WHERE tenant = ?1 AND kind = ?2 AND id = ?3), ?7, ?8, ?9)
		ON CONFLICT (tenant, kind, id, principal, method, key) DO UPDATE SET
			erasures = excluded.erasures, request_hash = excluded.request_hash,
			response = excluded.response, expires = excluded.expires
		WHERE idempotency.expires <= ?10 OR idempotency.erasures <> excluded.erasures`,
		id.Tenant, id.Kind, id.ID, r.Principal, r.Method, r.Key,
		r.RequestHash, blob(r.Response), micros(r.Expires), now)
	if err != nil {
		return err
	}
	if n == 0 {
		return fmt.Errorf("%w: %s: idempotency key of method %s is already applied",
			storeapi.ErrFenced, id, r.Method)
	}
	return nil
}

func applyWakeups(t *txn, id storeapi.Identity, b storeapi.Batch) error {
	for _, key := range b.ClearWakeups {
		err := t.exec(`DELETE FROM wakeups WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND key = ?4`,
			id.Tenant, id.Kind, id.ID, key)
		if err != nil {
			return err
		}
	}
	for _, w := range b.SetWakeups {
		err := t.exec(`
			INSERT INTO wakeups (tenant, kind, id, key, due) VALUES (?1, ?2, ?3, ?4, ?5)
			ON CONFLICT (tenant, kind, id, key) DO UPDATE SET due = excluded.due`,
			id.Tenant, id.Kind, id.ID, w.Key, micros(w.Due))
		if err != nil {
			return err
		}
	}
	return nil
}

func applyDeadLetters(t *txn, id storeapi.Identity, b storeapi.Batch) error {
	for _, key := range b.ClearDeadLetters {
		err := t.exec(`DELETE FROM dead_letters WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND key = ?4`,
			id.Tenant, id.Kind, id.ID, key)
		if err != nil {
			return err
		}
	}
	for _, d := range b.SetDeadLetters {
		err := t.exec(`
			INSERT INTO dead_letters (tenant, kind, id, key, name, reason, since) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
			ON CONFLICT (tenant, kind, id, key) DO UPDATE SET
				name = excluded.name, reason = excluded.reason, since = excluded.since`,
			id.Tenant, id.Kind, id.ID, d.Key, d.Name, d.Reason, micros(d.Since))
		if err != nil {
			return err
		}
	}
	return nil
}

// claimBlobs claims all blobs with one statement, since a bulk load has a thousand in each commit.
func claimBlobs(t *txn, id storeapi.Identity, blobs []string) error {
	if len(blobs) == 0 {
		return nil
	}

	blobs = slices.Compact(slices.Sorted(slices.Values(blobs)))
	claimed, err := t.execCount(`
		UPDATE OR FAIL blobs SET owner_kind = ?1, owner_id = ?2
		WHERE rowid IN (SELECT b.rowid FROM json_each(?4) j CROSS JOIN blobs b ON b.tenant = ?3 AND b.id = j.value)
		  AND (owner_kind = '' OR (owner_kind = ?1 AND owner_id = ?2))`,
		id.Kind, id.ID, id.Tenant, jsonList(blobs))
	if err == nil && claimed < int64(len(blobs)) {
		return fmt.Errorf("%w: blob to claim", storeapi.ErrNotFound)
	}
	return err
}

// blob turns nil into an empty slice, which the driver would otherwise store as NULL.
func blob(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}
