package actors_test

import (
	"context"
	"strconv"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/embedded"
)

// faultyRewriter implements storeapi.Rewriter for the unencrypted store of these tests. Each row is an operation of its
// own, so a crash can leave a redaction half done.
type faultyRewriter struct {
	store *embedded.Store
	f     *faults
}

func (r faultyRewriter) RewriteEvents(
	ctx context.Context,
	id storeapi.Identity,
	after int64,
	limit int,
	rewrite func(storeapi.Event) ([]byte, error),
) error {
	events, err := r.store.Events(ctx, id, after, limit)
	for i := 0; err == nil && i < len(events); i++ {
		e := events[i]
		var data []byte
		if data, err = rewrite(e); data != nil {
			row := storeapi.SealedRow{Key: []string{id.Kind, id.ID, strconv.FormatInt(e.Seq, 10)}, Data: e.Data}
			err = r.put(ctx, id, storeapi.SealedEvents, row, data)
		}
	}
	return err
}

func (r faultyRewriter) RewriteResponses(
	ctx context.Context,
	id storeapi.Identity,
	rewrite func([]byte) ([]byte, error),
) error {
	rows, err := r.store.SealedRows(ctx, id.Tenant, storeapi.SealedResponses, nil, nil, 1<<20)
	for _, row := range rows {
		if err != nil || row.Key[0] != id.Kind || row.Key[1] != id.ID {
			continue
		}
		var data []byte
		if data, err = rewrite(row.Data); data != nil {
			err = r.put(ctx, id, storeapi.SealedResponses, row, data)
		}
	}
	return err
}

func (r faultyRewriter) put(
	ctx context.Context,
	id storeapi.Identity,
	kind string,
	row storeapi.SealedRow,
	data []byte,
) error {
	return r.f.run(op{ctx: ctx, name: "Rewrite", grain: id}, func() error {
		_, err := r.store.PutSealed(ctx, id.Tenant, kind, row, data)
		return err
	})
}
