//go:build unix

package main

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// third is the prefix of the third release's fixtures; see the README there.
const third = "../format3/"

// What the third release stored, exported and backed up opens with all that format 3 added, and
// its access rules still hide the same documents.
func TestThirdReleasesDataOpens_I5(t *testing.T) {
	releaseFixtures{prefix: third, fill: fillThird, ask: (*recorder).askThird}.test(t)
}

// checkAccessRules checks who finds the restricted documents: u1 is in the group hr, u2 in hr and temps, u3 in none.
func (s *server) checkAccessRules() {
	s.t.Helper()
	for word, readers := range map[string]string{"canteen": "u1 u2 u3", "salaries": "u1 u2", "parental": "u1", "reception": "u3"} {
		for _, user := range []string{"u1", "u2", "u3"} {
			hits := s.run("acme", "search", "handbook", word, "--mode", "keyword", "--as-user", user)
			if found := strings.Contains(strings.ToLower(hits), word); found != strings.Contains(readers, user) {
				s.t.Errorf("%s finds %q: %t", user, word, found)
			}
		}
	}
}

// zipFile writes an archive with the members open.md, which has the given text, and pay.md.
func zipFile(t testing.TB, open string) string {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, member := range [][2]string{{"open.md", open}, {"pay.md", "The salaries rise in March."}} {
		f, err := w.Create(member[0])
		check(t, err)
		_, err = io.WriteString(f, member[1])
		check(t, err)
	}
	path := filepath.Join(t.TempDir(), "pack.zip")
	check(t, w.Close(), os.WriteFile(path, b.Bytes(), 0o600))
	return path
}

// fillThird uses what format 3 added, and returns the running server with questions about it.
// The restart leaves snapshots, and events that came after them. Nothing in it expires.
func fillThird(dav string, start func() *server) *fixtureBuilder {
	m := &fixtureBuilder{start: start}
	m.server = start()
	m.run(asOperator, "tenant", "create", "acme", "--tier", "professional")
	m.run("acme", "group", "set", "temps", "user:u2")
	m.run("acme", "group", "set", "hr", "user:u1", "group:temps")
	key := strings.TrimSpace(
		m.run("acme", "key", "create", "portal", "--kb", "handbook", "--rate-limit", "600", "--scoped-tokens"),
	)
	m.run("acme", "kb", "create", "handbook", "--keep-versions", "36500d", "--synonyms", "cafeteria, canteen")
	m.run("acme", "rule", "set", "handbook", "people", "--allow", "group:hr", "--deny", "group:temps")
	m.add("acme", "handbook", "leave-1.md", "leave", "--rule", "people")
	m.add(
		"acme",
		"handbook",
		"leave-2.md",
		"leave",
		"--rule",
		"people",
		"--meta",
		`tags:=["hr","policy"]`,
		"--meta",
		"serial:=9007199254740993",
		"--date",
		"2026-03-01",
	)
	m.add("acme", "handbook", "parcels.md", "parcels", "--deny", "group:hr")
	m.add("acme", "handbook", "minutes.md", "minutes")
	m.run("acme", "doc", "delete", "handbook", "minutes")
	for _, text := range []string{"The canteen opens at eleven.", "The canteen opens at noon."} {
		m.run("acme", "doc", "add", "handbook", zipFile(m.t, text), "--id", "pack", "--name", "pack.zip", "--wait")
	}
	m.run("acme", "kb", "create", "2027-wiki")
	m.run(
		"acme",
		"connector",
		"create",
		"2027-wiki",
		"files",
		"--type",
		"webdav",
		"--url",
		dav,
		"--username",
		"sync",
		"--password",
		"protects-nothing",
		"--exclude",
		"draft*",
	)
	m.run("acme", "connector", "run", "2027-wiki", "files", "--wait")
	m.run("acme", "search", "handbook", "parental leave")
	m.await("the receipt", func() bool { return strings.Contains(m.run("acme", "receipt", "list"), "minutes") })
	m.restart(nil)
	m.run("acme", "doc", "set-access", "handbook", "pay.md", "--allow", "group:hr")
	m.call("DocumentService/CreateDocument", `{"spec": {"knowledgeBase": "2027-wiki", "documentId": "hours"},
		"chunks": {"chunks": [{"text": "The office opens at eight."}, {"text": "It closes at six."}]}}`)
	m.settle()
	m.askThird()
	for _, line := range []string{"key list", "receipt list", "connector list 2027-wiki", "connector runs 2027-wiki files", "kb revisions handbook",
		"search handbook leave --mode keyword --as-user u1 --as-of-revision " + m.firstRevision("leave")} {
		m.ask("acme", append(strings.Fields(line), "--json")...)
	}
	m.ask(key, "whoami", "--json")
	m.ask(key, "doc", "text", "handbook", "parcels")
	return m
}

// firstRevision returns the revision at which a document of the handbook was first ready.
func (m *fixtureBuilder) firstRevision(doc string) string {
	list := parseAnswer(m.run("acme", "kb", "revisions", "handbook", "--doc", doc, "--json")).(map[string]any)["revisions"].([]any)
	return list[len(list)-1].(map[string]any)["revision"].(string)
}

// askThird asks for what an archive holds too.
func (i *recorder) askThird() {
	i.knowledgeBase("acme", "handbook")
	i.knowledgeBase("acme", "2027-wiki")
	for _, line := range []string{"group list", "group members hr", "rule list handbook",
		"search handbook cafeteria --mode keyword",
		`search handbook leave --mode keyword --filter metadata.tags="policy"`,
		"search handbook leave --mode keyword --filter metadata.serial=9007199254740993",
		"search handbook time at home with a new baby --mode vector --top 1",
		`search 2027-wiki signing key --mode keyword --filter metadata.team="ops"`} {
		i.ask("acme", append(strings.Fields(line), "--json")...)
	}
}
