package sealedtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/indexblock"
	"granary.dev/granary/storage/sealed"
)

// allRows is a page size that no test reaches.
const allRows = 1 << 20

// Plaintext decrypts all that a store has of a tenant, except vectors, and returns it by kind of row. It lists rows as
// re-encryption does, so it also finds those that nothing refers to.
func Plaintext(ctx context.Context, s *sealed.Store, tenant string) (map[string][]byte, error) {
	d := &dump{store: s, tenant: tenant, byKind: make(map[string][]byte)}
	for _, kind := range []string{
		storeapi.SealedEvents, storeapi.SealedSnapshots, storeapi.SealedChunks, storeapi.SealedShelf, storeapi.SealedFiles,
	} {
		rows, err := s.SealedRows(ctx, tenant, kind, nil, nil, allRows)
		d.add(kind, nil, err)
		for _, row := range rows {
			data, err := d.readRow(ctx, kind, row.At)
			d.add(kind, data, err)
		}
	}

	d.addResponses(ctx)
	d.addStreams(ctx)
	letters, err := s.DeadLetters(ctx, storeapi.DeadLetterRow{}, allRows)
	d.add(storeapi.SealedDeadLetters, fmt.Append(nil, letters), err)
	return d.byKind, d.err
}

type dump struct {
	store  *sealed.Store
	tenant string
	byKind map[string][]byte
	err    error
}

// add ignores a value that the running server has deleted since it was listed.
func (d *dump) add(kind string, data []byte, err error) {
	d.byKind[kind] = append(d.byKind[kind], data...)
	if !errors.Is(err, storeapi.ErrNotFound) {
		d.err = errors.Join(d.err, err)
	}
}

func (d *dump) identity(at []string) storeapi.Identity {
	return storeapi.Identity{Kind: at[0], Tenant: d.tenant, ID: at[1]}
}

func (d *dump) readRow(ctx context.Context, kind string, at []string) (data []byte, err error) {
	switch kind {
	case storeapi.SealedEvents:
		seq, _ := strconv.ParseInt(at[2], 10, 64)
		err = d.store.RewriteEvents(ctx, d.identity(at), seq-1, 1, func(e storeapi.Event) ([]byte, error) {
			data = append(data, e.Data...)
			return nil, nil
		})
		return data, err
	case storeapi.SealedSnapshots:
		snapshot, err := d.store.LoadSnapshot(ctx, d.identity(at))
		return snapshot.State, err
	case storeapi.SealedChunks:
		chunks, err := d.store.Chunks(ctx, storeapi.Scope{Tenant: d.tenant, UID: at[0]}, at[1], -1, allRows)
		return fmt.Append(nil, chunks), err
	case storeapi.SealedFiles:
		files, err := d.store.Files(ctx, d.tenant, at)
		for _, f := range files {
			data = append(data, f.Data...)
		}
		return data, err
	}
	return d.store.GetEntry(ctx, d.tenant, at[0])
}

func (d *dump) addResponses(ctx context.Context) {
	owners, err := d.store.Owners(ctx, storeapi.OwnerQuery{Tenant: d.tenant, Limit: allRows})
	d.add(storeapi.SealedResponses, nil, err)
	for _, owner := range owners {
		err := d.store.RewriteResponses(ctx, owner.Identity, func(response []byte) ([]byte, error) {
			d.add(storeapi.SealedResponses, response, nil)
			return nil, nil
		})
		d.add(storeapi.SealedResponses, nil, err)
	}
}

// addStreams adds the blobs, indexes, shards and blocks.
func (d *dump) addStreams(ctx context.Context) {
	read := func(kind string, body io.ReadCloser, err error) {
		var data []byte
		if err == nil {
			data, err = io.ReadAll(body)
			err = errors.Join(err, body.Close())
		}
		d.add(kind, data, err)
	}

	blobs, err := d.store.SealedBlobs(ctx, d.tenant, "", allRows)
	d.add("blobs", nil, err)
	for _, b := range blobs {
		body, _, err := d.store.OpenBlob(ctx, d.tenant, b.ID)
		read("blobs", body, err)
	}

	indexes, err := d.store.SealedIndexes(ctx, d.tenant, nil, allRows)
	d.add("indexes", nil, err)
	for _, row := range indexes {
		kind, id, isOfShards := strings.Cut(row.At[0], "/")
		if name, isBlock := indexblock.Name(row.At[1]); isOfShards && isBlock {
			blocks, err := d.store.ReadIndexBlocks(ctx, d.identity([]string{kind, id}), []string{name})
			d.add("indexes", bytes.Join(blocks, nil), err)
			continue
		}

		body, err := d.store.OpenIndex(ctx, d.identity(row.At))
		read("indexes", body, err)
	}
}
