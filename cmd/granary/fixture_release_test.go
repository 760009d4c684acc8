//go:build unix

package main

import (
	"bytes"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/webdav"

	"granary.dev/granary/internal/testkit/testsize"
)

// releaseFixtures describes the fixtures of a release that has backups: the third, and each later one.
type releaseFixtures struct {
	prefix string
	// fill populates a store, and returns its running server with questions about it. dav is a WebDAV server's URL.
	fill func(dav string, start func() *server) *fixtureBuilder
	// ask records the questions that an exported tenant can answer too.
	ask func(*recorder)
	// hasIncremental reports whether the release wrote incremental backups.
	hasIncremental bool
	// origins are those of further services that a tenant connects to while the fixtures are written.
	origins []string
	// config returns further settings for the servers that write the fixtures. It may be nil.
	config func() string
	// check tests what recorded responses cannot show, in the fixture with a name. It may be nil.
	check func(t *testing.T, s *server, prefix, fixture string)
}

// changingFields are the fields of responses that later versions may word or compute differently.
var changingFields = []string{"message", "doubtful", "snippetHtml"}

// test opens each fixture with the current code, compares its responses with the release's, and writes to it.
func (r releaseFixtures) test(t *testing.T) {
	testsize.Large(t)
	if *makeWith != "" {
		r.makeFolder(t, binary(*makeWith))
		r.makeDatabase(t, binary(*makeWith))
	}

	fixtures := map[string]openFunc{
		"folder":   r.openFolder,
		"database": r.openDatabase,
		"archive":  r.openArchive,
		"backup":   r.openBackup,
	}
	if r.hasIncremental {
		fixtures["incremental"] = r.openIncremental
	}

	for name, open := range fixtures {
		t.Run(name, func(t *testing.T) {
			s := open(t, currentVersion)
			s.compare(r.prefix + name)
			s.checkAccessRules()
			if r.check != nil {
				r.check(t, s, r.prefix, name)
			}

			s.run("acme", "doc", "add", "handbook", zipFile(t, "The canteen opens at one."), "--id", "pack", "--wait")
			s.finds("handbook", "canteen", "at one")

			s.run("acme", "doc", "delete", "handbook", "pack")
			s.await("the deletion of the members", func() bool {
				return !strings.Contains(s.run("acme", "doc", "list", "handbook"), "pay.md")
			})
			s.run("acme", "audit", "verify")
		})
	}
}

func (r releaseFixtures) path(name string) string { return filepath.Join(fixtures, r.prefix, name) }

func (r releaseFixtures) openFolder(t testing.TB, p program) *server {
	return openFolderOf(t, p, r.prefix)
}

func (r releaseFixtures) openDatabase(t testing.TB, p program) *server {
	return openDatabaseOf(t, p, r.prefix)
}

// openArchive imports the exported tenant.
func (r releaseFixtures) openArchive(t testing.TB, p program) *server {
	dir := t.TempDir()
	s := serve(t, p, filepath.Join(dir, "dev-key"), "--dev", "--data", dir)

	s.feed("acme", r.path("tenant.tar.zst"), "tenant", "import")
	s.settle()
	return s
}

func (r releaseFixtures) openBackup(t testing.TB, p program) *server {
	return r.restore(t, p, r.path("granary.backup"))
}

// openIncremental restores the newest backup of the backup directory.
func (r releaseFixtures) openIncremental(t testing.TB, p program) *server {
	dir := t.TempDir()
	unpack(t, r.prefix+"incremental.tar.zst", dir)

	backups, err := filepath.Glob(filepath.Join(dir, "*.backup"))
	if err != nil || len(backups) == 0 {
		t.Fatalf("the fixture has no backup: %v", err)
	}
	return r.restore(t, p, slices.Max(backups))
}

// restore restores a backup of the database into an empty data directory, and serves it.
func (r releaseFixtures) restore(t testing.TB, p program, backup string) *server {
	dir := t.TempDir()
	runOffline(t, p, "backup", "restore", backup, "--master-key-file", r.path("master-key"), "--data", dir)

	check(t, os.WriteFile(filepath.Join(dir, "master-key"), read(t, r.prefix+"master-key"), 0o600))
	return serve(t, p, filepath.Join(dir, "dev-key"), "--dev", "--data", dir)
}

