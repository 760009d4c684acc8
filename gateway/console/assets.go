package console

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
)

// types maps file extensions to media types. Those of package mime depend on the machine.
var types = map[string]string{
	".js":   "text/javascript; charset=utf-8",
	".mjs":  "text/javascript; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".md":   "text/plain; charset=utf-8",
	".json": "application/json",
	".svg":  "image/svg+xml",
	".wasm": "application/wasm",
}

// assets serves scripts, style sheets and the like. Their names change with their content.
type assets struct {
	files  fs.FS
	packed sync.Map // by name, a func() []byte that compresses the file once
}

func (a *assets) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := "dist/assets/" + r.PathValue("file")
	data, err := fs.ReadFile(a.files, name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	h := w.Header()
	if takesGzip(r) {
		data = a.compressed(name, data)
		h.Set("Content-Encoding", "gzip")
	}
	h.Add("Vary", "Accept-Encoding")
	h.Set("Content-Type", cmp.Or(types[path.Ext(name)], "application/octet-stream"))
	h.Set("Content-Length", strconv.Itoa(len(data)))
	h.Set("Cache-Control", "public, max-age=31536000, immutable")
	h.Set("X-Content-Type-Options", "nosniff")
	// A worker gets the content security policy of its own script, not that of the page.
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; connect-src 'self'")
	_, _ = w.Write(data) // fails only if the client has gone
}

func (a *assets) compressed(name string, data []byte) []byte {
	kept, _ := a.packed.LoadOrStore(name, sync.OnceValue(func() []byte {
		var out bytes.Buffer
		packer := gzip.NewWriter(&out)
		_, _ = packer.Write(data) // writing to a buffer cannot fail
		_ = packer.Close()
		return out.Bytes()
	}))
	once, _ := kept.(func() []byte)
	return once()
}

func takesGzip(r *http.Request) bool {
	for coding := range strings.SplitSeq(strings.ReplaceAll(r.Header.Get("Accept-Encoding"), " ", ""), ",") {
		if name, weight, weighed := strings.Cut(coding, ";q="); name == "gzip" {
			return !weighed || strings.Trim(weight, "0.") != ""
		}
	}
	return false
}
