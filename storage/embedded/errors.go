package embedded

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"unicode/utf8"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"granary.dev/granary/internal/domain/storeapi"
)

// maxKey bounds every identifier that becomes part of a key, in bytes.
const maxKey = 1024

// classify maps a driver error to a storeapi error. Context errors are returned unchanged.
func classify(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	}
	switch sqliteCode(err) {
	case sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB:
		return fmt.Errorf("%w: %w", storeapi.ErrCorrupt, err)
	case sqlite3.SQLITE_FULL:
		return fmt.Errorf("%w: %w", storeapi.ErrFull, err)
	}
	return fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
}

// sqliteCode returns the primary result code of an SQLite error, or 0 for any other error.
func sqliteCode(err error) int {
	if e, ok := errors.AsType[*sqlite.Error](err); ok {
		return e.Code() & 0xff
	}
	return 0
}

// fileError maps a file system error to a storeapi error.
func fileError(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w", storeapi.ErrFull, err)
	}
	return fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
}

// commitError maps a failed COMMIT to a storeapi error. SQLite writes the commit frame last, so a transaction
// that hit a full disk has certainly not committed. Any other failure of a write or fsync may have left the
// transaction in the WAL, where only crash recovery would revive it. It is in doubt until the next successful
// commit, such as the owner's re-acquisition, overwrites it.
func commitError(err error) error {
	if sqliteCode(err) == sqlite3.SQLITE_FULL {
		return fmt.Errorf("%w: %w", storeapi.ErrFull, err)
	}
	return fmt.Errorf("%w: %w", storeapi.ErrInDoubt, err)
}

// checkKeys takes name and value pairs, and rejects identifiers that not every store can keep and distinguish:
// empty or very long ones, invalid UTF-8, and NUL.
func checkKeys(pairs ...string) error {
	for i := 0; i+1 < len(pairs); i += 2 {
		name, v := pairs[i], pairs[i+1]
		switch {
		case v == "":
			return fmt.Errorf("embedded: %s is empty", name)
		case len(v) > maxKey:
			return fmt.Errorf("embedded: %s is longer than %d bytes", name, maxKey)
		case !utf8.ValidString(v) || strings.IndexByte(v, 0) >= 0:
			return fmt.Errorf("embedded: %s is not valid text", name)
		}
	}
	return nil
}

func checkIdentity(id storeapi.Identity) error {
	return checkKeys("tenant", id.Tenant, "kind", id.Kind, "id", id.ID)
}

func checkScope(s storeapi.Scope) error {
	return checkKeys("tenant", s.Tenant, "uid", s.UID)
}
