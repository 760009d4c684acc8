package node

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"time"

	"granary.dev/granary/cmd/internal/storeops"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/embedded"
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
	// LedgerEvery is the interval between ledgers, and at most Every. Default 1h.
	LedgerEvery time.Duration `yaml:"ledger_every"`
	// The access key of the store in GRANARY_BACKUP_BUCKET_URL, instead of its variables.
	AccessKeyIDFile     string `yaml:"access_key_id_file"`
	SecretAccessKeyFile string `yaml:"secret_access_key_file"`
}

const (
	defaultBackupEvery = 24 * time.Hour
	defaultBackupKeep  = 7
	defaultLedgerEvery = time.Hour
)

func (c *Completed) checkBackup() error {
	b := &c.Backup
	b.Every, b.Keep = cmp.Or(b.Every, defaultBackupEvery), cmp.Or(b.Keep, defaultBackupKeep)
	b.LedgerEvery = cmp.Or(b.LedgerEvery, defaultLedgerEvery)

	if b.Directory == "" && (b.Every != defaultBackupEvery || b.Keep != defaultBackupKeep || b.Incremental) {
		return configErrorf("backup: every, keep and incremental require backup.directory")
	}
	if b.LedgerEvery < time.Second || b.Directory == "" && b.LedgerEvery != defaultLedgerEvery {
		return configErrorf("backup: ledger_every must be at least 1s, and requires backup.directory")
	}
	if b.Every < time.Second || b.Keep < 1 {
		return configErrorf("backup: every must be at least 1s, and keep at least 1")
	}

	if _, _, inBucket := s3.ParseURL(b.Directory); inBucket {
		return nil
	}
	if err := backup.CheckLocalPath(b.Directory); err != nil {
		return configErrorf("backup.directory: %w", err)
	}
	return nil
}

// hasBackupStore reports whether backups have another store or key than source files.
func (c *Completed) hasBackupStore() bool {
	return backup.OwnVariables().AreUsed(os.Getenv) || c.Backup.AccessKeyIDFile+c.Backup.SecretAccessKeyFile != ""
}

func (c *Completed) readBackupKeys() error {
	b, variables := c.Backup, backup.OwnVariables()
	id, idErr := c.readSecret("backup.access_key_id_file", b.AccessKeyIDFile, variables.AccessKeyID)
	secret, err := c.readSecret("backup.secret_access_key_file", b.SecretAccessKeyFile, variables.SecretAccessKey)
	if err := cmp.Or(idErr, err); err != nil {
		return err
	}

	if c.backupKeys, err = variables.NewCredentialSource(os.Getenv, id.Current, secret.Current); err != nil {
		return configErrorf("backup.directory: %w", err)
	}
	return nil
}

// newBackupClient completes cfg for the store of backups. That is the one of source files, unless it has its own variables.
func (c *Completed) newBackupClient(cfg s3.Config) (*s3.Client, error) {
	if c.backupKeys == nil {
		return c.newBucketClient(cfg)
	}

	cfg.Addressing, cfg.CAFile = c.Bucket.Addressing, c.Bucket.CAFile
	cfg.Endpoint, cfg.Region = os.Getenv(backup.OwnVariables().URL), os.Getenv(backup.OwnVariables().Region)
	cfg.Credentials = c.backupKeys

	client, err := s3.New(cfg)
	if err != nil {
		return nil, configErrorf("backup.directory: %w", err)
	}
	return client, nil
}

