package postgres

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/eventblock"
)

func appendArgs(f storeapi.Fence, b storeapi.Batch) (shape int, args []any) {
	id := f.Identity
	args = []any{id.Tenant, id.Kind, id.ID, f.Epoch, f.Activation, b.Head, eventblock.Total(b.Events), lastHash(b)}
	add := func(flag, n int, more ...any) {
		if n > 0 {
			shape |= flag
			args = append(args, more...)
		}
	}
	e := b.Events
	add(withEvents, len(e), column(e, func(e *storeapi.Event) int64 { return e.Seq }),
		column(e, func(e *storeapi.Event) time.Time { return e.Time }),
		column(e, func(e *storeapi.Event) string { return e.Type }),
		column(e, func(e *storeapi.Event) string { return e.Principal }),
		column(e, func(e *storeapi.Event) string { return e.RequestID }),
		column(e, func(e *storeapi.Event) []byte { return blob(e.Data) }),
		column(e, func(e *storeapi.Event) string { return e.Remote }),
		column(e, func(e *storeapi.Event) []byte { return blob(e.Hash) }))
	k := b.Idempotency
	add(withKeys, len(k), column(k, func(k *storeapi.Idempotency) string { return k.Principal }),
		column(k, func(k *storeapi.Idempotency) string { return k.Method }),
		column(k, func(k *storeapi.Idempotency) string { return k.Key }),
		column(k, func(k *storeapi.Idempotency) string { return k.RequestHash }),
		column(k, func(k *storeapi.Idempotency) []byte { return blob(k.Response) }),
		column(k, func(k *storeapi.Idempotency) time.Time { return k.Expires }))
	set, cleared := lastByKey(b.SetWakeups, b.ClearWakeups, func(w *storeapi.Wakeup) string { return w.Key })
	add(withClearWakeups, len(cleared), cleared)
	add(withSetWakeups, len(set), column(set, func(w *storeapi.Wakeup) string { return w.Key }),
		column(set, func(w *storeapi.Wakeup) time.Time { return w.Due }))
	setDeadLetters, clearedDeadLetters := lastByKey(
		b.SetDeadLetters,
		b.ClearDeadLetters,
		func(d *storeapi.DeadLetter) string {
			return d.Key
		},
	)
	add(withClearDeadLetters, len(clearedDeadLetters), clearedDeadLetters)
	add(
		withSetDeadLetters,
		len(setDeadLetters),
		column(setDeadLetters, func(d *storeapi.DeadLetter) string { return d.Key }),
		column(setDeadLetters, func(d *storeapi.DeadLetter) string { return asText(d.Name) }),
		column(setDeadLetters, func(d *storeapi.DeadLetter) string { return d.Reason }),
		column(setDeadLetters, func(d *storeapi.DeadLetter) time.Time { return d.Since }),
	)
	claims := slices.Compact(slices.Sorted(slices.Values(b.ClaimBlobs)))
	add(withClaims, len(claims), claims)
	setCounters, clearedCounters := lastByKey(
		b.SetCounters,
		b.ClearCounters,
		func(c *storeapi.Counter) string { return c.Name },
	)
	add(withCounters, len(setCounters)+len(clearedCounters), nonNilStrings(clearedCounters),
		column(setCounters, func(c *storeapi.Counter) string { return c.Name }),
		column(setCounters, func(c *storeapi.Counter) int64 { return c.Epoch }),
		column(setCounters, func(c *storeapi.Counter) int64 { return c.Value }))
	r, _ := lastByKey(b.AddReceipts, nil, func(r *storeapi.Receipt) string { return r.Name })
	drop := 0
	if b.DropReceipts {
		drop = 1
	}
	add(withReceipts, len(r)+drop, b.DropReceipts, column(r, func(r *storeapi.Receipt) string { return r.Name }),
		column(r, func(r *storeapi.Receipt) string { return r.KnowledgeBase }),
		column(r, func(r *storeapi.Receipt) bool { return r.Cluster }),
		column(r, func(r *storeapi.Receipt) time.Time { return r.Time }),
		column(r, func(r *storeapi.Receipt) []byte { return blob(r.Body) }))
	if len(b.Usage) > 0 {
		add(withUsage, len(b.Usage), usageArgs(usagePart(id.ID), b.Usage)...)
	}
	setFiles, droppedFiles := lastByKey(b.SetFiles, b.DropFiles, func(f *storeapi.File) string { return f.ID })
	add(withFiles, len(setFiles)+len(droppedFiles), fileKeys(droppedFiles),
		column(setFiles, func(f *storeapi.File) string { return f.ID }),
		column(setFiles, func(f *storeapi.File) *time.Time { return orNull(f.Expires) }),
		column(setFiles, func(f *storeapi.File) []byte { return blob(f.Data) }))
	add(withTombstones, len(b.Tombstones), column(b.Tombstones, func(e *storeapi.Event) int64 { return e.Seq }),
		column(b.Tombstones, func(e *storeapi.Event) string { return e.Type }),
		column(b.Tombstones, func(e *storeapi.Event) []byte { return e.Data }))
	if b.Stored != nil {
		add(withStored, 1, b.Stored.Bytes, int32(b.Stored.Day), usagePart(id.ID))
	}
	return shape, args
}

