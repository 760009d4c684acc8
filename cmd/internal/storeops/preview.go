package storeops

import (
	"context"
	"errors"
	"io"

	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// PreviewReplay lists what a replay of newer would change after a full restore of older. It needs no server: it loads
// both into temporary stores, still encrypted, and makes the replay's own dry run. Each function writes an extract whose
// keys masterKey wraps. The stores are in tempDir.
func PreviewReplay(
	ctx context.Context,
	tempDir, masterKey string,
	older, newer func(io.Writer) error,
) ([]string, error) {
	b := &Backups{StagingDir: tempDir, DefaultTier: settings.TierUnlimited}

	restored, err := b.stageFrom(ctx, masterKey, older)
	defer restored.discard()
	if err != nil {
		return nil, err
	}
	ledger, err := b.stageFrom(ctx, masterKey, newer)
	defer ledger.discard()
	if err != nil {
		return nil, err
	}

	b.Store, b.Sealed, b.TenantIDs = restored, restored.Store, Tenants{Store: restored}.TenantIDs
	result, err := b.replayStaged(ctx, &nodev1.Header{}, &v1.ReplayBackupSpec{ValidateOnly: true}, ledger)
	for _, warning := range result.GetWarnings() {
		err = errors.Join(err, errors.New(warning))
	}
	return result.GetWithheld(), err
}

// stageFrom is stage for a backup that a function writes.
func (b *Backups) stageFrom(ctx context.Context, masterKey string, write func(io.Writer) error) (stagedBackup, error) {
	r, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.CloseWithError(write(w))
	}()

	staged, err := b.stage(ctx, masterKey, r)
	r.CloseWithError(err)
	<-written
	return staged, err
}