// runOffline runs a command that needs no server.
func runOffline(t testing.TB, p program, args ...string) {
	t.Helper()

	var out bytes.Buffer
	if code := p(t.Context(), nil, nil, &out, &out, args...); code != 0 {
		t.Fatalf("%s: exit code %d: %s", strings.Join(args, " "), code, &out)
	}
}

// serveWebDAV serves one document, and returns its URL.
func serveWebDAV(t *testing.T) string {
	share := t.TempDir()
	text := "---\nteam: ops\n---\nRotate the signing key on Mondays."
	check(t, os.WriteFile(filepath.Join(share, "keys.md"), []byte(text), 0o600))

	dav := httptest.NewServer(&webdav.Handler{FileSystem: webdav.Dir(share), LockSystem: webdav.NewMemLS()})
	t.Cleanup(dav.Close)
	return dav.URL
}

// startServices starts what the release's server connects to, and returns the WebDAV URL and its configuration.
func (r releaseFixtures) startServices(t *testing.T) (dav, config string) {
	dav = serveWebDAV(t)
	origins := strings.Join(append([]string{dav}, r.origins...), ", ")
	ports := strings.ReplaceAll(origins, "http://127.0.0.1:", "")

	config = "fetch: {allow_networks: [127.0.0.1/32], ports: [" + ports + "]}\n"
	if r.config != nil {
		config += r.config()
	}
	return dav, config
}

func (r releaseFixtures) saveCredentials(m *fixtureBuilder, store string) {
	if m.member != nil {
		write(m.t, r.prefix+store+"-member.json", m.member)
	}
}

// makeFolder saves the data directory of a server that was killed.
func (r releaseFixtures) makeFolder(t *testing.T, old program) {
	dav, config := r.startServices(t)
	dir := t.TempDir()
	file := filepath.Join(t.TempDir(), "dav.yaml")
	check(t, os.WriteFile(file, []byte(config), 0o600))

	m := r.fill(dav, func() *server {
		return serve(t, old, filepath.Join(dir, "dev-key"), "--dev", "--data", dir, "--config", file)
	})
	m.end(errKill)
	r.saveCredentials(m, "folder")

	check(t, os.RemoveAll(filepath.Join(dir, "reserve"))) // empty space, which a server recreates
	write(t, r.prefix+"folder.tar.zst", pack(t, dir))
	saveQuestions(r.openFolder(t, old), r.prefix+"folder", m.list, changingFields...)
}

// makeDatabase saves a dump of a PostgreSQL store, its backups, and an export of its tenant.
func (r releaseFixtures) makeDatabase(t *testing.T, old program) {
	dav, config := r.startServices(t)
	backups := t.TempDir()
	if r.hasIncremental {
		config += "backup: {directory: " + backups + ", incremental: true}\n"
	}

	keys := t.TempDir()
	url := pg.EmptyDatabase(t)
	runOffline(t, old, "master-key", "new", filepath.Join(keys, "master-key"))

	m := r.fill(dav, func() *server { return serveDatabase(t, old, url, keys, config) })
	m.run(asOperator, "backup", "create", r.path("granary.backup"))
	if r.hasIncremental {
		m.run(asOperator, "backup", "run")
	}
	check(t, os.WriteFile(r.path("tenant.tar.zst"), []byte(m.run("acme", "tenant", "export")), 0o644))
	m.end(nil)
	r.saveCredentials(m, "database")
	dumpDatabase(t, r.prefix, url, keys)

	saveQuestions(r.openDatabase(t, old), r.prefix+"database", slices.Clone(m.list), changingFields...)
	saveQuestions(r.openBackup(t, old), r.prefix+"backup", slices.Clone(m.list), changingFields...)
	if r.hasIncremental {
		write(t, r.prefix+"incremental.tar.zst", pack(t, backups))
		saveQuestions(r.openIncremental(t, old), r.prefix+"incremental", m.list, changingFields...)
	}

	// An import parses and chunks the documents again, which later versions may do differently.
	imported := recorder{server: r.openArchive(t, old)}
	r.ask(&imported)
	recomputed := []string{"revision", "chunkCount", "embeddedChunkCount", "chunks", "readerVersion"}
	omit := slices.Concat(changingFields, recomputed)
	saveQuestions(r.openArchive(t, old), r.prefix+"archive", imported.list, omit...)
}
