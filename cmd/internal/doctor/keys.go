package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"granary.dev/granary/cmd/internal/nodekeys"
	"granary.dev/granary/storage/sealed"
)

// MasterKey checks that a start would find the master key of the stored data.
func MasterKey(store *Store, source nodekeys.MasterSource) Check {
	const fix = "Configure the master key that the data was encrypted with; see docs/concepts/encryption.md."

	return Probe("keys", "master key", fix, func(ctx context.Context) error {
		// If the store cannot be read, the key is checked as for a new one.
		state, _ := store.State(ctx)
		keys := &sealed.DryRunKeys{State: state}

		master, err := source.DryRun(ctx, keys, store.DevMasterKey)
		if err != nil {
			return err
		}
		return keys.Check(ctx, master)
	})
}

// KeyFile is a configured file with a signing key.
type KeyFile struct {
	Setting     string
	Path        string
	IsGenerated bool   // a start generates the key if it is missing
	CreatedDir  string // the clean path of a directory that a start creates before that, if any
}

// SigningKey checks that a start could load or generate a key. It calls load only for a file that is not missing.
func SigningKey(file KeyFile, load func(path string) error) Check {
	fix := "Restore the key, or correct " + file.Setting + " and the file's permissions."

	return Probe("keys", file.Setting, fix, func(context.Context) error {
		switch _, err := os.Stat(file.Path); {
		case !errors.Is(err, fs.ErrNotExist):
			return load(file.Path)
		case file.IsGenerated:
			return file.checkCreatable()
		}
		return fmt.Errorf("%s does not exist", file.Path)
	})
}

func (f KeyFile) checkCreatable() error {
	dir := filepath.Dir(f.Path)
	if dir == f.CreatedDir {
		return nil
	}

	if err := CheckWritable(dir); err != nil {
		return fmt.Errorf("%s does not exist, and cannot be created: %w", f.Path, err)
	}
	return nil
}
