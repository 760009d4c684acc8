package cmdutil

import "granary.dev/granary/internal/s3"

// ServerConfig is what the backup commands take from a server's configuration file. A field is empty if the file does
// not have the setting.
type ServerConfig struct {
	Data            string
	BackupDirectory string
	// NewBackupClient completes cfg with the address and the access key that the server uses for backups.
	NewBackupClient func(cfg s3.Config) (*s3.Client, error)

	// MasterKeyFile can also be the file that a single server has generated in Data.
	MasterKeyFile     string
	KMSURI, KMSHelper string

	// Store is a URL that may contain a password.
	Store                        string
	StoreFile, StorePasswordFile string
}
