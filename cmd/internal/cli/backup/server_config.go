package backup

import (
	"cmp"
	"os"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/storage/backup"
)

const configVariable = "GRANARY_CONFIG"

// configHelp is for the commands that read a backup.
const configHelp = `

With --config, FILE can be a name that "granary backup list" prints, and the master key and the
bucket's settings default to those of that server.`

// serverConfig is the configuration file of --config. It supplies only what the arguments and variables leave open. It
// is read on first need, so that a broken file does not stand in the way of a command that names everything.
type serverConfig struct {
	env    cmdutil.Env
	flag   string
	cached *cmdutil.ServerConfig
}

func (s *serverConfig) addFlag(cmd *cobra.Command, supplies string) {
	cmd.Flags().StringVar(&s.flag, "config", "",
		"server's configuration `file`, for "+supplies+" (default: $"+configVariable+")")
}

// path returns "" if there is no file.
func (s *serverConfig) path() string { return cmp.Or(s.flag, s.env.Getenv(configVariable)) }

// read returns the zero value if there is no file.
func (s *serverConfig) read() (cmdutil.ServerConfig, error) {
	switch {
	case s.cached != nil:
		return *s.cached, nil
	case s.path() == "":
		return cmdutil.ServerConfig{}, nil
	case s.env.ReadServerConfig == nil:
		return cmdutil.ServerConfig{}, cmdutil.Usagef("--config needs a program that includes the server")
	}

	cfg, err := s.env.ReadServerConfig(s.path())
	if err == nil {
		s.cached = &cfg
	}
	return cfg, err
}

// openBucket returns a client for a folder of a bucket. The bucket of backup.directory is reached as the server reaches
// it. For any other, the variables come first.
func (s *serverConfig) openBucket(bucket, prefix string) (*s3.Client, error) {
	folder := s3.Config{Bucket: bucket, Prefix: prefix, SpoolDir: s.tempDir("")}

	cfg, cfgErr := s.read()
	if configured, _, ok := s3.ParseURL(cfg.BackupDirectory); ok && configured == bucket {
		return cfg.NewBackupClient(folder)
	}

	variables := backup.OwnVariables()
	if shared := backup.SharedVariables(); !variables.AreUsed(s.env.Getenv) && shared.AreUsed(s.env.Getenv) {
		variables = shared
	}
	client, err := variables.NewClient(s.env.Getenv, folder)

	switch {
	case err == nil, s.path() == "":
		return client, err
	case cfgErr != nil:
		return nil, cfgErr
	}
	return cfg.NewBackupClient(folder)
}

// tempDir returns a directory for temporary files. In a container with a read-only root, only a data directory is
// writable: the target of a restore, if there is one, or else the server's.
func (s *serverConfig) tempDir(target string) string {
	if probe, err := os.MkdirTemp("", "granary-"); err == nil {
		_ = os.Remove(probe) // it is empty
		return os.TempDir()
	}

	cfg, _ := s.read() // without it, the error of the usual directory is reported where it is used
	return cmp.Or(target, cfg.Data, os.TempDir())
}
