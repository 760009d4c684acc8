// Package embeddedtest gives tests data folders of the embedded store that are already migrated. The migrations
// run once per process, and each folder starts with a copy of the result. The migrations themselves are tested
// in storage/embedded.
package embeddedtest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"granary.dev/granary/storage/embedded"
)

// file is the database, the only file that the migrations create.
const file = "granary.db"

// Folder creates a migrated data folder that is removed when the test ends.
func Folder(t testing.TB) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	if err := Fill(dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Fill turns dir into a migrated data folder. It must not contain a database.
func Fill(dir string) error {
	database, err := migrated()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(dir, file), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(database)
	return errors.Join(err, f.Close(), CreateSparseReserve(dir))
}

// CreateSparseReserve creates the store's disk reserve as a sparse file, which the store accepts. Allocating and freeing the
// real 64 MiB costs 40 ms of CPU, and tests open hundreds of stores. Tests of full disks must not use it.
func CreateSparseReserve(dir string) error {
	path, size := embedded.Reserve(dir)
	return errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, size))
}

// migrated is the database of a store that was opened and closed.
var migrated = sync.OnceValues(func() (database []byte, err error) {
	dir, err := os.MkdirTemp("", "granary-template-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	s, err := embedded.Open(context.Background(), embedded.Config{Dir: dir})
	if err != nil {
		return nil, err
	}
	if err := s.Close(); err != nil {
		return nil, err
	}
	return os.ReadFile(filepath.Join(dir, file))
})