// startBackups starts the schedule. A paused copy writes no backups, because it may have the
// original's directory and would evict its backups.
func (n *Node) startBackups(context.Context) error {
	if err := os.RemoveAll(n.stagingDir()); err != nil { // left by a process that was killed
		return err
	}
	c := n.cfg.Backup
	if c.Directory == "" || n.cfg.isWorkerOnly() { // a worker may vanish with its disk
		return nil
	}
	owner := n.bucket.Store.ClusterID()
	var to backup.Destination = backup.Directory{Path: c.Directory, StoreID: n.sealed.ID(), Owner: owner}
	if name, prefix, ok := s3.ParseURL(c.Directory); ok {
		client, err := n.openBucket(n.cfg.newBackupClient, name, prefix, "backups")
		if err != nil {
			return err
		}
		to = backup.Bucket{Client: client, StoreID: n.sealed.ID(), Owner: owner}
	}
	s := &backup.Schedule{
		Directory:   to,
		Every:       c.Every,
		Keep:        c.Keep,
		Incremental: c.Incremental,
		Write:       n.backups().Write,
		Keyring:     func() backup.Keyring { return n.sealed.BackupKeyring() },
		Paused:      n.pause.IsPaused,
		Logger:      n.log,
	}
	if n.database != nil {
		s.Lock = n.database.LockBackups
	}

	// A ledger has the keys of tenants, so it must not outlast the backups of its time.
	ledgers := &backup.Ledgers{
		Schedule: s,
		Every:    min(c.LedgerEvery, c.Every),
		StoreID:  n.sealed.ID(),
		Owner:    owner,
		Revivals: n.pause.Store,
	}
	n.ledgers.Store(ledgers)
	n.spawn("ledgers", ledgers.Run)

	n.schedule.Store(s)
	n.spawn("backups", s.Run)
	return n.metrics.Backups(c.Every, s.Status)
}

// stagingDir holds the backups that are being restored into this server.
func (n *Node) stagingDir() string { return filepath.Join(n.cfg.Data, "restore-staging") }

// checkAbandonedStore refuses to start an empty database beside an embedded store, because its data
// would seem lost. If the database is in use, the embedded store is only a leftover.
func (n *Node) checkAbandonedStore(ctx context.Context, database storeapi.KeyStore) error {
	if !n.cfg.isCluster() || !embedded.Exists(n.cfg.Data) {
		return nil
	}
	file := filepath.Join(n.cfg.Data, "granary.db")
	var used bool
	err := n.retryWhileUnreachable(ctx, func() (err error) {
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
	return n.cfg.abandonedStoreError()
}

func (c *Completed) abandonedStoreError() error {
	file := filepath.Join(c.Data, "granary.db")
	return configErrorf(
		"store is set and its database is empty, but the embedded store %s has data. To migrate it, start the server without store, "+
			"run \"granary backup create FILE\", and then \"granary backup restore FILE --master-key-file KEY --store URL\". "+
			"To start empty, use another data directory",
		file,
	)
}

// backups returns the service that writes and restores this node's backups.
func (n *Node) backups() *storeops.Backups {
	return &storeops.Backups{
		Node:        n.cfg.Node,
		Header:      n.cfg.backupHeader(),
		Gate:        n.gate,
		StagingDir:  n.stagingDir(),
		Schedule:    n.schedule.Load,
		Ledgers:     n.ledgers.Load,
		Revivals:    n.pause.Store,
		IsPaused:    n.pause.IsPaused,
		Store:       n.store,
		Sealed:      n.sealed,
		Bucket:      n.bucket.Store,
		Audit:       n.audit,
		Asker:       n.asker,
		TenantIDs:   storeops.Tenants{Store: n.store}.TenantIDs,
		KeyPepper:   n.pepper,
		DefaultTier: n.tier,
	}
}

// backupHeader returns what all backups of this node say about their origin.
func (c *Completed) backupHeader() backup.Header {
	h := backup.Header{
		ServerVersion: version(),
		DataFormat:    kb.FormatNewest,
		Store:         "postgres",
		Qdrant:        c.Qdrant.URL != "",
	}

	if !c.isCluster() {
		e := c.Encryption
		h.Store = "embedded"
		h.KeyInDataDirectory = e.MasterKeyFile == "" && e.KMSURI == "" && len(c.masterKeys) == 0
	}
	return h
}
