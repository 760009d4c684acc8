//go:build unix

package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestDeniedDataDirectoryNamesTheUserAndTheFix_H4(t *testing.T) {
	fix := fmt.Sprintf("chown -R %d:%d /var/lib/granary", os.Geteuid(), os.Getegid())
	for cause, isExplained := range map[*fs.PathError]bool{
		{Op: "open", Path: "/var/lib/granary/LOCK", Err: syscall.EACCES}:     true,
		{Op: "chmod", Path: "/var/lib/granary", Err: syscall.EPERM}:          true,
		{Op: "mkdir", Path: "/var/lib", Err: syscall.EACCES}:                 true,
		{Op: "open", Path: "/var/lib/granary/LOCK", Err: syscall.EROFS}:      false,
		{Op: "open", Path: "/var/lib/granary-keys/key", Err: syscall.EACCES}: false,
	} {
		err := explainDataAccess(fmt.Errorf("start: %w", cause), "/var/lib/granary")
		if strings.Contains(err.Error(), fix) != isExplained || !errors.Is(err, cause) {
			t.Errorf("%v: got %v", cause, err)
		}
	}
}
