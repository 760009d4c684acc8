//go:build consoledev

package console

import (
	"io/fs"
	"os"
)

// built has the folder dist. Development builds read it from disk, below the working directory, so that console changes
// need no rebuild of the server.
func built() fs.FS { return os.DirFS("build/console") }
