//go:build !unix

package setup

import "io/fs"

// belongsToAnotherUser returns false: this platform has no numeric file owners.
func belongsToAnotherUser(fs.FileInfo) bool { return false }
