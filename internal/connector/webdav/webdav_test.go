package webdav_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	dav "golang.org/x/net/webdav"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/connectortest"
	"granary.dev/granary/internal/connector/webdav"
)

const password = "correct-horse"

func serveInProcess(t *testing.T, dir string) string {
	files := &dav.Handler{FileSystem: dav.Dir(dir), LockSystem: dav.NewMemLS()}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user, got, _ := r.BasicAuth(); {
		case got != password:
			w.WriteHeader(http.StatusUnauthorized)
		case user != "sync":
			w.WriteHeader(http.StatusForbidden)
		default:
			files.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func suite(
	serve func(*testing.T, string) (address string, refresh func()),
	mistakes ...connectortest.Mistake,
) connectortest.Suite {
	return connectortest.Suite{
		Type: webdav.Type(),
		Start: func(t *testing.T, tree *connectortest.Tree) connectortest.Server {
			dir := t.TempDir()
			address, refresh := serve(t, dir)
			return connectortest.Server{
				Values:  connector.Values{"url": address + "/Docs", "username": "sync", "password": password},
				Publish: func() { connectortest.WriteFiles(t, tree, dir); refresh() },
				Mistakes: append([]connectortest.Mistake{
					{Setting: "password", Value: "mistyped", Want: connector.WrongCredentials, Mentions: "password"},
					{Setting: "url", Value: address + "/Dogs", Want: connector.WrongAddress, Mentions: "no folder"},
					{
						Setting:  "url",
						Value:    address + "/Docs/readme.txt",
						Want:     connector.WrongAddress,
						Mentions: "url",
					},
				}, mistakes...),
			}
		},
	}
}

func TestConformance_K6(t *testing.T) {
	serve := func(t *testing.T, dir string) (string, func()) { return serveInProcess(t, dir), func() {} }
	suite(
		serve,
		connectortest.Mistake{
			Setting:  "username",
			Value:    "guest",
			Want:     connector.MissingScope,
			Mentions: "read access",
		},
	).Run(
		t,
	)
}

func TestConformanceWithRclone_K6(t *testing.T) {
	suite(func(t *testing.T, dir string) (string, func()) {
		return connectortest.Rclone(t, "webdav", dir, "--user", "sync", "--pass", password)
	}).Run(t)
}

func TestSystemFilesAreSkippedAndNamesAreReadable(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"Gr\xfc\xdfe/men\xfc.txt", "Cafe\u0301.txt", "Caf\u00e9.md", "#recycle/a.txt", "@eaDir/b.txt", ".git/c.txt", "~$d.docx", "Thumbs.db", "e.png"} {
		path := filepath.Join(dir, name)
		if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, []byte(name), 0o600) != nil {
			t.Skip("the file system refuses", name)
		}
	}
	c := connectortest.Open(
		t,
		webdav.Type(),
		connector.Values{"url": serveInProcess(t, dir), "username": "sync", "password": password},
		connectortest.Loopback(t),
	)
	items := connectortest.List(t, c)
	got, want := slices.Sorted(maps.Keys(items)), []string{"Café.md", "Café.txt", "Grüße/menü.txt"}
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	for _, item := range items {
		if _, err := connectortest.Read(t.Context(), c, item); err != nil {
			t.Errorf("%s: %v", item.Path, err)
		}
	}
}

func entry(href, properties string) string {
	return fmt.Sprintf(
		`<D:response><D:href>%s</D:href><D:propstat><D:prop>%s</D:prop><D:status>HTTP/1.1 200 OK</D:status></D:propstat>`+
			`<D:propstat><D:prop><D:getetag/></D:prop><D:status>HTTP/1.1 404 Not Found</D:status></D:propstat></D:response>`,
		href,
		properties,
	)
}

const collection = `<D:resourcetype><D:collection/></D:resourcetype>`

func multistatus(entries ...string) string {
	return `<?xml version="1.0"?><D:multistatus xmlns:D="DAV:">` + strings.Join(entries, "") + `</D:multistatus>`
}

func list(t *testing.T, answer func(path string) string) (items []string, err error) {
	c := connectortest.Open(
		t,
		webdav.Type(),
		connector.Values{"url": "http://127.0.0.1/dav"},
		func(req *http.Request) (*http.Response, error) {
			return connectortest.Respond(req, http.StatusMultiStatus, answer(req.URL.Path))
		},
	)
	_, err = c.List(t.Context(), func(item connector.Item) error {
		items = append(items, item.Path+" "+item.Fingerprint)
		return nil
	})
	return items, err
}

