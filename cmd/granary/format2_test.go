//go:build unix

package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"granary.dev/granary/internal/testkit/testsize"
)

// second is the prefix of the second release's fixtures; see the README there.
const second = "../format2/"

func openSecondFolder(t testing.TB, p program) *server   { return openFolderOf(t, p, second) }
func openSecondDatabase(t testing.TB, p program) *server { return openDatabaseOf(t, p, second) }

// What the second release stored opens with all that format 2 added: previous versions, typed
// metadata, files, feedback, test runs, a website, a webhook and a reindex that waits.
func TestSecondReleasesDataOpens_I5(t *testing.T) {
	testsize.Large(t)
	if *makeWith != "" {
		makeSecondFixtures(t, binary(*makeWith))
	}
	for name, open := range map[string]openFunc{"folder": openSecondFolder, "database": openSecondDatabase} {
		t.Run(name, func(t *testing.T) {
			s := open(t, currentVersion)
			s.compare(second + name)
			s.run("acme", "kb", "promote", "wiki")
			s.finds("wiki", "signing key", "rotate command")
			s.run("acme", "doc", "restore", "handbook", "leave", firstLeave, "--wait")
			text, err := os.ReadFile(source("leave-1.md"))
			check(t, err)
			got := s.run("acme", "doc", "text", "handbook", "leave")
			if strings.TrimSpace(got) != strings.TrimSpace(string(text)) {
				t.Errorf("the restored version reads %q", got)
			}
			s.run("acme", "audit", "verify")
		})
	}
}

func (s *server) finds(kb, query, want string) {
	s.t.Helper()
	if got := s.run("acme", "search", kb, query, "--mode", "keyword", "--json"); !strings.Contains(got, want) {
		s.t.Errorf("%q does not find %q in %s: %s", query, want, kb, got)
	}
}

// firstLeave is the revision of the handbook at which the first version of "leave" is ready.
const firstLeave = "6"

func makeSecondFixtures(t *testing.T, old program) {
	mayChange := []string{"message", "doubtful", "snippetHtml"}
	site, config := serveWiki(t)
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "site.yaml")
	check(t, os.WriteFile(file, []byte(config), 0o600))
	list := fillSecond(site, errKill, func() *server {
		return serve(t, old, filepath.Join(dir, "dev-key"), "--dev", "--data", dir, "--config", file)
	})
	check(t, os.RemoveAll(filepath.Join(dir, "reserve"))) // empty space, which a server recreates
	write(t, second+"folder.tar.zst", pack(t, dir))
	saveQuestions(openSecondFolder(t, old), second+"folder", list, mayChange...)

	keys, url := t.TempDir(), pg.EmptyDatabase(t)
	if code := old(
		t.Context(),
		nil,
		nil,
		io.Discard,
		io.Discard,
		"master-key",
		"new",
		filepath.Join(keys, "master-key"),
	); code != 0 {
		t.Fatalf("master-key new: %d", code)
	}
	list = fillSecond(site, nil, func() *server { return serveDatabase(t, old, url, keys, config) })
	dumpDatabase(t, second, url, keys)
	saveQuestions(openSecondDatabase(t, old), second+"database", list, mayChange...)
}

// fillSecond uses what format 2 added, and returns questions about it with their answers. The
// restart leaves snapshots, and events that came after them. Nothing in it expires.
func fillSecond(site string, end error, start func() *server) []question {
	m := &fixtureBuilder{start: start}
	m.server = start()
	m.run(asOperator, "tenant", "create", "acme", "--tier", "professional")
	m.run("acme", "webhook", "create", site+"/hook", "--event", "knowledge_base.deleted", "--kb", "wiki")
	m.run(
		"acme",
		"kb",
		"create",
		"handbook",
		"--keep-versions",
		"36500d",
		"--label",
		"team=people",
		"--diversity",
		"0.3",
	)
	m.add("acme", "handbook", "leave-1.md", "leave", "--meta", "year:=2026", "--meta", "final:=true")
	m.add("acme", "handbook", "leave-2.md", "leave", "--meta", "year:=2027")
	m.add("acme", "handbook", "parcels.md", "parcels", "--origin", "file:///handbook/parcels.md")
	m.run(
		"acme",
		"file",
		"attach",
		"handbook",
		strings.Fields(m.run("acme", "file", "add", source("heating.md"), "--purpose", "manuals"))[0],
	)
	m.await("the file's document", func() bool {
		return strings.Count(m.run("acme", "doc", "list", "handbook", "--json"), "_READY") == 3
	})
	m.run("acme", "feedback", "give", "handbook", "--query", "parental leave",
		"--doc", "leave", "--rating", "5", "--comment", "Just right")
	m.run("acme", "kb", "create", "wiki")
	m.run("acme", "sync", "wiki", site, "--every", "0", "--wait")
	m.call("QualityService/SetTestQuestions",
		`{"knowledgeBase": "handbook", "questions": [{"query": "parcels", "phrase": "reception"}]}`)
	m.run("acme", "search", "handbook", "parental leave")
	m.restart(nil)
	m.call("QualityService/CreateTestRun", `{"knowledgeBase": "handbook", "label": "first"}`)
	m.call(
		"DocumentService/UpdateDocument",
		`{"document": {"name": "knowledgeBases/handbook/documents/parcels", "displayName": "Mail room"}, "updateMask": "displayName"}`,
	)
	m.run("acme", "kb", "update", "wiki", "--target-words", "40")
	m.run("acme", "kb", "rebuild", "wiki", "--hold", "--wait")
	m.askSecond(site)
	m.end(end)
	return m.list
}

// call posts a request that must succeed.
func (m *fixtureBuilder) call(method, body string) {
	if answer := m.post("acme", "granary.v1."+method, method, body); strings.HasPrefix(answer, `{"code"`) {
		m.t.Fatalf("%s: %s", method, answer)
	}
}

func (m *fixtureBuilder) askSecond(site string) {
	m.knowledgeBase("acme", "handbook")
	m.knowledgeBase("acme", "wiki")
	for _, line := range []string{"webhook list", "file list", "feedback list handbook", "kb revisions handbook", "site list wiki", "site runs wiki " + site,
		"search handbook leave --mode keyword --filter metadata.year>2026",
		"search handbook leave --mode keyword --filter metadata.final=true --as-of-revision " + firstLeave,
		"search handbook time at home with a new baby --mode vector --top 1",
		"search wiki signing key --mode keyword --generation 2"} {
		m.ask("acme", append(strings.Fields(line), "--json")...)
	}
	for _, method := range []string{"ListTestQuestions", "ListTestRuns"} {
		m.ask("acme", "POST", "granary.v1.QualityService/"+method, method, `{"knowledgeBase": "handbook"}`)
	}
}

// serveWiki serves a website of one page, and returns a configuration that lets a server fetch it.
func serveWiki(t *testing.T) (url, config string) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/robots.txt":
			fmt.Fprintf(w, "Sitemap: http://%s/sitemap.txt\n", r.Host)
		case "/sitemap.txt":
			fmt.Fprintf(w, "http://%s/keys.html\n", r.Host)
		case "/keys.html":
			w.Header().Set("ETag", `"1"`)
			fmt.Fprint(w, "<h1>Keys</h1><p>To rotate the signing key, run the rotate command.</p>")
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(web.Close)
	return web.URL, fmt.Sprintf("fetch: {allow_networks: [127.0.0.1/32], ports: [%d]}\n",
		web.Listener.Addr().(*net.TCPAddr).Port)
}
