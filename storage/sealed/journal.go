package sealed

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/eventblock"
)

func grainAAD(what string, id storeapi.Identity, more ...string) []byte {
	return encodeAAD(what, append([]string{id.Tenant, id.Kind, id.ID}, more...)...)
}

func eventAAD(id storeapi.Identity, e *storeapi.Event) []byte {
	return grainAAD("event", id, formatInt(e.Seq), e.Type)
}

// Append implements storeapi.Store.
func (s *Store) Append(ctx context.Context, f storeapi.Fence, b storeapi.Batch) error {
	if len(b.Events)+len(b.Tombstones)+len(b.Idempotency)+len(b.SetDeadLetters)+len(b.SetFiles) > 0 &&
		f.Identity.Tenant != "" {
		k, err := s.keysForWrite(ctx, f.Identity.Tenant)
		if err != nil {
			return err
		}
		if b, err = s.sealBatch(k, f.Identity, b); err != nil {
			return err
		}
	}
	return s.Inner.Append(ctx, f, b)
}

// sealBatch returns an encrypted copy of b. The caller's slices are not modified.
func (s *Store) sealBatch(k *keys, id storeapi.Identity, b storeapi.Batch) (storeapi.Batch, error) {
	if s.allows(kb.FeatureEventBlocks) {
		b.Events = eventblock.Pack(id, b.Events)
	} else {
		b.Events = slices.Clone(b.Events)
	}

	var err error
	for i := range b.Events {
		e := &b.Events[i]
		e.Hash = s.sealLink(id, e.Seq, e.Hash)
		if e.Data, err = s.seal(k, e.Data, true, eventAAD(id, e)); err != nil {
			return b, err
		}
	}

	b.Tombstones = slices.Clone(b.Tombstones)
	for i := range b.Tombstones {
		e := &b.Tombstones[i]
		if e.Data, err = s.seal(k, e.Data, true, eventAAD(id, e)); err != nil {
			return b, err
		}
	}

	b.Idempotency = slices.Clone(b.Idempotency)
	for i := range b.Idempotency {
		r := &b.Idempotency[i]
		r.Key = k.hash("request key", r.Principal, r.Method, r.Key)
		plain := append(appendText(nil, r.RequestHash), r.Response...)
		if r.Response, err = s.sealWithFlags(k, plain, true, responseAAD(id, r.IdempotencyKey), flagRow); err != nil {
			return b, err
		}
		r.RequestHash = ""
	}

	b.SetFiles = slices.Clone(b.SetFiles)
	for i := range b.SetFiles {
		f := &b.SetFiles[i]
		if f.Data, err = s.seal(k, f.Data, false, fileAAD(id.Tenant, f.ID)); err != nil {
			return b, err
		}
	}

	b.SetDeadLetters = slices.Clone(b.SetDeadLetters)
	for i := range b.SetDeadLetters {
		d := &b.SetDeadLetters[i]
		name, err := s.seal(k, []byte(d.Name), false, grainAAD("dead letter", id, d.Key))
		if err != nil {
			return b, err
		}
		d.Name = sealedText + base64.RawStdEncoding.EncodeToString(name)
	}
	return b, nil
}

// sealedText is the prefix of encrypted values in text columns.
const sealedText = "sealed:1:"

// decodeSealedText returns the ciphertext in a text column, or nil if the column has none.
func decodeSealedText(column string) []byte {
	text, ok := strings.CutPrefix(column, sealedText)
	data, err := base64.RawStdEncoding.DecodeString(text)
	if !ok || err != nil {
		return nil
	}
	return data
}

// Events implements storeapi.Store.
func (s *Store) Events(ctx context.Context, id storeapi.Identity, after int64, limit int) ([]storeapi.Event, error) {
	rows, err := s.Inner.Events(ctx, id, after, limit)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	events, err := s.UnsealEvents(ctx, id, rows)
	if err != nil {
		return nil, err
	}

	// Blocks may extend beyond both ends of the range.
	events = slices.DeleteFunc(events, func(e storeapi.Event) bool { return e.Seq <= after })
	return events[:min(limit, len(events))], nil
}

// UnsealEvents returns the events in rows of a journal, as they were read from the database.
func (s *Store) UnsealEvents(
	ctx context.Context,
	id storeapi.Identity,
	rows []storeapi.Event,
) (events []storeapi.Event, err error) {
	events = make([]storeapi.Event, 0, len(rows))
	for _, row := range rows {
		if row.Data, err = s.unseal(ctx, id.Tenant, row.Data, eventAAD(id, &row)); err != nil {
			return nil, fmt.Errorf("event %d of %s: %w", row.Seq, id, err)
		}
		row.Hash = s.openLink(id, row.Seq, row.Hash)

		if events, err = eventblock.Unpack(events, id, row); err != nil {
			return nil, fmt.Errorf("event %d of %s: %w", row.Seq, id, s.unreadable(id.Tenant, "event", errBadFormat))
		}
	}
	return events, nil
}

