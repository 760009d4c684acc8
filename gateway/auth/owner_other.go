//go:build !unix

package auth

import "io/fs"

// ownerOf returns -1: this platform has no numeric file owners.
func ownerOf(fs.FileInfo) int { return -1 }
