package fetch

import (
	"errors"
	"hash"
	"io"
	"mime"
	"net/http"
	"net/url"
	"path"
	"strings"
)

// countingReader counts, hashes and caps the decoded body, and remembers its
// own failures, to tell them from those of the writer.
type countingReader struct {
	r     io.Reader
	limit int64
	n     int64
	sum   hash.Hash
	err   error
}

func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	if room := c.limit - c.n; int64(n) > room {
		n, err = int(room), tooLarge(c.limit)
	}
	c.n += int64(n)
	_, _ = c.sum.Write(b[:n]) // never fails
	if err != nil && !errors.Is(err, io.EOF) {
		c.err = err
	}
	return n, err
}

// metaOf reads the header of a response.
func metaOf(resp *http.Response) Meta {
	return Meta{
		FinalURL:     resp.Request.URL.String(),
		MediaType:    headerValue(resp, "Content-Type"),
		FileName:     fileName(resp.Header.Get("Content-Disposition"), resp.Request.URL),
		ETag:         headerValue(resp, "ETag"),
		LastModified: lastModified(resp),
	}
}

// lastModified returns Last-Modified only if it precedes Date. The header has one-second
// resolution, so a later change could otherwise go unnoticed.
func lastModified(resp *http.Response) string {
	value := headerValue(resp, "Last-Modified")
	changed, err := http.ParseTime(value)
	sent, errSent := http.ParseTime(resp.Header.Get("Date"))
	if err != nil || errSent != nil || !sent.After(changed) {
		return ""
	}
	return value
}

// headerValue returns a header, or "" if it is implausibly long.
func headerValue(resp *http.Response, name string) string {
	v := resp.Header.Get(name)
	if len(v) > 1024 {
		return ""
	}
	return strings.ToValidUTF8(v, "")
}

// fileName returns a base name without path separators or control characters.
func fileName(disposition string, u *url.URL) string {
	name := u.Path
	if _, params, err := mime.ParseMediaType(disposition); err == nil && params["filename"] != "" {
		name = params["filename"]
	}
	name = path.Base(strings.ReplaceAll(name, `\`, "/"))
	name = strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7F && r < 0xA0 || r == '\uFFFD' {
			return -1
		}
		return r
	}, strings.ToValidUTF8(name, ""))
	if name == "." || name == ".." || name == "/" {
		return ""
	}
	if len(name) > 255 { // keep the extension, which tells the type
		ext := path.Ext(name)
		ext = ext[:min(len(ext), 32)]
		name = strings.ToValidUTF8(name[:255-len(ext)], "") + ext
	}
	return name
}
