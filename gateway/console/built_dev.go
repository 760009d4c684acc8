//go:build consoledev

package console

import (
	"io/fs"
	"os"
)

// built has the folder dist. Who works on the console gets it from the disk, below the folder that
// the server runs in, and so need not build the server again.
func built() fs.FS { return os.DirFS("build/console") }
