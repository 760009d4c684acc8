//go:build unix

package main

import (
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// With -make BINARY the tests of a release's data first regenerate that data.
var makeWith = flag.String("make", "",
	"regenerate the fixtures of the test that runs, with this `binary` of their release")

func source(name string) string { return filepath.Join(fixtures, "sources", name) }

// fixtureBuilder populates a store through the command line, as users would.
type fixtureBuilder struct {
	recorder
	start func() *server // starts another server on the same store
	slow  string         // URL of a source that never responds

	member []byte // what a member needs to sign in, as JSON; nil before format 6
}

// makeFixtures regenerates all fixtures of the first release.
func makeFixtures(t *testing.T, path string) {
	old := binary(path)
	slow, config := serveHanging(t)
	makeFolder(t, old, slow, config)
	makeDatabase(t, old, slow, config)
	makeArchives(t, old)
}

func makeFolder(t *testing.T, old program, slow, config string) {
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "slow.yaml")
	check(t, os.WriteFile(file, []byte(config), 0o600))
	list := fill(t, slow, filepath.Join(dir, "master-key"), errKill, func() *server {
		return serve(t, old, filepath.Join(dir, "dev-key"), "--dev", "--data", dir, "--config", file)
	})
	write(t, "folder.tar.zst", pack(t, dir))
	recordAnswers(t, old, "folder", openFolder, list)
}

func makeDatabase(t *testing.T, old program, slow, config string) {
	dir, url := t.TempDir(), pg.EmptyDatabase(t)
	master := filepath.Join(dir, "master-key")
	if code := old(t.Context(), nil, nil, io.Discard, io.Discard, "master-key", "new", master); code != 0 {
		t.Fatalf("master-key new: %d", code)
	}
	list := fill(t, slow, master, nil, func() *server { return serveDatabase(t, old, url, dir, config) })
	dumpDatabase(t, "", url, dir)
	recordAnswers(t, old, "database", openDatabase, list)
}

// dumpDatabase saves a dump of the database, and the keys in dir, as fixtures with the prefix release.
func dumpDatabase(t *testing.T, release, url, dir string) {
	for _, key := range []string{"master-key", "signing-key"} {
		data, err := os.ReadFile(filepath.Join(dir, key))
		check(t, err)
		write(t, release+key, data)
	}
	// Remove psql's meta-commands, and settings that not all PostgreSQL versions have.
	dump, err := exec.CommandContext(
		t.Context(),
		"pg_dump",
		"--inserts",
		"--rows-per-insert=50",
		"--no-owner",
		"--no-privileges",
		url,
	).Output()
	check(t, err)
	write(
		t,
		release+"database.sql.zst",
		regexp.MustCompile(`(?m)^(\\|SET transaction_timeout).*\n`).ReplaceAll(dump, nil),
	)
}

// makeArchives exports a knowledge base and a tenant.
func makeArchives(t *testing.T, old program) {
	s := openFolder(t, old)
	s.settle()
	for name, what := range map[string]string{"kb.tar.zst": "kb export handbook", "tenant.tar.zst": "tenant export"} {
		check(t, os.WriteFile(filepath.Join(fixtures, name), []byte(s.run("acme", strings.Fields(what)...)), 0o644))
	}
	s.end(nil)
	// An import parses and chunks the documents again, which later versions may do differently.
	recordAnswers(t, old, "archives", openArchives, nil, "revision", "chunkCount", "embeddedChunkCount", "chunks")
}

// recordAnswers records the first release's responses about the data that it stored.
func recordAnswers(t *testing.T, old program, name string, open openFunc, list []question, omit ...string) {
	s := open(t, old)
	s.settle()
	i := recorder{server: s, list: list}
	i.askEverything()
	s.end(nil)
	again := open(t, old)
	again.settle()
	saveQuestions(again, name, i.list, omit...)
	again.end(nil)
}

// restart stops or kills the server, and starts a new one.
func (m *fixtureBuilder) restart(cause error) {
	m.end(cause)
	m.server = m.start()
}

