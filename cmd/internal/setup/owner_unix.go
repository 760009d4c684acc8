//go:build unix

package setup

import (
	"io/fs"
	"os"
	"syscall"
)

// belongsToAnotherUser reports whether a file's owner is not the user of this process.
func belongsToAnotherUser(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) != os.Geteuid()
}
