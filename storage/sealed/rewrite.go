package sealed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/eventblock"
)

var _ storeapi.Rewriter = (*Store)(nil)

// concurrentRewrites lets replaced rows share the store's group commits.
const concurrentRewrites = 4

// replacement is the new plaintext of a row.
type replacement struct {
	row   storeapi.SealedRow
	plain []byte
	flags byte
}

// RewriteEvents implements storeapi.Rewriter.
func (s *Store) RewriteEvents(
	ctx context.Context,
	id storeapi.Identity,
	after int64,
	limit int,
	rewrite func(storeapi.Event) ([]byte, error),
) error {
	for {
		rows, err := s.Inner.Events(ctx, id, after, limit)
		if err != nil {
			return err
		}

		var changed []replacement
		for _, row := range rows {
			plain, err := s.rewriteEventRow(ctx, id, row, rewrite)
			if err != nil {
				return err
			}
			if plain != nil {
				at := []string{id.Kind, id.ID, formatInt(row.Seq), row.Type}
				stored := storeapi.SealedRow{Key: at[:3], At: at, Data: row.Data}
				changed = append(changed, replacement{row: stored, plain: plain})
			}
		}

		conflict, err := s.replaceRows(ctx, id.Tenant, storeapi.SealedEvents, changed)
		if err != nil || !conflict {
			return err
		}
	}
}

// rewriteEventRow returns the new plaintext of an event or a block, or nil if it stays.
func (s *Store) rewriteEventRow(
	ctx context.Context,
	id storeapi.Identity,
	row storeapi.Event,
	rewrite func(storeapi.Event) ([]byte, error),
) ([]byte, error) {
	events, err := s.UnsealEvents(ctx, id, []storeapi.Event{row})
	if err != nil {
		return nil, ignoreCorrupt(err)
	}

	isChanged := false
	for i, e := range events {
		data, err := rewrite(e)
		if err != nil {
			return nil, err
		}
		if data == nil {
			continue
		}

		// A wrong hash would make the whole block unreadable, and that cannot be undone.
		if !bytes.Equal(storeapi.DataHash(e.Type, data), storeapi.DataHash(e.Type, e.Data)) {
			return nil, fmt.Errorf("sealed: rewriting event %d of %s would break the hash chain", e.Seq, id)
		}
		events[i].Data, isChanged = data, true
	}

	if !isChanged {
		return nil, nil
	}
	return eventblock.Repack(events), nil
}

// RewriteResponses implements storeapi.Rewriter.
func (s *Store) RewriteResponses(
	ctx context.Context,
	id storeapi.Identity,
	rewrite func([]byte) ([]byte, error),
) error {
	after := []string{id.Kind, id.ID, "", "", ""} // no record has an empty key
	isOfAnotherGrain := func(row storeapi.SealedRow) bool { return row.Key[0] != id.Kind || row.Key[1] != id.ID }

	for {
		rows, err := s.SealedRows(ctx, id.Tenant, storeapi.SealedResponses, nil, after, rowsPageSize)
		if err != nil {
			return err
		}
		rows = slices.DeleteFunc(rows, isOfAnotherGrain)

		var changed []replacement
		for _, row := range rows {
			plain, err := s.rewriteResponseRow(ctx, id.Tenant, row, rewrite)
			if err != nil {
				return err
			}
			if plain != nil {
				changed = append(changed, replacement{row: row, plain: plain, flags: flagRow})
			}
		}

		switch conflict, err := s.replaceRows(ctx, id.Tenant, storeapi.SealedResponses, changed); {
		case err != nil:
			return err
		case conflict: // read the page again
		case len(rows) < rowsPageSize:
			return nil
		default:
			after = rows[len(rows)-1].Key
		}
	}
}

// rewriteResponseRow returns the new plaintext of an idempotency record, or nil if it stays.
func (s *Store) rewriteResponseRow(
	ctx context.Context,
	tenant string,
	row storeapi.SealedRow,
	rewrite func([]byte) ([]byte, error),
) ([]byte, error) {
	plain, err := s.unseal(ctx, tenant, row.Data, rowAAD(tenant, storeapi.SealedResponses, row.At))
	if err != nil {
		return nil, ignoreCorrupt(err)
	}

	requestHash, response, _ := cutText(plain)
	rewritten, err := rewrite(response)
	if err != nil || rewritten == nil || bytes.Equal(rewritten, response) {
		return nil, err
	}
	return append(appendText(nil, string(requestHash)), rewritten...), nil
}

// replaceRows encrypts and stores new values. It reports a conflict if a row has changed since it was read, as it
// does during a re-encryption.
func (s *Store) replaceRows(ctx context.Context, tenant, kind string, list []replacement) (conflict bool, err error) {
	if len(list) == 0 {
		return false, nil
	}

	// Unlike keysForWrite, this creates no keys for a tenant that was erased meanwhile.
	k, err := s.keyCache.get(ctx, tenant)
	if err != nil {
		return false, s.failedToLoad(tenant, "keys", err)
	}

	var missed atomic.Bool
	var writes errgroup.Group
	writes.SetLimit(concurrentRewrites)
	for _, r := range list {
		writes.Go(func() error {
			data, err := s.sealWithFlags(k, r.plain, true, rowAAD(tenant, kind, r.row.At), r.flags)
			if err != nil {
				return err
			}

			done, err := s.PutSealed(ctx, tenant, kind, r.row, data)
			if !done {
				missed.Store(true)
			}
			return err
		})
	}

	err = writes.Wait()
	return missed.Load(), err
}

// ignoreCorrupt drops the error of a value that cannot be decrypted. unseal has logged and counted it.
func ignoreCorrupt(err error) error {
	if errors.Is(err, storeapi.ErrCorrupt) {
		return nil
	}
	return err
}