// fill creates every kind of data that a store can hold, and stops the server while documents are being
// processed. It returns the questions that can only be recorded during this run.
func fill(t *testing.T, slow, masterKey string, end error, start func() *server) []question {
	m := &fixtureBuilder{start: start, slow: slow}
	m.server = start()
	m.tenants()
	m.documents()
	m.run(asOperator, "cluster", "keys", "rotate", "--tenant", "acme")
	m.add("acme", "handbook", "parcels.md", "parcels")
	m.rotateMaster(masterKey)
	m.reuseTenantName()
	m.run("acme", "doc", "delete", "handbook", "minutes")
	m.run("acme", "kb", "delete", "projects", "--yes")
	m.await("two receipts", func() bool {
		return strings.Count(m.run("acme", "receipt", "list", "--json"), `"envelope"`) == 2
	})
	m.restart(nil)
	m.credentials()
	m.quarantine()
	m.run(asOperator, "tenant", "update", "acme", "--limit", "concurrent_processing=1")
	m.run("acme", "doc", "add", "tickets", m.slow+"/b.html", "--id", "second-slow")
	m.kill("second-slow", 4)
	m.run("acme", "doc", "add", "tickets", source("invoice.md"), "--id", "invoice", "--name", "invoice.md")
	m.run("acme", "doc", "add", "handbook", source("heating.md"), "--id", "heating", "--name", "heating.md")
	m.end(end)
	return m.list
}

// credentials creates an API key, idempotent requests and audit checkpoints, and records questions about them.
func (m *fixtureBuilder) credentials() {
	key := strings.TrimSpace(m.run("acme", "key", "create", "ci", "--role", "editor", "--kb", "handbook"))
	m.ask(key, "whoami", "--json")
	m.ask(key, "doc", "text", "handbook", "parcels")
	m.ask("acme", "POST", "granary.v1.KnowledgeBaseService/CreateKnowledgeBase", "fixture-1",
		`{"knowledgeBaseId": "keyed", "displayName": "Made once"}`)
	m.ask("acme", "POST", "granary.v1.AccessService/CreateWorkspace", "fixture-2",
		`{"workspaceId": "keyed", "displayName": "Made once"}`)
	m.watch("acme", "handbook", 20)
	m.ask("acme", "audit", "key")
	m.ask("acme", "receipt", "key")
	for _, as := range [][]string{{"acme"}, {"globex"}, {asOperator, "--tenant", ""}, {asOperator, "--tenant", "acme"}} {
		known := strings.TrimSpace(m.run(as[0], append([]string{"audit", "checkpoint"}, as[1:]...)...))
		m.list = append(m.list, question{As: as[0], Args: append([]string{"PROVE", known}, as[1:]...)})
	}
}

func (m *fixtureBuilder) tenants() {
	m.run(asOperator, "tenant", "create", "acme", "--display-name", "Acme", "--tier", "professional")
	m.run("acme", "tenant", "config", "--set", "retrieval.top_n=3", "--set", "chunking.target_words=80")
	m.run("acme", "workspace", "create", "people", "--display-name", "People desk")
	m.run("acme", "kb", "create", "handbook", "--workspace", "people", "--display-name", "Handbook", "--description",
		"What everybody asks", "--top", "4")
	m.run("acme", "kb", "create", "tickets", "--keep", "36500d", "--keep-from", "last-version")
	m.run("acme", "kb", "create", "projects")
	m.run("acme", "role", "grant", "editor@example.com", "editor", "--workspace", "people")
	m.run("acme", "role", "grant", "viewer@example.com", "viewer", "--kb", "handbook")
	m.run("acme", "role", "grant", "deputy@example.com", "admin")
	m.run("acme", "key", "create", "revoked")
	ids, _ := items(parseAnswer(m.run("acme", "key", "list", "--json")), "apiKeys")
	m.run("acme", "key", "revoke", ids[0])
}

// add adds a document and waits until it is processed.
func (m *fixtureBuilder) add(as, kb, file, id string, more ...string) {
	m.run(
		as,
		append(
			[]string{"doc", "add", kb, source(file), "--id", id, "--name", id + filepath.Ext(file), "--wait"},
			more...)...)
}

