package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// explainDataAccess adds the fix to an error of permissions in the data directory. It is common in containers, where a
// mounted folder belongs to another user, and nothing shows which user the server runs as.
func explainDataAccess(err error, data string) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, fs.ErrPermission) || os.Geteuid() < 0 { // Windows has no uids
		return err
	}

	// A missing data directory is denied at the first of its parents that is missing too.
	isAbove := denied.Op == "mkdir" && isWithin(denied.Path, data)
	if !isWithin(data, denied.Path) && !isAbove {
		return err
	}

	return fmt.Errorf("the server runs as uid %[1]d, which cannot write to the data directory %[3]s (%[4]w); "+
		"give it to that user with \"chown -R %[1]d:%[2]d %[3]s\", or for a container, the folder that is mounted there",
		os.Geteuid(), os.Getegid(), data, err)
}

// isWithin reports whether path is dir or lies below it.
func isWithin(dir, path string) bool {
	dir, _ = filepath.Abs(dir)
	path, _ = filepath.Abs(path)
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}
