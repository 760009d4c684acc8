package storeops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/restore"
	"granary.dev/granary/gateway/audit"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/bucket"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/sealed"
)

// Store is what a restore writes to.
type Store interface {
	restore.Store
	storeapi.TTLStore
}

// Backups takes backups of a running server, and restores tenants and knowledge bases into it.
type Backups struct {
	Node       string
	Header     backup.Header           // the fields that are the same in every backup of this node
	StagingDir string                  // holds uploaded backups while they are restored
	Schedule   func() *backup.Schedule // returns nil without backup.directory
	Ledgers    func() *backup.Ledgers  // likewise
	// RunElsewhere has another node write the next scheduled backup. It is nil on a single node.
	RunElsewhere func(ctx context.Context, full bool) (*v1.RunBackupResponse, error)
	IsPaused     func() bool
	Revivals     storeapi.RevivalStore

	// The layers of the store, from the top. Backups read below encryption, and restores write above it.
	Store  Store
	Sealed *sealed.Store
	Bucket *bucket.Store

	Audit       *audit.Log // nil on a node that does not serve the API
	Gate        *fair.Gate
	Asker       grain.Asker
	TenantIDs   func(ctx context.Context, after string, limit int) ([]string, error)
	KeyPepper   caller.Secret
	DefaultTier settings.Tier
}

var _ operator.Backups = (*Backups)(nil)

// backupSource is what both stores offer for backups.
type backupSource interface {
	BackupSize(ctx context.Context) (int64, error)
	Backup(ctx context.Context, w *backup.Writer) error
}

// auditShipWait is how long a backup waits for this node's audit records to reach the store.
const auditShipWait = 2 * time.Second

// Backup implements operator.Backups.
func (b *Backups) Backup(ctx context.Context, to io.Writer, ledger bool) error {
	return b.Write(ctx, func(h backup.Header) (*backup.Writer, error) {
		h.Ledger = ledger
		return backup.NewWriter(to, h)
	})
}

// Run implements operator.Backups.
func (b *Backups) Run(ctx context.Context, full bool) (*v1.RunBackupResponse, error) {
	switch {
	case b.Schedule() == nil && b.RunElsewhere != nil:
		return b.RunElsewhere(ctx, full)
	case b.Schedule() == nil:
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonBackupNotScheduled,
			"Node %s has no backup.directory. Set it, or use granary backup create.", b.Node)
	case b.IsPaused():
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonBackupNotScheduled,
			"A paused cluster writes no scheduled backups. Resume it, or use granary backup create.")
	}
	result, err := b.Schedule().RunNow(ctx, full)

	// A ledger repeats all journals, which an incremental backup is meant to avoid.
	if err == nil && !b.Schedule().Incremental {
		b.Ledgers().WriteNow(ctx) // the backup is good without it, and doctor reports a failure
	}

	switch _, explained := errors.AsType[*apierror.Error](err); {
	case errors.Is(err, backup.ErrBusy):
		err = apierror.Errorf(apierror.CodeAborted, apierror.ReasonBackupRunning,
			"Another backup is being written. Retry when it has finished.")
	case err != nil && !explained && ctx.Err() == nil:
		err = apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "The backup failed: %v.", err)
	}
	return &v1.RunBackupResponse{Location: result.Path, SizeBytes: result.Bytes, WrittenBytes: result.Written}, err
}

// Write takes a backup of the whole store. start opens its destination, once the header is known.
func (b *Backups) Write(ctx context.Context, start backup.StartFunc) error {
	source, ok := b.Bucket.Inner.(backupSource)
	if !ok {
		return fmt.Errorf("a store of type %T cannot be backed up", b.Bucket.Inner)
	}

	h := b.Header.OwnedBy(b.Bucket.ClusterID())
	h.Created = time.Now().UTC()
	b.awaitAuditShipping(ctx)

	objects, err := b.Bucket.Count(ctx)
	if err == nil {
		h.EstimatedBytes, err = source.BackupSize(ctx)
	}
	if err != nil {
		return err
	}
	h.EstimatedBytes, h.Bucket = h.EstimatedBytes+objects.LiveBytes, objects.Live > 0
	w, err := start(h)
	if err == nil {
		w.OpenPointer = func(part []byte) (io.ReadCloser, error) { return b.Bucket.OpenPointer(ctx, part) }
		err = b.Gate.Run(ctx, "", func(ctx context.Context) error {
			w.Pace = func() error { return fair.Checkpoint(ctx) }
			return source.Backup(ctx, w)
		})
	}
	if errors.Is(err, postgres.ErrBackupNewerSchema) {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonUpgradeUnfinished,
			"A newer release has migrated the database. Take the backup through an upgraded node.")
	}
	if err != nil {
		return err
	}
	return w.Close(b.Sealed.SignBackup)
}

func (b *Backups) awaitAuditShipping(ctx context.Context) {
	if b.Audit == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, auditShipWait)
	defer cancel()
	for recorded := b.Audit.Stats().Records; b.Audit.Stats().Shipped < recorded; {
		if grain.Sleep(ctx, 10*time.Millisecond) != nil {
			return
		}
	}
}
