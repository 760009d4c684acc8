//go:build !consoledev

package console

import (
	"embed"
	"io/fs"
)

//go:embed all:dist
var dist embed.FS

// built has the folder dist.
func built() fs.FS { return dist }
