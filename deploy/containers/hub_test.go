package containers

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
)

// startHub serves the real embedding model, which run.sh has downloaded, by the three routes of the model hub that
// Granary uses. It returns a URL that containers can reach.
func (r *reader) startHub() string {
	r.Helper()
	folders, err := filepath.Glob(os.Getenv("TOOLS") + "/models/*/*/granary.json")
	if err != nil || len(folders) != 1 {
		r.Fatalf("the downloaded models are %q: %v", folders, err)
	}
	model := os.DirFS(filepath.Dir(folders[0]))

	var tree []map[string]any
	r.check(fs.WalkDir(model, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(model, path)
		lfs := map[string]string{"oid": fmt.Sprintf("%x", sha256.Sum256(content))}
		tree = append(tree, map[string]any{"type": "file", "path": path, "size": len(content), "lfs": lfs})
		return err
	}))

	serve := func(w http.ResponseWriter, request *http.Request) {
		_, file, isFile := strings.Cut(request.URL.Path, "/resolve/")
		switch {
		case isFile:
			_, file, _ = strings.Cut(file, "/") // after the commit
			http.ServeFileFS(w, request, model, file)
		case strings.Contains(request.URL.Path, "/tree/"):
			_ = json.NewEncoder(w).Encode(tree)
		default:
			_ = json.NewEncoder(w).Encode(map[string]string{"sha": filepath.Base(request.URL.Path)})
		}
	}

	listener, err := new(net.ListenConfig).Listen(r.Context(), "tcp", os.Getenv("NODE_IP")+":0")
	r.check(err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(serve)}}
	server.Start()
	r.Cleanup(server.Close)
	return server.URL
}
