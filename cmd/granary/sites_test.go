//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// K2: a local website is synced with the command line: a dry run, a run and a schedule. The crawler's User-Agent
// identifies who runs it.
func TestAWebSiteIsFollowed_K2(t *testing.T) {
	pages := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		check(t, os.WriteFile(filepath.Join(pages, name), []byte(text), 0o600))
	}
	var mu sync.Mutex
	agents := map[string]bool{}
	files := http.FileServer(http.Dir(pages)) // supports conditional requests
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		agents[r.UserAgent()] = true
		mu.Unlock()
		files.ServeHTTP(w, r)
	}))
	t.Cleanup(site.Close)
	list := func(names ...string) {
		t.Helper()
		write("sitemap.txt", site.URL+"/"+strings.Join(names, "\n"+site.URL+"/")+"\n")
	}
	data := t.TempDir()
	config := filepath.Join(t.TempDir(), "granary.yaml")
	port := site.Listener.Addr().(*net.TCPAddr).Port
	check(t, os.WriteFile(config, fmt.Appendf(nil,
		"fetch:\n  allow_networks: [127.0.0.1/32]\n  ports: [%d]\n  contact: https://example.com/bot\n", port), 0o600))
	s := serve(t, currentVersion, filepath.Join(data, "dev-key"), "--dev", "--data", data, "--config", config)
	s.run("dev", "kb", "create", "wiki")

	write("robots.txt", "Sitemap: "+site.URL+"/sitemap.txt\n")
	write("keys.html", "<h1>Keys</h1><p>To rotate the signing key, run the rotate command.</p>")
	write("leave.html", "<h1>Leave</h1><p>Parental leave is twenty weeks.</p>")
	list("keys.html", "leave.html")
	if out := s.run("dev", "sync", "wiki", site.URL, "--dry-run"); strings.Count(out, "new ") != 2 {
		t.Errorf("dry run: %s", out)
	}
	if out := s.run("dev", "site", "list", "wiki"); out != "" {
		t.Errorf("the dry run left a site: %s", out)
	}
	s.run("dev", "sync", "wiki", site.URL, "--wait", "--every", "24h")
	if out := s.run("dev", "search", "wiki", "rotate the signing key"); !strings.Contains(out, "keys.html") {
		t.Errorf("not found: %s", out)
	}

	write("keys.html", "<h1>Keys</h1><p>Signing keys rotate by themselves on Mondays.</p>")
	check(t, os.Chtimes(filepath.Join(pages, "keys.html"), time.Time{}, time.Now().Add(time.Minute)))
	write("hours.html", "<h1>Hours</h1><p>The office is open from eight to six.</p>")
	list("keys.html", "hours.html")
	s.run("dev", "sync", "wiki", site.URL, "--wait")
	s.run("dev", "sync", "wiki", site.URL, "--wait")

	var runs struct {
		Runs []struct{ NewCount, ChangedCount, UnchangedCount, GoneCount, FailedCount int }
	}
	check(t, json.Unmarshal([]byte(s.run("dev", "site", "runs", "wiki", site.URL, "--json")), &runs))
	var got []string
	for _, r := range slices.Backward(runs.Runs) {
		got = append(got, fmt.Sprint(r))
	}
	if want := []string{"{2 0 0 0 0}", "{1 1 0 1 0}", "{0 0 2 0 0}"}; !slices.Equal(got, want) {
		t.Errorf("runs %v, want %v", got, want)
	}
	if out := s.run("dev", "site", "show", "wiki", site.URL); !strings.Contains(out, "1d") {
		t.Errorf("the schedule is not kept: %s", out)
	}
	mu.Lock()
	defer mu.Unlock()
	for agent := range agents {
		if !strings.HasPrefix(agent, "granary/") || !strings.HasSuffix(agent, " (+https://example.com/bot)") {
			t.Errorf("the site was visited by %q", agent)
		}
	}
	s.run("dev", "site", "delete", "wiki", site.URL, "--documents")
	if out := s.run("dev", "doc", "list", "wiki"); strings.Contains(out, ".html") {
		t.Errorf("documents are left: %s", out)
	}
}
