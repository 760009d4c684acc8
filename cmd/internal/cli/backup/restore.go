package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/reload"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/sealed"
)

// keyFlags locate the master key of a backup.
type keyFlags struct {
	file, kmsURI, kmsHelper string
	text                    sealed.Secret // the key itself, set by keyring
	isConfigured            bool          // the key is that of the server's configuration
}

func addKeyFlags(cmd *cobra.Command) *keyFlags {
	k := &keyFlags{}
	f := cmd.Flags()
	f.StringVar(&k.file, "master-key-file", "",
		"file with the master key that the server had at the time of the backup (default: $GRANARY_MASTER_KEY)")
	f.StringVar(&k.kmsURI, "kms-uri", "", "KMS key that wraps the master key, if the server used encryption.kms_uri")
	f.StringVar(&k.kmsHelper, "kms-helper", "", "program that calls the KMS (default: granary-kms)")
	return k
}

// keyring returns nil if no key is given.
func (k *keyFlags) keyring(server *serverConfig) (keys *sealed.BackupKeyring, err error) {
	k.text = sealed.Secret(server.env.Getenv("GRANARY_MASTER_KEY"))

	source := "--master-key-file"
	if k.file == "" && k.kmsURI == "" && len(k.text) == 0 {
		cfg, err := server.read()
		if err != nil {
			return nil, err
		}
		k.file, k.kmsURI, k.kmsHelper = cfg.MasterKeyFile, cfg.KMSURI, cmp.Or(k.kmsHelper, cfg.KMSHelper)
		k.isConfigured = true
		source = "read the master key of " + server.path()
	}

	switch {
	case k.file != "" && k.kmsURI != "":
		return nil, cmdutil.Usagef("--master-key-file and --kms-uri are mutually exclusive")
	case k.kmsURI != "":
		k.text = nil
		return &sealed.BackupKeyring{
			KMS: sealed.HelperKMS{Program: sealed.FindKMSHelper(k.kmsHelper), URI: k.kmsURI},
		}, nil
	case k.file != "":
		if k.text, err = os.ReadFile(k.file); err != nil {
			return nil, fmt.Errorf("%s: %w", source, err)
		}
	case len(k.text) == 0:
		return nil, nil
	}

	master, err := sealed.FixedMaster(k.text)
	return &sealed.BackupKeyring{Master: master}, err
}

// restoreOptions are the arguments of granary backup restore.
type restoreOptions struct {
	server         *serverConfig
	file           backupLocation
	key            *keyFlags
	keys           *sealed.BackupKeyring // nil if no key is given
	data, store    string
	storeFile      string
	passwordFile   string
	tenant, kb, as string
	bringBack      []string
	ledger         string
	dryRun         bool
}

func newRestoreCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithCredentialFlags(&cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a whole backup, or one tenant or knowledge base",
		Long: `Restores without parsing or embedding again. The whole file is verified before anything changes.

With --data or --store, restores everything into an empty data directory or PostgreSQL database, on
which no server may be running. This needs the master key. The result is a new cluster that is
paused until you run "granary cluster resume".

With --tenant or --kb, restores only that into a running server. This needs an operator token, and
the master key only for another target tenant, or if the server does not have it. Nothing is
overwritten: if the name is in use, choose another with --as.

A running server keeps erased and revoked what it has erased and revoked since the backup, and the
restore lists it. A full restore undoes these changes. It lists them from the newest ledger or
backup in FILE's folder, and you decide whether to repeat them with "granary backup replay".` + configHelp + `
Without --data, --store, --tenant and --kb, the target is that server's database or data directory.` + bucketHelp,
		Example: `  granary backup restore granary.backup --master-key-file master.key --data /var/lib/granary
  granary backup restore granary.backup --master-key-file master.key --store postgres://granary@db/granary
  granary backup restore granary-5e0c91d2-20270104T060000Z.backup --config /etc/granary/granary.yaml
  granary backup restore granary.backup --tenant acme
  granary backup restore granary.backup --tenant acme --kb handbook --as handbook-monday`,
		Args: cmdutil.ExactArgs("FILE"),
	}, cmdutil.OperatorCredential())
	o := &restoreOptions{key: addKeyFlags(cmd), server: &serverConfig{env: a.Env}}
	o.server.addFlag(cmd, "the backups' folder, the master key and the store")
	f := cmd.Flags()
	f.StringVar(&o.store, "store", "", "URL of the empty PostgreSQL database to restore into (default: $GRANARY_STORE)")
	f.StringVar(&o.storeFile, "store-file", "",
		"file with that URL; overrides $GRANARY_STORE (default: $GRANARY_STORE_FILE)")
	f.StringVar(&o.passwordFile, "store-password-file", "",
		"file with the database's password, which replaces the URL's")
	f.StringVar(&o.tenant, "tenant", "", "restore only this tenant, or look for --kb in it")
	f.StringVar(&o.kb, "kb", "", "restore only this knowledge base")
	f.StringVar(&o.as, "as", "",
		"new name of the tenant, or with --kb of the knowledge base; TENANT/NAME selects another tenant")
	f.StringArrayVar(&o.bringBack, "bring-back", nil,
		"restore this `item` although it was erased or revoked since the backup, or * for all; repeatable")
	f.StringVar(&o.ledger, "ledger", "",
		"newer ledger or backup `file` to compare a full restore with, or none (default: the newest beside FILE)")
	f.BoolVar(&o.dryRun, "dry-run", false, "only list what a full restore would bring back; needs no target")
	data := cmd.PersistentFlags().Lookup("data")
	data.Usage, data.DefValue = "empty data directory to restore into; with --tenant or --kb, that of a development server, to read its token", ""
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := o.open(args[0]); err != nil {
			return err
		}
		if data.Changed {
			o.data = a.Flags.DataDir
		}
		if o.tenant == "" && o.kb == "" {
			return a.RunLocal(func(ctx context.Context, out *output.Printer, _ []string) error {
				return backupFailure(restoreAll(ctx, a, out, o))
			})(cmd, args)
		}
		if o.storeFile != "" || o.passwordFile != "" {
			return cmdutil.Usagef("--store-file and --store-password-file cannot be combined with --tenant or --kb")
		}
		if o.dryRun || o.ledger != "" {
			return cmdutil.Usagef("--dry-run and --ledger are for a full restore, without --tenant and --kb")
		}
		return a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			return backupFailure(restorePart(ctx, s, out, o))
		})(cmd, args)
	}
	return cmd
}

