package webdav

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/html/charset"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/filepaths"
	"granary.dev/granary/internal/connector/internal/httpapi"
)

const propfind = `<?xml version="1.0" encoding="utf-8"?><propfind xmlns="DAV:"><prop>` +
	`<resourcetype/><getetag/><getlastmodified/><getcontentlength/></prop></propfind>`

// Limits of one folder's listing, which is held in memory so that no response stays open during fetches.
const (
	maxFolderBytes   = 256 << 20
	maxResponseBytes = 1 << 20 // of one entry
)

// entry is a direct member of a folder.
type entry struct {
	name, fingerprint string
	isFolder          bool
	unreadable        bool // the server sent a status instead of properties, so it may be a file or a folder
	size              int64
	modified          time.Time
}

// response is an element of a multistatus document.
type response struct {
	Href     string `xml:"href"`
	Status   string `xml:"status"`
	Propstat []struct {
		Status     string    `xml:"status"`
		Collection *struct{} `xml:"prop>resourcetype>collection"`
		ETag       string    `xml:"prop>getetag"`
		Modified   string    `xml:"prop>getlastmodified"`
		Length     string    `xml:"prop>getcontentlength"`
	} `xml:"propstat"`
}

// readFolder returns the members of a folder, or none for depth 0.
func (s *source) readFolder(ctx context.Context, folder, depth string) ([]entry, error) {
	resp, err := s.api.Do(ctx, httpapi.Request{
		Method: "PROPFIND",
		URL:    strings.TrimSuffix(filepaths.Escape(folder), "/") + "/",
		Body:   []byte(propfind),
		Header: http.Header{"Depth": {depth}, "Content-Type": {"application/xml; charset=utf-8"}},
	})
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusMultiStatus {
		return nil, connector.SettingErrorf(connector.WrongAddress, "url", notWebDAV)
	}
	entries, err := parseFolder(resp.Body, resp.Request.URL.Path)
	if err != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return entries, err
}

// parseFolder reads the multistatus document of the folder at an absolute path.
func parseFolder(body io.Reader, folder string) ([]entry, error) {
	var entries []entry
	folder, found := path.Clean(folder), false
	err := decodeResponses(body, func(r response) error {
		e, ok := r.entry()
		switch at := hrefPath(r.Href, folder); {
		case strings.EqualFold(at, folder) && !ok:
			return connector.Errorf(connector.Unavailable, "the server could not list %.200q", at)
		case strings.EqualFold(at, folder) && !e.isFolder:
			return connector.SettingErrorf(connector.WrongAddress, "url",
				"url names a file; use the address of its folder")
		case strings.EqualFold(at, folder):
			found = true
		case strings.EqualFold(path.Dir(at), folder):
			e.name, e.unreadable = path.Base(at), !ok
			entries = append(entries, e)
		default:
			return connector.SettingErrorf(connector.WrongAddress, "url",
				"the server lists %.200q, which is not in the folder; a reverse proxy must keep the path of url", at)
		}
		return nil
	})
	if err == nil && !found && len(entries) == 0 { // even an empty folder lists itself
		err = httpapi.Malformed(nil)
	}
	return entries, err
}

// decodeResponses calls yield for each response element. It fails unless the document is whole.
func decodeResponses(body io.Reader, yield func(response) error) error {
	window := &io.LimitedReader{R: body, N: maxResponseBytes}
	d := xml.NewDecoder(window)
	d.CharsetReader = charset.NewReaderLabel
	for d.InputOffset() < maxFolderBytes {
		token, err := d.Token()
		if errors.Is(err, io.EOF) && window.N > 0 {
			return nil
		} else if err != nil {
			return httpapi.Malformed(err)
		}
		if start, ok := token.(xml.StartElement); ok && start.Name.Local == "response" {
			var r response
			if err := d.DecodeElement(&r, &start); err != nil {
				return httpapi.Malformed(err)
			}
			if err := yield(r); err != nil {
				return err
			}
			window.N = maxResponseBytes
		}
	}
	return connector.Errorf(connector.TooLarge, "the folder's listing exceeds %d MiB; split the folder",
		maxFolderBytes>>20)
}

// entry converts the properties that the server could read. It reports false if there are none, which is also
// how a server marks a truncated listing.
func (r response) entry() (e entry, ok bool) {
	for _, p := range r.Propstat {
		if fields := strings.Fields(p.Status); len(fields) < 2 || fields[1] != "200" {
			continue
		}
		ok = true
		e.isFolder = e.isFolder || p.Collection != nil
		if t, err := http.ParseTime(strings.TrimSpace(p.Modified)); err == nil {
			e.modified = t
		}
		if n, err := strconv.ParseInt(strings.TrimSpace(p.Length), 10, 64); err == nil {
			e.size = max(n, 0)
		}
		if etag := strings.TrimSpace(p.ETag); etag != "" {
			e.fingerprint = strings.TrimPrefix(etag, "W/") // Apache's ETag is weak for a second after a write
		}
	}
	if e.fingerprint == "" && !e.modified.IsZero() {
		e.fingerprint = strconv.FormatInt(e.modified.Unix(), 10) + "-" + strconv.FormatInt(e.size, 10)
	}
	return e, ok && r.Status == ""
}

// hrefPath returns the decoded absolute path of an href. It does not use url.Parse, because servers leave
// characters such as # unescaped.
func hrefPath(href, folder string) string {
	href = strings.TrimSpace(href)
	if strings.HasPrefix(href, "http://") || strings.HasPrefix(href, "https://") {
		_, hostAndPath, _ := strings.Cut(href, "://")
		_, rest, _ := strings.Cut(hostAndPath, "/")
		href = "/" + rest
	}
	if decoded, err := url.PathUnescape(href); err == nil {
		href = decoded
	}
	if !strings.HasPrefix(href, "/") {
		href = folder + "/" + href
	}
	return path.Clean(href)
}
