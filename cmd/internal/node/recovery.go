package node

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/reload"
)

// ReadServerConfig reads a configuration file for the backup commands. It does not validate the file as a start does:
// the server may get further settings from its flags, and an unrelated missing file must not prevent a recovery.
func ReadServerConfig(file string) (cmdutil.ServerConfig, error) {
	cfg, err := ReadFile(file)
	if err != nil {
		return cmdutil.ServerConfig{}, err
	}

	c := Completed{Config: cfg, secrets: &reload.Set{}}
	c.defaultBucket()

	return cmdutil.ServerConfig{
		Data:              cfg.Data,
		BackupDirectory:   cfg.Backup.Directory,
		NewBackupClient:   c.readKeysAndNewBackupClient,
		MasterKeyFile:     cfg.masterKeyFile(),
		KMSURI:            cfg.Encryption.KMSURI,
		KMSHelper:         cfg.Encryption.KMSHelper,
		Store:             string(cfg.Store),
		StoreFile:         cfg.StoreFile,
		StorePasswordFile: cfg.StorePasswordFile,
	}, nil
}

// masterKeyFile returns the configured file, or else the one that an earlier start has generated, or "".
func (c Config) masterKeyFile() string {
	if c.Encryption.MasterKeyFile != "" || c.Encryption.KMSURI != "" || c.Data == "" {
		return c.Encryption.MasterKeyFile
	}

	generated := filepath.Join(c.Data, GeneratedMasterKeyFile)
	if _, err := os.Stat(generated); err != nil {
		return ""
	}
	return generated
}

// IdleCommand is `granary idle`. A full restore needs a container with the server's files but without a node, and the
// image has no other program that could keep one running.
func IdleCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "idle",
		Short:  "Do nothing until SIGTERM or SIGINT (keeps a container running for a restore)",
		Hidden: true,
		Args:   cobra.NoArgs,
		Run:    func(cmd *cobra.Command, _ []string) { <-cmd.Context().Done() },
	}
}
