package storeops

import (
	"cmp"
	"context"
	"crypto/hmac"
	"errors"
	"io"
	"os"
	"slices"

	"granary.dev/granary/actors/restore"
	"granary.dev/granary/gateway/apikey"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/sealed"
)

// Restore implements operator.Backups. It first loads the backup into a temporary embedded store,
// still encrypted, so that an invalid backup changes nothing.
func (b *Backups) Restore(
	ctx context.Context,
	h *nodev1.Header,
	spec *v1.RestoreBackupSpec,
	from io.Reader,
) (*v1.RestoreBackupResponse, error) {
	// An operator token alone must not reveal documents.
	if h.GetTenant() != spec.GetSourceTenant() && spec.GetMasterKey() == "" {
		return nil, apierror.Errorf(
			apierror.CodeFailedPrecondition,
			apierror.ReasonMasterKeyMissing,
			"Restoring into another tenant gives it access to the data, so it requires the master key. Pass --master-key-file or --kms-uri.",
		)
	}

	staged, err := b.stage(ctx, spec.GetMasterKey(), from)
	if err == nil && staged.header.Ledger {
		err = backup.ErrLedger
	}
	defer staged.discard()
	if err != nil {
		return nil, restoreError(err)
	}

	cfg := restore.Config{
		From:         staged,
		To:           b.Store,
		Asker:        b.Asker,
		Header:       h,
		SourceTenant: spec.GetSourceTenant(),
		Models:       staged.models,
		BringBack:    spec.GetBringBack(),
		DefaultTier:  b.DefaultTier,
		AcceptsKey:   func(id string) bool { return apikey.Key{Tenant: h.GetTenant(), ID: id}.Issued(b.KeyPepper) },
	}

	var result *v1.RestoreBackupResponse
	if source := spec.GetSourceKnowledgeBase(); source != "" {
		result, err = restore.KnowledgeBase(ctx, cfg, source, cmp.Or(spec.GetKnowledgeBase(), source))
	} else {
		result, err = restore.Tenant(ctx, cfg)
	}
	return result, restoreError(err)
}

// Replay implements operator.Backups.
func (b *Backups) Replay(
	ctx context.Context,
	h *nodev1.Header,
	spec *v1.ReplayBackupSpec,
	from io.Reader,
) (*v1.RestoreBackupResponse, error) {
	staged, err := b.stage(ctx, spec.GetMasterKey(), from)
	defer staged.discard()
	if err != nil {
		return nil, restoreError(err)
	}

	result, err := b.replayStaged(ctx, h, spec, staged)
	if err != nil || spec.GetValidateOnly() || len(result.GetWarnings()) > 0 {
		return result, err
	}

	// An older file does not settle a revival. Neither does a later one that lists nothing: the restored server may have
	// written it.
	revival, err := b.Revivals.Revival(ctx)
	written := staged.header.Created.UnixMicro()
	hasItems := len(result.GetWithheld())+len(spec.GetBringBack()) > 0
	if revival.IsPending() && (written == revival.Written || written > revival.Written && hasItems) {
		err = b.Revivals.ClearRevival(ctx)
	}
	return result, err
}

func (b *Backups) replayStaged(
	ctx context.Context,
	h *nodev1.Header,
	spec *v1.ReplayBackupSpec,
	staged stagedBackup,
) (*v1.RestoreBackupResponse, error) {
	// Equal signatures prove the same keys, which the public store ID does not.
	if !hmac.Equal(staged.SignBackup(nil), b.Sealed.SignBackup(nil)) {
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonBackupInvalid,
			"The file is from another store. Replay a newer backup of the store that was restored.")
	}

	all := &v1.RestoreBackupResponse{}
	for {
		tenants, err := b.TenantIDs(ctx, h.GetTenant(), 256)
		if err != nil || len(tenants) == 0 {
			all.Withheld = slices.Compact(slices.Sorted(slices.Values(all.GetWithheld())))
			return all, err
		}
		for _, id := range tenants {
			h.Tenant = id
			result := restore.Replay(ctx, restore.ReplayConfig{
				DryRun:        spec.GetValidateOnly(),
				Conversations: b.Store,
				Config: restore.Config{
					From:         staged,
					To:           b.Store,
					Asker:        b.Asker,
					Header:       h,
					SourceTenant: id,
					BringBack:    spec.GetBringBack(),
					DefaultTier:  b.DefaultTier,
				},
			})
			all.Withheld = append(all.Withheld, result.GetWithheld()...)
			all.Warnings = append(all.Warnings, result.GetWarnings()...)
		}
	}
}

// stagedBackup is an uploaded backup in a temporary store.
type stagedBackup struct {
	*sealed.Store
	dir    string
	models []string // that have vectors in it
	header backup.Header
}

// discard ignores errors, because the next start removes what is left.
func (s stagedBackup) discard() {
	if s.Store != nil {
		_ = s.Close()
	}
	_ = os.RemoveAll(s.dir)
}

// stage loads and opens a backup. Discard the result even after an error.
func (b *Backups) stage(ctx context.Context, masterKey string, from io.Reader) (s stagedBackup, err error) {
	var master *sealed.Master
	if masterKey == "" {
		master = b.Sealed.Master()
	} else if master, err = sealed.FixedMaster(sealed.Secret(masterKey)); err != nil {
		return s, err
	}

	r, err := backup.NewReader(from)
	if err = cmp.Or(err, os.MkdirAll(b.StagingDir, 0o700)); err != nil {
		return s, err
	}
	if s.dir, err = os.MkdirTemp(b.StagingDir, "granary-"); err == nil {
		s.header, err = r.Header, embedded.Restore(ctx, s.dir, r, storeapi.Revival{})
	}
	if err != nil {
		return s, err
	}

	inner, err := embedded.Open(ctx, embedded.Config{Dir: s.dir})
	if err != nil {
		return s, err
	}
	if s.models, err = inner.Models(ctx); err == nil {
		s.Store, err = sealed.Open(ctx, inner, sealed.Config{Master: master, SingleNode: true})
	}
	if err != nil {
		err = errors.Join(err, inner.Close())
	}
	return s, err
}

func restoreError(err error) error {
	switch {
	case errors.Is(err, sealed.ErrMasterKey):
		return apierror.Errorf(
			apierror.CodeFailedPrecondition,
			apierror.ReasonMasterKeyMissing,
			"The backup was encrypted with a master key that this server does not have. Pass that key with --master-key-file or --kms-uri.",
		)
	case errors.Is(err, backup.ErrInvalid),
		errors.Is(err, backup.ErrNewer),
		errors.Is(err, storeapi.ErrCorrupt),
		errors.Is(err, sealed.ErrUnencrypted):
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonBackupInvalid,
			"The backup cannot be restored: %v.", err)
	}
	return err
}