// open locates the backup and reads the master key.
func (o *restoreOptions) open(name string) (err error) {
	if o.file, err = o.server.find(name); err != nil {
		return err
	}
	if info, err := os.Stat(o.file.name); name == "-" || err == nil && !info.Mode().IsRegular() {
		return cmdutil.Usagef("FILE must be a regular file, because it is read twice")
	}
	o.keys, err = o.key.keyring(o.server)
	return backupFailure(err)
}

// defaultTarget chooses the store of the server's configuration, unless a flag or a variable names a target.
func (o *restoreOptions) defaultTarget(out *output.Printer) error {
	if o.data != "" || o.store != "" || o.storeFile != "" || o.dryRun {
		return nil
	}
	cfg, err := o.server.read()
	if err != nil {
		return err
	}

	inVariable := o.server.env.Getenv("GRANARY_STORE")+o.server.env.Getenv("GRANARY_STORE_FILE") != ""
	inFile := cfg.Store != "" || cfg.StoreFile != ""
	switch {
	case inVariable && inFile:
		// A drill names another database this way, which must not get the password of the configured one.
		out.Notef("the target is the database in GRANARY_STORE or GRANARY_STORE_FILE, not that of %s", o.server.path())
	case inVariable, inFile:
		o.store, o.storeFile = cfg.Store, cfg.StoreFile
		o.passwordFile = cmp.Or(o.passwordFile, cfg.StorePasswordFile)
	case cfg.Data != "":
		o.data = cfg.Data
		out.Notef("%s names no database, so the target is its data directory, %s", o.server.path(), o.data)
	}
	return nil
}

// readStore finds the database's URL and password, with the same precedence as the server.
func (o *restoreOptions) readStore(env cmdutil.Env) (database postgres.Config, err error) {
	file := o.storeFile
	switch {
	case o.store != "":
		file = ""
	case o.data == "" && !o.dryRun:
		o.store, file = env.Getenv("GRANARY_STORE"), cmp.Or(file, env.Getenv("GRANARY_STORE_FILE"))
	}

	if file != "" {
		if o.store, err = reload.ReadSecretFile(file); err != nil {
			return database, fmt.Errorf("read the database's URL: %w", err)
		}
		if o.store == "" {
			return database, fmt.Errorf("read the database's URL: %s is empty", file)
		}
	}
	database.URL = postgres.Secret(o.store)

	if o.passwordFile != "" {
		password, err := reload.ReadSecretFile(o.passwordFile)
		if err != nil {
			return database, fmt.Errorf("--store-password-file: %w", err)
		}
		database.Login = func() (postgres.Secret, postgres.Secret) { return "", postgres.Secret(password) }
	}
	return database, nil
}

