// Package hubtest is a fake of the Hugging Face hub on a loopback port, for tests.
package hubtest

import (
	"bytes"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline/hub"
)

// Hub serves the models that were published to it. Like the real one, it redirects requests for
// large files, and responds with 401 for a model that it does not have.
type Hub struct {
	URL string

	mu        sync.Mutex
	heads     map[string]string            // the latest commit by name
	commits   map[string]map[string][]byte // files by commit and path
	intercept Interceptor
}

// Interceptor may respond to a request for a file's content itself, and reports whether it did.
type Interceptor func(w http.ResponseWriter, r *http.Request, content []byte) bool

// Start starts a hub that stops with the test.
func Start(t testing.TB) *Hub {
	h := &Hub{heads: map[string]string{}, commits: map[string]map[string][]byte{}}
	api := http.NewServeMux()
	api.HandleFunc("GET /api/models/{owner}/{name}/revision/{revision}", h.serveRevision)
	api.HandleFunc("GET /api/models/{owner}/{name}/tree/{commit}", h.serveTree)
	files := http.NewServeMux()
	files.Handle("GET /api/", api)
	resolve := http.NewServeMux()
	resolve.HandleFunc("GET /{owner}/{name}/resolve/{commit}/{path...}", h.serveFile)
	files.Handle("GET /", resolve)
	server := httptest.NewServer(files)
	t.Cleanup(server.Close)
	h.URL = server.URL
	return h
}

// Publish makes a folder the latest commit of a model, and returns the commit. A pinned model's first commit is its pin.
func (h *Hub) Publish(t testing.TB, name, dir string) string {
	t.Helper()
	files := map[string][]byte{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[path], err = fs.ReadFile(os.DirFS(dir), path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	commit := fmt.Sprintf("%040x", len(h.commits)+1)
	if pin := hub.PinnedRevision(name); pin != "" && h.commits[pin] == nil {
		commit = pin
	}
	h.heads[name], h.commits[commit] = commit, files
	return commit
}

// Intercept sets or, with nil, removes the interceptor.
func (h *Hub) Intercept(f Interceptor) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.intercept = f
}

func (h *Hub) serveRevision(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	commit, ok := h.heads[r.PathValue("owner")+"/"+r.PathValue("name")]
	if revision := r.PathValue("revision"); revision != "main" {
		commit = revision
	}
	switch {
	case !ok:
		w.WriteHeader(http.StatusUnauthorized)
	case h.commits[commit] == nil:
		w.WriteHeader(http.StatusNotFound)
	default:
		_ = json.NewEncoder(w).Encode(map[string]string{"sha": commit})
	}
}

func isLarge(path string) bool { return strings.HasSuffix(path, ".safetensors") }

func (h *Hub) serveTree(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var tree []map[string]any
	for path, content := range h.commits[r.PathValue("commit")] {
		blob := fmt.Appendf(nil, "blob %d\x00%s", len(content), content)
		entry := map[string]any{
			"type": "file",
			"path": path,
			"size": len(content),
			"oid":  fmt.Sprintf("%x", sha1.Sum(blob)),
		}
		if isLarge(path) {
			entry["oid"] = strings.Repeat("0", 40)
			entry["lfs"] = map[string]any{"oid": fmt.Sprintf("%x", sha256.Sum256(content))}
		}
		tree = append(tree, entry)
	}
	_ = json.NewEncoder(w).Encode(tree)
}

func (h *Hub) serveFile(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	content, intercept := h.commits[r.PathValue("commit")][r.PathValue("path")], h.intercept
	h.mu.Unlock()
	switch {
	case isLarge(r.URL.Path) && r.URL.RawQuery == "":
		http.Redirect(w, r, r.URL.Path+"?signature=secret", http.StatusFound)
	case intercept == nil || !intercept(w, r, content):
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	}
}
