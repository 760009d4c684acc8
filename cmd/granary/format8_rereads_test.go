//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// rereads is the prefix of a data directory of the seventh release, whose documents the eighth has read again.
const rereads = eighth + "rereads-"

// K10: the eighth release's rereads keep their results, and the documents that it has left stay outdated.
func TestEighthReleasesRereadsAreKept_I5_K10(t *testing.T) {
	if *makeWith != "" {
		makeRereads(t, binary(*makeWith))
	}
	s := openFolderOf(t, currentVersion, rereads)

	s.compare(rereads + "folder")
	if doc := s.run("acme", "doc", "get", "site", "opening"); !strings.Contains(doc, "outdated") {
		t.Errorf("a document that was not read again is not outdated:\n%s", doc)
	}
	s.run("acme", "audit", "verify")
}

func makeRereads(t *testing.T, old program) {
	dir := t.TempDir()
	unpack(t, seventh+"folder.tar.zst", dir)

	m := &fixtureBuilder{}
	m.server = serve(t, old, filepath.Join(dir, "dev-key"), "--dev", "--data", dir)
	m.run("acme", "doc", "reprocess", "mill", "--outdated", "--yes", "--wait")
	m.ask("acme", "doc", "get", "mill", "harvest", "--json")
	m.ask("acme", "doc", "text", "mill", "harvest")
	m.end(nil)

	check(t, os.RemoveAll(filepath.Join(dir, "reserve"))) // empty space, which a server recreates
	write(t, rereads+"folder.tar.zst", pack(t, dir))
	saveQuestions(openFolderOf(t, old, rereads), rereads+"folder", m.list, changingFields...)
}