func responseAAD(id storeapi.Identity, key storeapi.IdempotencyKey) []byte {
	return grainAAD("response", id, key.Principal, key.Method, key.Key)
}

// FindIdempotency implements storeapi.Store.
func (s *Store) FindIdempotency(ctx context.Context, f storeapi.Fence, key storeapi.IdempotencyKey,
) (storeapi.Idempotency, bool, error) {
	tenant := f.Identity.Tenant
	if tenant == "" {
		return s.Inner.FindIdempotency(ctx, f, key)
	}
	stored := key
	switch k, err := s.keyCache.get(ctx, tenant); {
	case err == nil:
		stored.Key = k.hash("request key", key.Principal, key.Method, key.Key)
	case !isNoKeys(err): // without keys nothing can have been recorded
		return storeapi.Idempotency{}, false, s.failedToLoad(tenant, "keys", err)
	}
	rec, ok, err := s.Inner.FindIdempotency(ctx, f, stored)
	if err != nil || !ok {
		return storeapi.Idempotency{}, false, err
	}
	plain, err := s.unseal(ctx, tenant, rec.Response, responseAAD(f.Identity, stored))
	if err != nil {
		return storeapi.Idempotency{}, false, fmt.Errorf("recorded response of %s: %w", f.Identity, err)
	}
	hash, response, ok := cutText(plain)
	if !ok {
		return storeapi.Idempotency{}, false, s.unreadable(tenant, "response", errBadFormat)
	}
	rec.IdempotencyKey, rec.RequestHash, rec.Response = key, string(hash), response
	return rec, true, nil
}

func snapshotAAD(id storeapi.Identity, seq int64) []byte {
	return grainAAD("snapshot", id, formatInt(seq))
}

// SaveSnapshot implements storeapi.Store.
func (s *Store) SaveSnapshot(ctx context.Context, f storeapi.Fence, snap storeapi.Snapshot) error {
	if f.Identity.Tenant == "" {
		return s.Inner.SaveSnapshot(ctx, f, snap)
	}
	k := s.storeKeys
	if !snap.Blank {
		var err error
		if k, err = s.keysForWrite(ctx, f.Identity.Tenant); err != nil {
			return err
		}
	}
	var err error
	if snap.State, err = s.seal(k, snap.State, true, snapshotAAD(snap.StoredAs(f.Identity), snap.Seq)); err != nil {
		return err
	}
	snap.Hash = s.sealLink(f.Identity, snap.Seq, snap.Hash)
	return s.Inner.SaveSnapshot(ctx, f, snap)
}

// LoadSnapshot implements storeapi.Store.
func (s *Store) LoadSnapshot(ctx context.Context, id storeapi.Identity) (storeapi.Snapshot, error) {
	snap, err := s.Inner.LoadSnapshot(ctx, id)
	if err != nil {
		return snap, err
	}
	if snap.State, err = s.unseal(ctx, id.Tenant, snap.State, snapshotAAD(id, snap.Seq)); err != nil {
		return storeapi.Snapshot{}, fmt.Errorf("state of %s at %d: %w", id, snap.Seq, err)
	}
	snap.Hash = s.openLink(id, snap.Seq, snap.Hash)
	return snap, nil
}

// unreadableName replaces a dead letter's name that cannot be decrypted, so that the listing still succeeds.
const unreadableName = "(unreadable)"

// DeadLetters implements storeapi.Store.
func (s *Store) DeadLetters(
	ctx context.Context,
	after storeapi.DeadLetterRow,
	limit int,
) ([]storeapi.DeadLetterRow, error) {
	list, err := s.Inner.DeadLetters(ctx, after, limit)
	if err != nil {
		return nil, err
	}
	for i := range list {
		d := &list[i]
		name, err := s.unseal(
			ctx,
			d.Identity.Tenant,
			decodeSealedText(d.Name),
			grainAAD("dead letter", d.Identity, d.Key),
		)
		switch {
		case err == nil:
			d.Name = string(name)
		case errors.Is(err, storeapi.ErrCorrupt):
			d.Name = unreadableName
		default:
			return nil, err
		}
	}
	return list, nil
}
