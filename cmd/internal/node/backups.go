package node

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cmd/internal/storeops"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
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

// These are variables and not settings, because earlier releases refuse a configuration file with unknown settings, and
// all nodes may share that file during an upgrade.
const (
	// backupExternalEnv declares that the store is backed up by other means, such as WAL archiving.
	backupExternalEnv = "GRANARY_BACKUP_EXTERNAL"
	// backupDedicatedEnv declares that a gateway is there for backups, and gets no requests from clients.
	backupDedicatedEnv = "GRANARY_BACKUP_DEDICATED"
)

func isSwitchedOn(variable string) bool {
	on, _ := strconv.ParseBool(os.Getenv(variable)) // anything else is off
	return on
}

// schedulesBackups is false for a worker, which may vanish with its disk.
func (c *Completed) schedulesBackups() bool { return c.Backup.Directory != "" && !c.isWorkerOnly() }

func (c *Completed) backupDuty() nodev1.BackupDuty {
	switch {
	case !c.schedulesBackups():
		return nodev1.BackupDuty_BACKUP_DUTY_NONE
	case c.isDedicatedToBackups:
		return nodev1.BackupDuty_BACKUP_DUTY_DEDICATED
	}
	return nodev1.BackupDuty_BACKUP_DUTY_SCHEDULES
}

func (c *Completed) checkBackup() error {
	c.hasExternalBackups, c.isDedicatedToBackups = isSwitchedOn(backupExternalEnv), isSwitchedOn(backupDedicatedEnv)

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
func (n *Node) startBackups(ctx context.Context) error {
	if err := os.RemoveAll(n.stagingDir()); err != nil { // left by a process that was killed
		return err
	}
	c := n.cfg.Backup
	if !n.cfg.schedulesBackups() {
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

	var endBackups context.CancelFunc
	n.backupsEnded, endBackups = context.WithCancel(context.WithoutCancel(ctx))
	n.push("backups for other nodes", func(context.Context) error { endBackups(); return nil })

	n.schedule.Store(s)
	n.spawn("backups", s.Run)
	return n.metrics.Backups(c.Every, s.Status)
}

// runBackupForPeer serves "granary backup run" for a node that schedules no backups.
func (n *Node) runBackupForPeer(ctx context.Context, req *v1.RunBackupRequest) *nodev1.BackupOutcome {
	notRunning := &nodev1.BackupOutcome{Error: grain.ErrorCodec{}.Encode(apierror.Errorf(
		apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"Node %s, which writes the backups, is starting or stopping. Try again.", n.cfg.Node))}

	// Other nodes can call before the start has finished. The schedule is among its last steps.
	if n.schedule.Load() == nil {
		return notRunning
	}

	// A stopping node waits for the calls of other nodes, and a backup may take hours.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.backupsEnded, cancel)()

	result, err := n.backups().Run(ctx, req.GetFull())
	switch {
	case err == nil:
		return &nodev1.BackupOutcome{Result: result}
	case ctx.Err() != nil:
		return notRunning
	}
	return &nodev1.BackupOutcome{Error: grain.ErrorCodec{}.Encode(err)}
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
	b := &storeops.Backups{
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

	if n.cfg.isCluster() {
		b.RunElsewhere = n.clusterOps.RunBackup
	}
	return b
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
