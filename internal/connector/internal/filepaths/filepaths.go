// Package filepaths applies the rules for local folders, see package sources, to the paths of remote files.
package filepaths

import (
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/client/sources"
)

// SkipsFolder reports whether a folder is left out with all that it contains.
func SkipsFolder(name string) bool {
	return strings.HasPrefix(name, ".") || name == "node_modules" || sources.IsSystem(name)
}

// Skips reports whether the file at a relative path is left out. recordings is connector.Config.Recordings.
func Skips(path string, recordings []string) bool {
	for name := range strings.SplitSeq(path, "/") {
		if SkipsFolder(name) {
			return true
		}
	}
	return sources.Unsupported(path) && !slices.Contains(recordings, strings.ToLower(filepath.Ext(path)))
}

// ID returns the id of a file that is known only by its path. Unlike [Display], it keeps apart paths that
// differ only in their encoding.
func ID(path string) string { return sources.EscapePath(path) }

// Display returns a path as people type it.
func Display(path string) string { return sources.Normalize(path) }

// Escape converts a relative path to that of a URL, with a leading slash.
func Escape(path string) string {
	var b strings.Builder
	for segment := range strings.SplitSeq(path, "/") {
		b.WriteString("/" + url.PathEscape(segment))
	}
	return b.String()
}

// Join appends a name to a displayed path. Services with ids allow slashes in names, which become U+2215.
func Join(folder, name string) string {
	return strings.TrimPrefix(folder+"/"+Display(strings.ReplaceAll(name, "/", "\u2215")), "/")
}
