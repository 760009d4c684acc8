// Package setup implements "granary init", which prepares a data directory, new or used, for a production server.
//
// Authority: whoever can read the data directory and its master key. The command runs a node on a private loopback
// port, and adds the first admin through the API, so the usual rules apply and the audit log has the change.
//
// Invariants:
//
//   - No key and no password is replaced.
//   - The configuration file changes, and files leave the data directory, only after a node has opened the data with the
//     new keys. That node holds the directory's lock meanwhile.
//   - After a failure at any step, running the command again finishes the work.
package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/storage/embedded"
)

// run does the work of the command. The temporary node logs its errors to logs.
func run(ctx context.Context, o options, logs io.Writer) (_ *report, err error) {
	file, err := planConfig(o)
	if err != nil {
		return nil, err
	}
	cfg, err := file.complete()
	if err != nil {
		return nil, err
	}
	if err := checkDataDirectory(cfg); err != nil {
		return nil, err
	}
	if err := checkKeysOutliveContainer(file.dir()); err != nil {
		return nil, err
	}

	done := &report{config: file.path, settings: cfg.Config, hadData: embedded.Exists(cfg.Data)}
	if err := createKeys(file, cfg.Config); err != nil {
		return nil, err
	}

	n, err := node.Start(ctx, privateNode(cfg), logs)
	if err != nil {
		return nil, explainWrongMasterKey(err, cfg.Config)
	}
	defer func() { err = errors.Join(err, n.Stop(context.WithoutCancel(ctx))) }()

	if err := trustStoredAuditKey(ctx, n, cfg.Audit.KeyFile); err != nil {
		return nil, err
	}
	if done.admin, err = addAdmin(ctx, n.URL(), cfg.Config, o); err != nil {
		return nil, err
	}

	// With one tenant, nobody should have to type its id to sign in.
	if len(done.admin.otherTenants) == 0 && cfg.Auth.Passwords.DefaultTenant == "" {
		file.set("auth.passwords.default_tenant", done.admin.tenant)
	}
	if done.previousConfig, err = file.save(); err != nil {
		return nil, err
	}

	if done.movedMasterKey, err = removeCopiedMasterKey(cfg.Config); err != nil {
		return nil, err
	}
	if done.movedSigningKey, err = linkCopiedSigningKey(cfg.Config); err != nil {
		return nil, err
	}
	done.endedDevTokens, err = removeDevCredentials(cfg.Data)
	return done, err
}

// checkDataDirectory fails if this process must not touch the data.
func checkDataDirectory(cfg node.Completed) error {
	if cfg.Store != "" {
		return errors.New(
			"the configuration or GRANARY_STORE names a PostgreSQL database, but this command sets up a " +
				"single server with the embedded store; for a cluster, see docs/guides/scale-out.md",
		)
	}
	if embedded.IsLocked(cfg.Data) {
		return fmt.Errorf(
			"a server is running in %s, so nothing was changed; stop it, and run this command again",
			cfg.Data,
		)
	}

	// This happens with sudo. The server could not read the files that root would create.
	if info, err := os.Stat(cfg.Data); err == nil && belongsToAnotherUser(info) {
		return fmt.Errorf(
			"%[1]s belongs to another user; run this command as that user, who also runs the server; "+
				"if the server runs as uid %[2]d, run \"chown -R %[2]d:%[3]d\" on the directory first",
			cfg.Data, os.Geteuid(), os.Getegid(),
		)
	}
	return nil
}

// privateNode changes a configuration so that the node takes none of the server's ports, and starts no long work.
func privateNode(cfg node.Completed) node.Completed {
	cfg.Listen = "127.0.0.1:0"
	cfg.TLS = node.TLSConfig{}
	cfg.Metrics.Listen = "none"
	cfg.Backup.Directory = ""
	cfg.PullModel = false
	cfg.LogLevel, cfg.LogFormat = "error", "text"
	return cfg
}
