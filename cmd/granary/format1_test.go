//go:build unix

package main

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/pgtest"
)

// fixtures holds the data that the first release wrote; see the README there.
const fixtures = "testdata/format1"

var pg = pgtest.New(pgtest.Options{TCP: true})

func TestMain(m *testing.M) { nodetest.Main(m, pg.Close) }

// openFunc starts the given version of the server on a copy of a release's data.
type openFunc func(t testing.TB, p program) *server

// openFolder starts a server on a copy of the first release's data folder, whose server was killed.
func openFolder(t testing.TB, p program) *server { return openFolderOf(t, p, "") }

// openFolderOf is like openFolder for the release whose fixtures have the given prefix.
func openFolderOf(t testing.TB, p program, release string) *server {
	dir := t.TempDir()
	unpack(t, release+"folder.tar.zst", dir)
	db, err := sql.Open("sqlite", filepath.Join(dir, "granary.db"))
	check(t, err)
	_, err = db.ExecContext(t.Context(), `UPDATE idempotency SET expires = ?`, time.Now().Add(time.Hour).UnixMicro())
	check(t, err, db.Close())
	return serve(t, p, filepath.Join(dir, "dev-key"), "--dev", "--data", dir)
}

// openDatabase starts a node on the first release's restored database dump, with its key files.
func openDatabase(t testing.TB, p program) *server { return openDatabaseOf(t, p, "") }

// openDatabaseOf is like openDatabase for the release whose fixtures have the given prefix.
func openDatabaseOf(t testing.TB, p program, release string) *server {
	url := pg.EmptyDatabase(t)
	conn, err := pgx.Connect(t.Context(), url)
	check(t, err)
	for _, role := range []string{"granary_tenant", "granary_system"} {
		_, err := conn.Exec(
			t.Context(),
			`DO $$ BEGIN CREATE ROLE `+role+`; EXCEPTION WHEN duplicate_object THEN NULL; END $$`,
		)
		check(t, err)
	}
	_, err = conn.PgConn().Exec(t.Context(), string(read(t, release+"database.sql.zst"))).ReadAll()
	check(t, err)
	if release == "" {
		// Record a later schema version, so that the node does not have to keep a rollback possible.
		_, err = conn.Exec(t.Context(), `UPDATE public.idempotency SET expires = now() + interval '1 hour';
			INSERT INTO public.schema_sums (version, name, sum) VALUES (1000, 'later', '')`)
	}
	check(t, err, conn.Close(t.Context()))
	dir := t.TempDir()
	for _, key := range []string{"master-key", "signing-key"} {
		data, err := os.ReadFile(filepath.Join(fixtures, release+key))
		check(t, err, os.WriteFile(filepath.Join(dir, key), data, 0o600))
	}
	return serveDatabase(t, p, url, dir, "")
}

// serveDatabase starts a node on PostgreSQL, without --dev.
func serveDatabase(t testing.TB, p program, url, dir, config string) *server {
	file := filepath.Join(dir, "granary.yaml")
	check(t, os.WriteFile(file, fmt.Appendf(nil, `
node: granary
tier: professional
data: %[1]s/data
auth: {key_file: %[1]s/signing-key}
encryption: {master_key_file: %[1]s/master-key}
%[2]s`, dir, config), 0o600))
	return serve(t, p, filepath.Join(dir, "signing-key"),
		"--config", file, "--store", url, "--gossip", nodetest.FreeAddr(t), "--actors", nodetest.FreeAddr(t))
}

// openArchives imports the tenant archive into one tenant, and the knowledge base archive into another.
func openArchives(t testing.TB, p program) *server {
	dir := t.TempDir()
	s := serve(t, p, filepath.Join(dir, "dev-key"), "--dev", "--data", dir)
	s.feed("acme", filepath.Join(fixtures, "tenant.tar.zst"), "tenant", "import")
	s.feed("globex", filepath.Join(fixtures, "kb.tar.zst"), "kb", "import", "copy")
	return s
}

// The first release's data opens completely: every document with its text, chunks and vectors, and the settings,
// keys, roles, receipts and audit log. Pending documents finish, writes succeed, and its archives can be
// imported.
func TestFirstReleasesDataOpens_I5(t *testing.T) {
	testsize.Large(t)
	if *makeWith != "" {
		makeFixtures(t, *makeWith)
	}
	for name, open := range map[string]openFunc{"folder": openFolder, "database": openDatabase, "archives": openArchives} {
		t.Run(name, func(t *testing.T) {
			if name == "database" {
				testsize.Long(t) // the later releases' databases are upgraded in both tiers
			}
			s := open(t, currentVersion)
			s.settle()
			s.compare(name)
			s.findsWithoutDiacritics()
			s.awaitReindex()
			s.compare(name)
			s.checkWrites()
		})
	}
}

// settle waits until no document is being processed.
func (s *server) settle() {
	s.t.Helper()
	for _, tenant := range []string{"acme", "globex"} {
		kbs, _ := items(parseAnswer(s.run(tenant, "kb", "list", "--json")), "knowledgeBases")
		for _, kb := range kbs {
			s.await("the documents that waited in "+kb, func() bool {
				list := s.run(tenant, "doc", "list", kb, "--json")
				return !strings.Contains(list, "_QUEUED") && !strings.Contains(list, "ING\"")
			})
		}
	}
}

// compare replays the recorded questions, and compares the responses with the release's.
func (s *server) compare(name string) {
	s.t.Helper()
	var list []question
	check(s.t, json.Unmarshal(read(s.t, name+".json"), &list))
	for _, q := range list {
		q.Answer = without(q.Answer, []string{"attempts"}) // the first release counted some attempts twice
		q.Answer = without(q.Answer, []string{"score"})    // the current model recomputes the vectors
		for _, what := range missingFields("answer", q.Answer, s.answer(q)) {
			s.t.Errorf("%s\n\t%s", q, what)
		}
	}
}

// awaitReindex waits until the automatic reindex has switched searches to the current model (N1).
func (s *server) awaitReindex() {
	s.t.Helper()
	s.await("the generation of today's model", func() bool {
		k := s.run("acme", "kb", "get", "handbook", "--json")
		return strings.Contains(k, "use-multilingual-3/1") && !strings.Contains(k, "GENERATION_STATE_BUILDING") &&
			strings.Contains(
				s.run("acme", "search", "handbook", "Fahrraeder", "--json"),
				`"model":"use-multilingual-3/1"`,
			)
	})
}

// findsWithoutDiacritics searches for a word without its diacritics, which the first release did not find (K3).
func (s *server) findsWithoutDiacritics() {
	s.t.Helper()
	s.await("the index made anew", func() bool {
		return strings.Contains(
			s.run("acme", "search", "handbook", "Fahrraeder", "--mode", "keyword", "--json"),
			"Treppenhaus",
		)
	})
}

func (s *server) checkWrites() {
	s.t.Helper()
	s.run("acme", "doc", "add", "handbook", source("leave-1.md"), "--id", "leave", "--name", "leave.md", "--wait")
	s.run("acme", "doc", "add", "handbook", source("minutes.md"), "--id", "garden", "--wait")
	if found := s.run("acme", "search", "handbook", "who planted an apple tree?",
		"--json"); !strings.Contains(found, "documents/garden") {
		s.t.Errorf("a new document is not found: %s", found)
	}
	s.run("acme", "doc", "delete", "handbook", "leave")
	s.run("acme", "audit", "verify")
}
