// Package console serves the web console at /console, the embeddable widget at /widget.js, the citation
// viewer at /viewer and the hosted page of a public key at /share: the files that web/ builds into dist/.
//
// Authority: none. The files are the same for all users; the browser calls the API with its user's credential, like any
// client.
//
// Invariant: pages run no script and load nothing but these files.
package console

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
)

// Path is where the console is, below the server's address.
const Path = "/console/"

// policy is the content security policy, with the origins that pages may call and a nonce for components' style sheets.
const policy = "default-src 'none'; script-src 'self'; worker-src 'self'; connect-src %s; style-src 'self' 'nonce-%s'; " +
	"img-src 'self' data: blob:; media-src 'self' blob:; font-src 'self'; " +
	"base-uri 'self'; form-action 'none'; frame-ancestors 'none'"

// Options configures a [Console].
type Options struct {
	// Connect returns the further origins that pages may call. It may be nil.
	Connect func(context.Context) []string
}

// Console answers GET and HEAD for /, for all below /console, and for the widget and the viewer.
type Console struct {
	options Options
	assets  assets
}

// New creates the console of one server.
func New(options Options) *Console {
	return &Console{options: options, assets: assets{files: built()}}
}

// Routes are the handlers, by patterns of [http.ServeMux].
func (c *Console) Routes() map[string]http.Handler {
	return map[string]http.Handler{
		"GET /{$}":                         http.HandlerFunc(lead),
		"GET /console":                     http.HandlerFunc(lead),
		"GET " + Path:                      http.HandlerFunc(c.page),
		"GET " + Path + "assets/{file...}": &c.assets,
		"GET /widget.js":                   c.script("dist/widget.js"),
		"GET /widget-math.js":              c.script("dist/widget-math.js"),
		"GET " + Path + "widget-pdf.js":    c.script("dist/widget-pdf.js"),   // it loads files of the console's assets
		"GET " + Path + "media-worker.js":  c.script("dist/media-worker.js"), // its path is its scope
		"GET /share/{key}":                 widgetPage("Search", "../", "granary-share-page"),
		"GET /viewer":                      widgetPage("Cited passage", "", "granary-viewer-page"),
	}
}

func lead(w http.ResponseWriter, _ *http.Request) {
	// Relative, since a proxy may serve the server under a path prefix.
	w.Header().Set("Location", Path[1:])
	w.WriteHeader(http.StatusFound)
}

// page serves the single-page application for every path; its script does the routing.
func (c *Console) page(w http.ResponseWriter, r *http.Request) {
	page, err := fs.ReadFile(c.assets.files, "dist/index.html")
	if err != nil {
		http.Error(w, "The console is not built: run make console.", http.StatusInternalServerError)
		return
	}
	origins := []string{"'self'"}
	if c.options.Connect != nil {
		origins = append(origins, c.options.Connect(r.Context())...)
	}
	nonce := rand.Text()
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", fmt.Sprintf(policy, strings.Join(origins, " "), nonce))
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer") // URLs contain queries
	h.Set("Cache-Control", "no-store")
	depth := strings.Count(strings.TrimPrefix(r.URL.EscapedPath(), Path), "/")
	filled := strings.NewReplacer("{base}", "./"+strings.Repeat("../", depth), "{nonce}", nonce).Replace(string(page))
	_, _ = io.WriteString(w, filled) // fails only if the client has gone
}
