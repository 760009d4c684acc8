//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// An archive with folder rules and without verified answers has a version of its own, which the tenant's lacks.
func TestEighthReleasesFolderRulesAreImported_I5_M10(t *testing.T) {
	archive := filepath.Join(fixtures, eighth, "folders.tar.zst")
	start := func(p program) *server {
		dir := t.TempDir()
		return serve(t, p, filepath.Join(dir, "dev-key"), "--dev", "--data", dir)
	}

	if *makeWith != "" {
		m := &fixtureBuilder{}
		m.server = start(binary(*makeWith))
		m.addFolders()
		check(t, os.WriteFile(archive, []byte(m.run("acme", "kb", "export", "staff")), 0o644))
		m.end(nil)
	}

	s := start(currentVersion)
	s.run("acme", "group", "set", "hr", "user:u1")
	s.feed("acme", archive, "kb", "import", "staff")
	s.settle()

	for user, want := range map[string]bool{"u1": true, "u3": false} {
		hits := s.run("acme", "search", "staff", "bonus", "--mode", "keyword", "--as-user", user)
		if found := strings.Contains(hits, "May"); found != want {
			t.Errorf("%s finds the document of the restricted folder: %t", user, found)
		}
	}
}