func (o *restoreOptions) checkForFullRestore() error {
	switch {
	case len(o.bringBack) > 0:
		return cmdutil.Usagef("--bring-back requires --tenant or --kb")
	case o.as != "":
		return cmdutil.Usagef("--as requires --tenant or --kb")
	case backup.CheckLocalPath(o.data) != nil:
		return cmdutil.Usagef("--data must be a local directory; for a database, use --store")
	case o.data != "" && o.store != "", o.data == "" && o.store == "" && !o.dryRun:
		return cmdutil.Usagef(
			"name one target: --data DIR or --store URL for everything, or --tenant or --kb for a running server",
		)
	case o.keys == nil:
		return cmdutil.Usagef("--master-key-file or --kms-uri is required")
	}
	return nil
}

// restoreAll restores into an empty store.
func restoreAll(ctx context.Context, a *cmdutil.App, out *output.Printer, o *restoreOptions) error {
	if err := o.defaultTarget(out); err != nil {
		return err
	}
	database, err := o.readStore(a.Env)
	if err == nil {
		err = o.checkForFullRestore()
	}
	if err != nil {
		return err
	}

	if o.data != "" {
		err = embedded.CheckEmpty(o.data)
	} else if o.store != "" {
		err = postgres.CheckEmpty(ctx, database)
	}
	if err != nil {
		return err
	}

	summary, err := verifyFile(ctx, out, o.file, o.keys)
	if err != nil {
		return err
	}
	if summary.Ledger {
		return backup.ErrLedger
	}

	// The comparison comes first, so that the store never exists without its result.
	revived, err := o.compare(ctx, comparer{out, o.file, summary, o.keys, o.server.tempDir(o.data)})
	if err != nil {
		return err
	}
	if o.dryRun {
		defer revived.print(out, true)
		return printRestored(out, summary, revived, "the backup is intact; nothing was restored")
	}

	err = o.file.read(ctx, out, "restoring", func(r *backup.Reader) error {
		r.Expect(summary)
		if o.data != "" {
			return embedded.Restore(ctx, o.data, r, revived.revival())
		}
		return postgres.Restore(ctx, database, r, revived.revival())
	})
	if err != nil {
		return err
	}

	defer revived.print(out, false)
	return errors.Join(printRestored(out, summary, revived, "the backup is restored"), o.finish(out, summary))
}

// compare finds what the restore brings back. It fails only if the operator has named a ledger that cannot be used.
func (o *restoreOptions) compare(ctx context.Context, c comparer) (comparison, error) {
	switch o.ledger {
	case "":
		return c.withNewest(ctx), ctx.Err()
	case "none":
		return comparison{}, nil
	}

	file, err := o.server.find(o.ledger)
	if err != nil {
		return comparison{}, err
	}
	result, err := c.with(ctx, file)
	if err != nil {
		return result, fmt.Errorf("--ledger: %w", err)
	}
	return result, nil
}

func printRestored(out *output.Printer, summary *backup.Summary, revived comparison, verdict string) error {
	if !out.JSON {
		return printBackupSummary(out, summary, verdict)
	}
	return out.JSONValue(struct {
		*backup.Summary
		BroughtBack comparison `json:"brought_back"`
	}{summary, revived})
}

// finish puts the master key where the original server kept it, and prints the next steps.
func (o *restoreOptions) finish(out *output.Printer, summary *backup.Summary) error {
	var err error
	keyFile := filepath.Join(o.data, "master-key")
	switch _, statErr := os.Stat(keyFile); {
	case o.key.kmsURI != "" && !o.key.isConfigured:
		out.Notef("start the server with encryption.kms_uri set to the same KMS key")
	case o.data != "" && summary.KeyInDataDirectory && len(o.key.text) > 0 && errors.Is(statErr, fs.ErrNotExist):
		err = backup.WriteFile(keyFile, func(f *os.File) error {
			_, err := f.Write(o.key.text)
			return err
		})
		out.Notef("the original server kept its master key in its data directory, so the key was copied to %s", keyFile)
	case !o.key.isConfigured:
		out.Notef("start the server with the same master key: set encryption.master_key_file or GRANARY_MASTER_KEY")
	}

	out.Notef(
		"webhooks and scheduled syncs are paused; when this server replaces the original, run: granary cluster resume",
	)
	if summary.Incremental {
		out.Notef("incremental backups have no search indexes; each knowledge base rebuilds its index on first use")
	}

	if summary.Bucket {
		out.Notef(
			"all source files are now in the database; to store them in a bucket again, run: granary cluster bucket move --to bucket",
		)
	}

	if summary.Qdrant {
		out.Notef(
			"Qdrant is not part of the backup; after resuming, run: granary cluster repair-vectors",
		)
	}

	return err
}
