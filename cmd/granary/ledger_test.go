//go:build unix

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A restore finds the ledger that the seventh release wrote beside its backups, and a replay repeats its erasure.
func TestSeventhReleasesLedgerIsFound_I5_M4(t *testing.T) {
	testLedger(t, seventh)
}

// The eighth release gave its ledgers another name.
func TestEighthReleasesLedgerIsFound_I5_M4(t *testing.T) {
	testLedger(t, eighth)
}

func testLedger(t *testing.T, release string) {
	if *makeWith != "" {
		makeLedger(t, binary(*makeWith), release)
	}
	backups, data := t.TempDir(), t.TempDir()
	unpack(t, release+"ledger.tar.zst", backups)
	key := filepath.Join(backups, "master-key")

	var out bytes.Buffer
	code := currentVersion(t.Context(), nil, nil, &out, &out,
		"backup", "restore", onlyFile(t, backups, "*.backup"), "--master-key-file", key, "--data", data)
	if code != 0 || !strings.Contains(out.String(), "comes back: tenants/acme/knowledgeBases/notes/documents/erased") {
		t.Fatalf("the restore exits with %d, and must name the erased document:\n%s", code, &out)
	}

	check(t, os.Rename(key, filepath.Join(data, "master-key")))
	s := serve(t, currentVersion, filepath.Join(data, "dev-key"), "--dev", "--data", data)
	s.run(asOperator, "backup", "replay", onlyFile(t, backups, "*.ledger"), "--yes")
	s.awaitErasure()
	s.run("acme", "doc", "text", "notes", "kept")
}

// makeLedger saves a backup folder with its master key. Only its ledger knows that a document was erased.
func makeLedger(t *testing.T, old program, release string) {
	backups, data, config := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "granary.yaml")
	check(t, os.WriteFile(config, []byte("backup: {keep: 1, directory: "+backups+"}"), 0o600))

	m := &fixtureBuilder{}
	m.server = serve(t, old, filepath.Join(data, "dev-key"), "--dev", "--data", data, "--config", config)
	m.run("acme", "kb", "create", "notes", "--model", "none")
	for _, id := range []string{"kept", "erased"} {
		m.add("acme", "notes", "leave-1.md", id)
	}
	m.run(asOperator, "backup", "run")
	saved := t.TempDir()
	move := func(file string) { check(t, os.Rename(file, filepath.Join(saved, filepath.Base(file)))) }
	move(onlyFile(t, backups, "*.backup"))

	// The next backup also writes a ledger, for which the schedule would take an hour.
	m.run("acme", "doc", "delete", "notes", "erased")
	m.awaitErasure()
	m.run(asOperator, "backup", "run")
	m.end(nil)

	move(onlyFile(t, backups, "*.ledger"))
	move(filepath.Join(data, "master-key"))
	write(t, release+"ledger.tar.zst", pack(t, saved))
}

func (s *server) awaitErasure() {
	s.await("the document's receipt", func() bool {
		return strings.Contains(s.run("acme", "receipt", "list", "--json"), "notes/documents/erased")
	})
}

func onlyFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(files) != 1 {
		t.Fatalf("%s matches %q: %v", pattern, files, err)
	}
	return files[0]
}
