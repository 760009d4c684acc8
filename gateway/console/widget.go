package console

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"time"
)

const widgetFile = "dist/widget.js"

// widget serves the script that other sites embed. Its address never changes, so caches revalidate it.
func (c *Console) widget(w http.ResponseWriter, r *http.Request) {
	script, err := fs.ReadFile(c.assets.files, widgetFile)
	if err != nil {
		http.Error(w, "The widget is not built: run make console.", http.StatusInternalServerError)
		return
	}
	h := w.Header()
	version := fmt.Sprintf("%.12x", sha256.Sum256(script))
	if takesGzip(r) {
		script = c.assets.compressed(widgetFile+version, script)
		h.Set("Content-Encoding", "gzip")
	}
	h.Add("Vary", "Accept-Encoding")
	h.Set("Content-Type", types[".js"])
	h.Set("ETag", `W/"`+version+`"`)
	h.Set("Cache-Control", "public, max-age=300")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Resource-Policy", "cross-origin")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(script))
}

const viewerPage = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Cited passage</title>
<script src="widget.js" defer></script>
<main><granary-viewer-page></granary-viewer-page></main>
<noscript>The viewer requires JavaScript.</noscript>
</html>
`

// viewer serves the page that shows an end user a cited passage. The link's fragment has the citation and a token.
func viewer(w http.ResponseWriter, _ *http.Request) {
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	_, _ = io.WriteString(w, viewerPage) // fails only if the client has gone
}
