package main

import (
	"context"
	"errors"
	"os"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/sealed"
)

// openStore opens a new encrypted store, as a single node has it. The cleanup of e removes it.
func (e *env) openStore(ctx context.Context) (store *sealed.Store, dir string, err error) {
	text, keyErr := sealed.NewMasterKey()
	master, masterErr := sealed.FixedMaster(text)
	dir, err = os.MkdirTemp(e.dir, "store-")
	if err := errors.Join(keyErr, masterErr, err); err != nil {
		return nil, "", err
	}
	e.onExit(func() error { return os.RemoveAll(dir) })
	inner, err := embedded.Open(ctx, embedded.Config{Dir: dir})
	if err != nil {
		return nil, "", err
	}
	if store, err = sealed.Open(
		ctx,
		inner,
		sealed.Config{Master: master, SingleNode: true, Idle: trimAfter},
	); err != nil {
		return nil, "", errors.Join(err, inner.Close())
	}
	e.onExit(store.Close)
	return store, dir, nil
}

func putBlob(ctx context.Context, store *sealed.Store, tenant string, data []byte) (info storeapi.BlobInfo, err error) {
	w, err := store.CreateBlob(ctx, tenant)
	if err != nil {
		return info, err
	}
	defer w.Abort()
	if _, err := w.Write(data); err != nil {
		return info, err
	}
	return w.Commit(ctx)
}
