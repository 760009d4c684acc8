package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/sealed"
)

// BackupConfig schedules backups.
type BackupConfig struct {
	// Directory receives the backups: a path, or s3://BUCKET/PREFIX in the store of [BucketConfig].
	// Nodes of a cluster may share it. Default: no scheduled backups.
	Directory string `yaml:"directory"`
	// Every is the interval between backups. Default 24h.
	Every time.Duration `yaml:"every"`
	// Keep is the number of backups to retain. Default 7.
	Keep int `yaml:"keep"`
	// Incremental backups write only what changed, and share the rest.
	Incremental bool `yaml:"incremental"`
}

const (
	defaultBackupEvery = 24 * time.Hour
	defaultBackupKeep  = 7
)

func (c *Completed) checkBackup() error {
	b := &c.Backup
	b.Every, b.Keep = cmp.Or(b.Every, defaultBackupEvery), cmp.Or(b.Keep, defaultBackupKeep)
	if b.Directory == "" && (b.Every != defaultBackupEvery || b.Keep != defaultBackupKeep || b.Incremental) {
		return configErrorf("backup: every, keep and incremental require backup.directory")
	}
	if b.Every < time.Second || b.Keep < 1 {
		return configErrorf("backup: every must be at least 1s, and keep at least 1")
	}
	return nil
}

// backupSource is what both stores offer for backups.
type backupSource interface {
	BackupSize(ctx context.Context) (int64, error)
	Backup(ctx context.Context, w *backup.Writer) error
}

// backups implements gateway.Backups.
type backups struct{ n *Node }

// auditShipWait is how long a backup waits for this node's audit records to reach the store.
const auditShipWait = 2 * time.Second

// Backup implements gateway.Backups.
func (b backups) Backup(ctx context.Context, to io.Writer, ledger bool) error {
	return b.write(ctx, func(h backup.Header) (*backup.Writer, error) {
		h.Ledger = ledger
		return backup.NewWriter(to, h)
	})
}

// Run implements gateway.Backups.
func (b backups) Run(ctx context.Context, full bool) (*v1.RunBackupResponse, error) {
	switch {
	case b.n.schedule.Load() == nil:
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonBackupNotScheduled,
			"Node %s has no backup.directory. Set it, or use granary backup create.", b.n.cfg.Node)
	case b.n.pause.isPaused():
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonBackupNotScheduled,
			"A paused cluster writes no scheduled backups. Resume it, or use granary backup create.")
	}
	result, err := b.n.schedule.Load().RunNow(ctx, full)
	switch _, explained := errors.AsType[*apierror.Error](err); {
	case errors.Is(err, backup.ErrBusy):
		err = apierror.Errorf(apierror.CodeAborted, apierror.ReasonBackupRunning,
			"Another backup is being written. Retry when it has finished.")
	case err != nil && !explained && ctx.Err() == nil:
		err = apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "The backup failed: %v.", err)
	}
	return &v1.RunBackupResponse{Location: result.Path, SizeBytes: result.Bytes, WrittenBytes: result.Written}, err
}

func (b backups) write(ctx context.Context, start backup.StartFunc) error {
	n := b.n
	source, ok := n.bucket.store.Inner.(backupSource)
	if !ok {
		return fmt.Errorf("a store of type %T cannot be backed up", n.bucket.store.Inner)
	}
	e := n.cfg.Encryption
	h := backup.Header{
		Created:       time.Now().UTC(),
		ServerVersion: version(),
		DataFormat:    kb.FormatNewest,
		Store:         "postgres",
		Qdrant:        n.cfg.Qdrant.URL != "",
	}
	if !n.cfg.shared() {
		h.Store, h.KeyInDataDirectory = "embedded", e.MasterKeyFile == "" && e.KMSURI == "" &&
			len(n.cfg.masterKeys) == 0
	}
	b.awaitAuditShipping(ctx)
	objects, err := n.bucket.store.Count(ctx)
	if err == nil {
		h.EstimatedBytes, err = source.BackupSize(ctx)
	}
	if err != nil {
		return err
	}
	h.EstimatedBytes, h.Bucket = h.EstimatedBytes+objects.LiveBytes, objects.Live > 0
	w, err := start(h)
	if err == nil {
		w.OpenPointer = func(part []byte) (io.ReadCloser, error) { return n.bucket.store.OpenPointer(ctx, part) }
		err = source.Backup(ctx, w)
	}
	if errors.Is(err, postgres.ErrBackupNewerSchema) {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonUpgradeUnfinished,
			"A newer release has migrated the database. Take the backup through an upgraded node.")
	}
	if err != nil {
		return err
	}
	return w.Close(n.sealed.SignBackup)
}

func (b backups) awaitAuditShipping(ctx context.Context) {
	if b.n.audit == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, auditShipWait)
	defer cancel()
	for recorded := b.n.audit.Stats().Records; b.n.audit.Stats().Shipped < recorded; {
		if grain.Sleep(ctx, 10*time.Millisecond) != nil {
			return
		}
	}
}

// startBackups starts the schedule. A paused copy writes no backups, because it may have the
// original's directory and would evict its backups.
func (n *Node) startBackups(context.Context) error {
	if err := os.RemoveAll(n.stagingDir()); err != nil { // left by a process that was killed
		return err
	}
	c := n.cfg.Backup
	if c.Directory == "" {
		return nil
	}
	var to backup.Destination = backup.Directory{Path: c.Directory, StoreID: n.sealed.ID()}
	if name, prefix, ok := s3.ParseURL(c.Directory); ok {
		client, err := n.openBucket(name, prefix, "backups")
		if err != nil {
			return err
		}
		to = backup.Bucket{Client: client, StoreID: n.sealed.ID()}
	}
	s := &backup.Schedule{
		Directory:   to,
		Every:       c.Every,
		Keep:        c.Keep,
		Incremental: c.Incremental,
		Write:       backups{n}.write,
		Keyring:     func() backup.Keyring { return n.sealed.BackupKeyring() },
		Paused:      n.pause.isPaused,
		Logger:      n.log,
	}
	if n.database != nil {
		s.Lock = n.database.LockBackups
	}
	n.schedule.Store(s)
	n.beside("backups", s.Run)
	return n.metrics.Backups(c.Every, s.Status)
}

// stagingDir holds the backups that are being restored into this server.
func (n *Node) stagingDir() string { return filepath.Join(n.cfg.Data, "restore-staging") }

// checkAbandonedStore refuses to start an empty database beside an embedded store, because its data
// would seem lost. If the database is in use, the embedded store is only a leftover.
func (n *Node) checkAbandonedStore(ctx context.Context, database storeapi.KeyStore) error {
	if !n.cfg.shared() || !embedded.Exists(n.cfg.Data) {
		return nil
	}
	file := filepath.Join(n.cfg.Data, "granary.db")
	var used bool
	err := n.whenReached(ctx, func() (err error) {
		used, err = sealed.Exists(ctx, database)
		return err
	})
	switch {
	case err != nil:
		return err
	case used:
		n.log.Warn("the data directory holds an embedded store that is ignored because store is set; "+
			"migrate it with granary backup create and granary backup restore, or delete it", "file", file)
		return nil
	}
	return configErrorf(
		"store is set and its database is empty, but the embedded store %s has data. To migrate it, start the server without store, "+
			"run \"granary backup create FILE\", and then \"granary backup restore FILE --master-key-file KEY --store URL\". "+
			"To start empty, use another data directory",
		file,
	)
}
