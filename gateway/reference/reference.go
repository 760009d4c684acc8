// Package reference serves the API reference without authentication: HTML at /docs, and OpenAPI at /openapi.yaml and
// /openapi.json.
//
// Authority: none. cmd/dev/reference generates the content from the protos, and it is the same for all callers.
package reference

import (
	"bytes"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"

	"granary.dev/granary/gateway/inprocess"
)

//go:embed generated
var generated embed.FS

// address is the placeholder for the server's URL in the pages.
const address = "http://127.0.0.1:8080"

// policy lets the pages have their own style sheet and script, and nothing else.
const policy = "default-src 'none'; style-src 'self'; script-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// types maps file extensions to media types.
var types = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8",
	".json": "application/json", ".yaml": "application/yaml",
}

// Routes are the handlers, by patterns of [http.ServeMux]. public is as in [inprocess.BaseURL].
func Routes(public string) (map[string]http.Handler, error) {
	routes := map[string]http.Handler{"GET /docs/{$}": lead("../docs")}
	err := fs.WalkDir(generated, "generated", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			urlPath := strings.TrimSuffix(strings.TrimPrefix(name, "generated"), ".html")
			routes["GET "+urlPath] = show(name, public)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reference: %w", err)
	}
	return routes, nil
}

// lead redirects a folder's URL to its page.
func lead(to string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		// Relative, since a proxy may serve the server under a path prefix.
		w.Header().Set("Location", to)
		w.WriteHeader(http.StatusFound)
	})
}

// show serves a file, with the server's URL filled in.
func show(name, public string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, err := generated.ReadFile(name)
		if err != nil {
			http.Error(w, "Failed to load this page.", http.StatusInternalServerError)
			return
		}
		if base := inprocess.BaseURL(public, r); plain(base) {
			text = bytes.ReplaceAll(text, []byte(address), []byte(base))
		}
		h := w.Header()
		h.Set("Content-Type", types[path.Ext(name)])
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "private, max-age=300") // the URL may differ between clients
		_, _ = w.Write(text)                           // fails only if the client has gone
	})
}

// plain reports whether a URL needs no escaping in a page, a file or a shell. It may come from the request.
func plain(address string) bool {
	return !strings.ContainsFunc(address, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') &&
			!strings.ContainsRune(":/.-_[]", r)
	})
}