func TestDialectsOfServers(t *testing.T) {
	self, file := entry("/dav/", collection), `<D:getetag>W/"1"</D:getetag>`
	for name, c := range map[string]struct{ body, want string }{
		"absolute address":    {multistatus(self, entry("http://internal:8080/dav/a%20b.txt", file)), `a b.txt "1"`},
		"relative, unescaped": {multistatus(self, entry("100% #1.txt", file)), `100% #1.txt "1"`},
		"other case":          {multistatus(entry("/DAV", collection), entry("/DAV/a.txt", file)), `a.txt "1"`},
		"no ETag": {multistatus(self, entry("/dav/a.txt", `<D:getcontentlength>5</D:getcontentlength><D:getlastmodified>Thu, 01 Jan 1970 00:01:00 GMT</D:getlastmodified>`)),
			"a.txt 60-5"},
		"legacy charset": {strings.Replace(multistatus(self, entry("/dav/\xfc.txt", file)), "?>",
			` encoding="ISO-8859-1"?>`, 1), `ü.txt "1"`},
		"truncated":           {multistatus(self, `<D:response><D:href>/dav/</D:href><D:status>HTTP/1.1 507 Insufficient Storage</D:status></D:response>`), "CONNECTOR_UNAVAILABLE"},
		"cut between entries": {strings.TrimSuffix(multistatus(self), "</D:multistatus>"), "CONNECTOR_UNAVAILABLE"},
		"nothing":             {multistatus(), "CONNECTOR_UNAVAILABLE"},
		"outside of folder":   {multistatus(self, entry("/dav/../etc/a.txt", file)), "CONNECTOR_ADDRESS_WRONG"},
	} {
		items, err := list(t, func(string) string { return c.body })
		if got := strings.Join(items, ",") + string(connector.KindOf(err)); got != c.want {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, c.want)
		}
	}
}

func TestALinkToAParentFolderEndsTheListing(t *testing.T) {
	_, err := list(t, func(path string) string {
		return multistatus(entry(path, collection), entry(path+"loop/", collection))
	})
	if connector.KindOf(err) != connector.TooLarge {
		t.Error(err)
	}
}

func TestAnUnreadableFolderFailsTheListingAfterTheOthersUnlessItIsSkipped_K6(t *testing.T) {
	const statusInParent = 0
	for status, kind := range map[int]connector.Kind{
		http.StatusForbidden:          connector.MissingScope,
		http.StatusServiceUnavailable: connector.Unavailable,
		http.StatusLocked:             connector.WrongAddress,
		statusInParent:                connector.Unavailable,
	} {
		folder := entry("/hr/", collection)
		if status == statusInParent {
			folder = `<D:response><D:href>/hr/</D:href><D:status>HTTP/1.1 503 Service Unavailable</D:status></D:response>`
		}
		for skipped, want := range map[string]connector.Kind{"": kind, "other, /hr/": ""} {
			c := connectortest.Open(
				t,
				webdav.Type(),
				connector.Values{"url": "http://127.0.0.1", "skip_folders": skipped},
				func(r *http.Request) (*http.Response, error) {
					if r.URL.Path == "/hr/" {
						return connectortest.Respond(r, status, "")
					}
					return connectortest.Respond(
						r,
						http.StatusMultiStatus,
						multistatus(entry("/", collection), folder, entry("/z.txt", "")),
					)
				},
			)
			listed := 0
			_, err := c.List(t.Context(), func(connector.Item) error { listed++; return nil })
			if listed != 1 || connector.KindOf(err) != want || err != nil && !strings.Contains(err.Error(), `"hr"`) {
				t.Errorf("status %d, skipping %q: %d items, %v", status, skipped, listed, err)
			}
		}
	}
}

func TestAServerThatGoesDownEndsTheListing(t *testing.T) {
	folders, asked := []string{entry("/dav/", collection)}, map[string]bool{}
	for i := range 100 {
		folders = append(folders, entry(fmt.Sprint("/dav/", i), collection))
	}
	_, err := list(t, func(path string) string {
		if asked[path] = true; path == "/dav/" {
			return multistatus(folders...)
		}
		return ""
	})
	if connector.KindOf(err) != connector.Unavailable || len(asked) > 30 {
		t.Errorf("%d folders: %v", len(asked), err)
	}
}

func FuzzListing(f *testing.F) {
	f.Add(multistatus(entry("/dav/", collection), entry("/dav/a%20b.txt", "<D:getetag>1</D:getetag>")))
	f.Fuzz(func(t *testing.T, body string) {
		items, _ := list(t, func(string) string { return body })
		for _, item := range items {
			if !utf8.ValidString(item) || strings.HasPrefix(item, "../") || strings.HasPrefix(item, "/") {
				t.Errorf("listed %q", item)
			}
		}
	})
}