// lastHash returns the journal's head hash after the batch.
func lastHash(b storeapi.Batch) []byte {
	if len(b.Events) == 0 {
		return []byte{}
	}
	return blob(b.Events[len(b.Events)-1].Hash)
}

// lastByKey deduplicates the keys to set and to clear, because one statement cannot change a row twice. The
// last value of a key wins, and setting wins over clearing.
func lastByKey[T any](rows []T, clear []string, key func(*T) string) (set []T, cleared []string) {
	indexByKey := make(map[string]int, len(rows))
	for i := range rows {
		k := key(&rows[i])
		if at, duplicate := indexByKey[k]; duplicate {
			set[at] = rows[i]
			continue
		}
		indexByKey[k] = len(set)
		set = append(set, rows[i])
	}
	for _, k := range clear {
		if _, kept := indexByKey[k]; !kept && isText(k) { // an invalid key cannot have been set
			cleared = append(cleared, k)
		}
	}
	return set, cleared
}

// column returns one field of each row, as an array parameter for unnest.
func column[T, F any](rows []T, pick func(*T) F) []F {
	out := make([]F, len(rows))
	for i := range rows {
		out[i] = pick(&rows[i])
	}
	return out
}

// nonNilStrings turns nil into an empty list, which pgx would otherwise send as NULL.
func nonNilStrings(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

// orNull returns nil, which is sent as NULL, for the zero time.
func orNull(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// blob turns nil into an empty slice, which pgx would otherwise send as NULL.
func blob(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// checkBatch rejects malformed batches, which are bugs in the caller.
func checkBatch(f storeapi.Fence, b storeapi.Batch) error {
	if err := checkFence(f); err != nil {
		return err
	}
	if b.Head < 0 {
		return fmt.Errorf("%w: batch at head %d", ErrInvalid, b.Head)
	}
	if err := eventblock.CheckSequence(b); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	for _, e := range b.Events {
		if err := checkKeys("event type", e.Type); err != nil {
			return err
		}
		if err := checkText("principal", e.Principal, "request id", e.RequestID, "remote", e.Remote); err != nil {
			return err
		}
	}
	for _, w := range b.SetWakeups {
		if err := checkKeys("wake-up key", w.Key); err != nil {
			return err
		}
	}
	for _, d := range b.SetDeadLetters {
		if err := errors.Join(checkKeys("dead letter key", d.Key), checkText("reason", d.Reason)); err != nil {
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
	for _, r := range b.AddReceipts {
		if err := errors.Join(checkKeys("receipt", r.Name), checkText("knowledge base", r.KnowledgeBase)); err != nil {
			return err
		}
	}
	for _, blob := range b.ClaimBlobs {
		if !isText(blob) {
			return fmt.Errorf("%w: blob to claim", storeapi.ErrNotFound)
		}
	}
	return checkUniqueKeys(b.Idempotency)
}

func checkUniqueKeys(recs []storeapi.Idempotency) error {
	seen := make(map[storeapi.IdempotencyKey]struct{}, len(recs))
	for _, r := range recs {
		if _, duplicate := seen[r.IdempotencyKey]; duplicate {
			return fmt.Errorf("%w: duplicate idempotency key in a batch", ErrInvalid)
		}
		seen[r.IdempotencyKey] = struct{}{}
		err := checkText("principal", r.Principal, "method", r.Method, "idempotency key",
			r.Key, "request hash", r.RequestHash)
		if err != nil {
			return err
		}
	}
	return nil
}