func (m *fixtureBuilder) documents() {
	m.add("acme", "handbook", "leave-1.md", "leave", "--meta", "team=people", "--meta", "year=2026")
	m.add("acme", "handbook", "leave-2.md", "leave", "--meta", "team=people", "--meta", "year=2027")
	m.add("acme", "handbook", "travel.html", "travel", "--expires", "2999-12-31T00:00:00Z")
	m.add("acme", "handbook", "rooms.csv", "rooms", "--meta", "team=facilities")
	m.add("acme", "handbook", "opening.json", "opening")
	m.add("acme", "handbook", "hausordnung.txt", "hausordnung")
	m.add("acme", "handbook", "parking.docx", "parking")
	m.add("acme", "handbook", "minutes.md", "minutes")
	m.add("acme", "tickets", "backup.go", "backup")
	m.add("acme", "projects", "minutes.md", "minutes")
	if _, _, code := m.try(
		"acme",
		nil,
		"doc",
		"add",
		"handbook",
		source("torn.docx"),
		"--id",
		"torn",
		"--name",
		"torn.docx",
		"--wait",
	); code != 1 {
		m.t.Fatalf("a torn file: %d", code)
	}
}

// rotateMaster changes the master key and keeps the old one, as backups need it.
func (m *fixtureBuilder) rotateMaster(file string) {
	m.run(asOperator, "master-key", "add", file)
	list := strings.Split(strings.TrimSpace(m.run(asOperator, "master-key", "list", file)), "\n")
	added, _, _ := strings.Cut(list[len(list)-1], " ")
	m.run(asOperator, "master-key", "first", file, added)
	m.run(asOperator, "cluster", "keys", "rotate-master")
}

// reuseTenantName creates a tenant, erases it, and reuses its name for a new tenant.
func (m *fixtureBuilder) reuseTenantName() {
	for _, kb := range []string{"before", "after"} {
		m.run("globex", "kb", "create", kb)
		m.add("globex", kb, "minutes.md", "minutes")
		m.run("globex", "audit", "checkpoint")
		if kb == "before" {
			m.run(asOperator, "tenant", "delete", "globex", "--undelete-for", "0", "--yes")
			m.await("the end of a tenant", func() bool {
				return strings.Contains(
					m.post(asOperator, "granary.v1.ErasureAdminService/ListTenantErasures", "", "{}"),
					"keyDestroyed",
				)
			})
		}
	}
	m.add(
		"globex",
		"after",
		"fire.pdf",
		"fire",
	) // not in the archives: an import would take seconds to start the PDF engine
}

// quarantine gets a document quarantined, by killing the server five times while it is processed.
func (m *fixtureBuilder) quarantine() {
	m.run("acme", "doc", "add", "tickets", m.slow+"/a.html", "--id", "slow")
	m.kill("slow", 5)
	m.await("the quarantine", func() bool {
		return strings.Contains(m.run("acme", "doc", "list", "tickets", "--json"), "QUARANTINED")
	})
}

// kill kills the server the given number of times, each time during another attempt to process doc.
func (m *fixtureBuilder) kill(doc string, times int) {
	for run := range times {
		m.await("another run", func() bool {
			got, _ := parseAnswer(m.run("acme", "doc", "get", "tickets", doc, "--json")).(map[string]any)["document"].(map[string]any)
			return got["state"] == "DOCUMENT_STATE_FETCHING" && got["attempts"] == float64(run+1)
		})
		m.restart(errKill)
	}
}

func (s *server) await(what string, there func() bool) {
	s.t.Helper()
	for end := time.Now().Add(time.Minute); !there(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("%s: not within a minute", what)
		}
	}
}

// serveHanging starts a web server that never responds. It returns its URL, and a configuration that allows
// fetching from it.
func serveHanging(t testing.TB) (url, config string) {
	over := make(chan struct{})
	web := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
		case <-over:
		}
	}))
	t.Cleanup(func() { close(over); web.Close() })
	_, port, err := net.SplitHostPort(web.Listener.Addr().String())
	check(t, err)
	return web.URL, fmt.Sprintf("fetch: {allow_networks: [127.0.0.0/8], ports: [%s]}\n", port)
}
