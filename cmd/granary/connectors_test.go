//go:build unix

package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/net/webdav"

	"granary.dev/granary/client"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// K6: a WebDAV share and a website behind a header are synced with the command line and the Go client, and the secret
// is in no output and in no file of the server.
func TestSourcesBehindCredentialsAreSynced_K6(t *testing.T) {
	const secret = "correct-horse-battery"
	share, data, secretFile := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "secret")
	check(t, os.WriteFile(secretFile, []byte(secret+"\n"), 0o600))
	for name, text := range map[string]string{"keys.md": "Rotate the signing key on Mondays.", "leave.md": "Parental leave is twenty weeks.", "draft.md": "Unfinished."} {
		check(t, os.WriteFile(filepath.Join(share, name), []byte(text), 0o600))
	}
	dav := &webdav.Handler{Prefix: "/dav", FileSystem: webdav.Dir(share), LockSystem: webdav.NewMemLS()}
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, password, _ := r.BasicAuth(); {
		case password == secret:
			dav.ServeHTTP(w, r)
		case r.Header.Get("X-Key") != secret:
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/wiki/":
			fmt.Fprint(w, "<html><h1>Hours</h1><p>The office is open from eight to six.</p></html>")
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(source.Close)
	config := filepath.Join(t.TempDir(), "granary.yaml")
	check(t, os.WriteFile(config, fmt.Appendf(nil, "fetch:\n  allow_networks: [127.0.0.1/32]\n  ports: [%d]\n",
		source.Listener.Addr().(*net.TCPAddr).Port), 0o600))
	s := serve(t, currentVersion, filepath.Join(data, "dev-key"), "--dev", "--data", data, "--config", config)
	want := func(text string, args ...string) {
		t.Helper()
		if out := s.run("dev", args...); !strings.Contains(out, text) || strings.Contains(out, secret) {
			t.Errorf("%v lacks %q or shows the secret: %s", args, text, out)
		}
	}
	s.run("dev", "kb", "create", "wiki")
	s.run(
		"dev",
		"connector",
		"create",
		"wiki",
		"files",
		"--type",
		"webdav",
		"--url",
		source.URL+"/dav/",
		"--username",
		"sync",
		"--password-file",
		secretFile,
		"--exclude",
		"draft*",
	)
	want("leave.md", "connector", "run", "wiki", "files", "--dry-run")
	want(`"newCount":`, "connector", "run", "wiki", "files", "--wait", "--json")
	want(source.URL+"/dav/keys.md", "search", "wiki", "rotate the signing key", "--json")
	want("(secret)", "connector", "show", "wiki", "files")

	token, err := os.ReadFile(filepath.Join(data, "dev-token"))
	check(t, err)
	api, err := client.New(s.url, client.Token(strings.TrimSpace(string(token))))
	check(t, err)
	check(t, os.Remove(filepath.Join(share, "leave.md")))
	if run, err := api.KB("wiki").RunConnector(t.Context(), "files", false); err != nil ||
		run.GetDeletedCount() != 1 || run.GetUnchangedCount() != 1 || run.GetSkippedCount() != 1 {
		t.Errorf("the second run: %v, %v", run, err)
	}
	for reason, c := range map[string]*granaryv1.Connector{
		"401": {Type: "website", Settings: map[string]string{"url": source.URL + "/wiki/"}},
		"password": {
			Type:     "webdav",
			Settings: map[string]string{"url": source.URL + "/dav/", "username": "sync", "password": "typo"},
		},
		"url": {
			Type:     "webdav",
			Settings: map[string]string{"url": source.URL + "/dav/missing/", "username": "sync", "password": secret},
		},
		"use one of: w": {Type: "ftp"},
	} {
		if _, err := api.KB("wiki").CreateConnector(t.Context(), "other", c); err == nil ||
			!strings.Contains(err.Error(), reason) {
			t.Errorf("creating %v: %v, want a mention of %q", c.GetType(), err, reason)
		}
	}

	s.run(
		"dev",
		"connector",
		"create",
		"wiki",
		"intranet",
		"--type",
		"website",
		"--url",
		source.URL+"/wiki/",
		"--headers",
		"X-Key: "+secret,
	)
	s.run("dev", "connector", "run", "wiki", "intranet", "--wait")
	want("eight to six", "search", "wiki", "office hours")
	want("intranet", "site", "list", "wiki")
	check(t, filepath.WalkDir(data, func(path string, _ fs.DirEntry, _ error) error {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(secret)) {
			t.Errorf("%s holds the secret", path)
		}
		return nil
	}))
}
