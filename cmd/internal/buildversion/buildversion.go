// Package buildversion names the version of the running program, for the CLI and the server alike.
//
// Go derives a version from git tags, and calls a build without any v0.0.0. Such a build is named after the newest
// release in its source code instead. Builds of different commits keep different versions, because nodes share
// caches and work only within one version.
package buildversion

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// release is the newest release in CHANGELOG.md. A test compares the two.
const release = "v0.8.0"

// Current returns the version of this program.
func Current() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return Of(info)
}

// Of returns the version of a build: Go's if it comes from a tag, or else one like v0.8.0+20270104115401.g4a83cba63e5c.
func Of(info *debug.BuildInfo) string {
	version := ModuleVersion(info)
	if version == "" || version == "(devel)" || version == "v0.0.0" {
		return release + "+devel"
	}

	commit, isUntagged := strings.CutPrefix(version, "v0.0.0-")
	if !isUntagged {
		return version
	}

	// As in git describe, the g keeps a hash of digits from being read as a number.
	return release + "+" + strings.NewReplacer("-", ".g", "+", ".").Replace(commit)
}

// ModuleVersion returns the version that Go has recorded for Granary's module. That is a dependency, not the main
// module, if the program was installed through another module.
func ModuleVersion(info *debug.BuildInfo) string {
	for _, m := range info.Deps {
		if m.Path != "granary.dev/granary" {
			continue
		}
		if m.Replace != nil {
			return cmp.Or(m.Replace.Version, m.Version)
		}
		return m.Version
	}
	return info.Main.Version
}
