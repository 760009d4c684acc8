package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"

	"granary.dev/granary/actors/restore"
	"granary.dev/granary/gateway/apikey"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/sealed"
)

// Restore implements gateway.Backups. It first loads the backup into a temporary embedded store,
// still encrypted, so that an invalid backup changes nothing.
func (b backups) Restore(ctx context.Context, h *nodev1.Header, spec *v1.RestoreBackupSpec, from io.Reader) (*v1.RestoreBackupResponse, error) {
	n := b.n
	if h.GetTenant() != spec.GetSourceTenant() && spec.GetMasterKey() == "" { // an operator token alone must not reveal documents
		return nil, kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonMasterKeyMissing,
			"Restoring into another tenant gives it access to the data, so it requires the master key. Pass --master-key-file or --kms-uri.")
	}
	if err := os.MkdirAll(n.stagingDir(), 0o700); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(n.stagingDir(), "")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the next start removes what is left
	staged, models, err := b.stage(ctx, dir, spec, from)
	if err != nil {
		return nil, restoreError(err)
	}
	defer func() { _ = staged.Close() }() // it is discarded
	cfg := restore.Config{From: staged, To: n.store, Asker: n.asker, Header: h, SourceTenant: spec.GetSourceTenant(), Models: models, BringBack: spec.GetBringBack(),
		DefaultTier: settings.Tier(n.cfg.Tier), AcceptsKey: func(id string) bool { return apikey.Key{Tenant: h.GetTenant(), ID: id}.Issued(n.pepper) }}
	var result *v1.RestoreBackupResponse
	if source := spec.GetSourceKnowledgeBase(); source != "" {
		result, err = restore.KnowledgeBase(ctx, cfg, source, cmp.Or(spec.GetKnowledgeBase(), source))
	} else {
		result, err = restore.Tenant(ctx, cfg)
	}
	return result, restoreError(err)
}

// stage loads a backup into dir and opens it. It also returns the embedding models that it uses.
func (b backups) stage(ctx context.Context, dir string, spec *v1.RestoreBackupSpec, from io.Reader) (staged *sealed.Store, models []string, err error) {
	master := b.n.sealed.Master()
	if key := spec.GetMasterKey(); key != "" {
		if master, err = sealed.FixedMaster(sealed.Secret(key)); err != nil {
			return nil, nil, err
		}
	}
	r, err := backup.NewReader(from)
	if err == nil {
		err = embedded.Restore(ctx, dir, r)
	}
	if err != nil {
		return nil, nil, err
	}
	inner, err := embedded.Open(ctx, embedded.Config{Dir: dir})
	if err != nil {
		return nil, nil, err
	}
	if models, err = inner.Models(ctx); err == nil {
		staged, err = sealed.Open(ctx, inner, sealed.Config{Master: master, Lone: true})
	}
	if err != nil {
		return nil, nil, errors.Join(err, inner.Close())
	}
	return staged, models, nil
}

func restoreError(err error) error {
	switch {
	case errors.Is(err, sealed.ErrMasterKey):
		return kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonMasterKeyMissing,
			"The backup was encrypted with a master key that this server does not have. Pass that key with --master-key-file or --kms-uri.")
	case errors.Is(err, backup.ErrInvalid), errors.Is(err, backup.ErrNewer), errors.Is(err, journal.ErrCorrupt), errors.Is(err, sealed.ErrUnencrypted):
		return kb.Errorf(kb.CodeInvalidArgument, kb.ReasonBackupInvalid, "The backup cannot be restored: %v.", err)
	}
	return err
}
