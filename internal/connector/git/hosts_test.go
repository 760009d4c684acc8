package git

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/connectortest"
)

func peekBody(r *http.Request) string {
	if r.Body == nil {
		return ""
	}
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	return string(body)
}

func TestHabitsOfHosts_K6(t *testing.T) {
	repo, network := newRepository(t, true), connectortest.Loopback(t)
	repo.write("Docs/readme.txt", "text")
	repo.commit()
	const otherHost = "127.0.0.1:1"
	redirectTo := func(address string, next connectortest.Transport) connectortest.Transport {
		return func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == "/old/info/refs" {
				return connectortest.Respond(
					r,
					http.StatusMovedPermanently,
					"",
					"Location",
					address+"/handbook/info/refs?"+r.URL.RawQuery,
				)
			}
			return next(r)
		}
	}
	for name, c := range map[string]struct {
		path string
		host connectortest.Transport
		want connector.Kind
	}{
		"needs multi_ack": {"/handbook", func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost && !strings.Contains(peekBody(r), " multi_ack") {
				return connectortest.Respond(r, http.StatusBadRequest, "TF401041")
			}
			return network(r)
		}, ""},
		"redirects only the refs": {"/old", redirectTo(repo.address, network), ""},
		"redirects to a public copy on another host": {"/old", redirectTo("http://"+otherHost, func(r *http.Request) (*http.Response, error) {
			if r.URL.Host != otherHost || r.Header.Get("Authorization") != "" {
				t.Errorf("%s got the token", r.URL)
			}
			proxied := r.Clone(r.Context())
			proxied.URL.Host = strings.TrimPrefix(repo.address, "http://")
			proxied.SetBasicAuth("git", token)
			resp, err := network(proxied)
			if err == nil {
				resp.Request = r
			}
			return resp, err
		}), ""},
		"redirects to a private copy on another host": {"/old", redirectTo("http://"+otherHost, func(r *http.Request) (*http.Response, error) {
			return connectortest.Respond(r, http.StatusUnauthorized, "")
		}), connector.WrongAddress},
	} {
		source := connectortest.Open(t, Type(), connectortest.With(repo.values(), "url", repo.address+c.path), c.host)
		if err := source.Check(t.Context()); connector.KindOf(err) != c.want {
			t.Errorf("%s: %v", name, err)
		} else if err == nil {
			if got, err := connectortest.Read(
				t.Context(),
				source,
				connectortest.List(t, source)["readme.txt"],
			); got != "text" {
				t.Errorf("%s: %q, %v", name, got, err)
			}
		}
	}
}

func TestTheNeededFilesAreFetchedInOneRequest_K6(t *testing.T) {
	repo, network := newRepository(t, true), connectortest.Loopback(t)
	for i := range 40 {
		repo.write(fmt.Sprintf("Docs/%d.md", i), fmt.Sprint(strings.Repeat("Shared text. ", 50), i%30))
		repo.write(fmt.Sprintf("Docs/%d.txt", i), fmt.Sprint("unchanged ", i))
	}
	repo.commit()
	var wants []int
	needed := func(item connector.Item) bool { return strings.HasSuffix(item.Path, ".md") }
	c, err := Type().Open(connector.Config{Values: repo.values(), WillFetch: needed,
		Client: &http.Client{Transport: connectortest.Transport(func(r *http.Request) (*http.Response, error) {
			wants = append(wants, strings.Count(peekBody(r), "want "))
			return network(r)
		})}})
	if err != nil {
		t.Fatal(err)
	}
	for _, item := range connectortest.List(t, c) {
		if !needed(item) {
			continue
		}
		if got, err := connectortest.Read(
			t.Context(),
			c,
			item,
		); plumbing.ComputeHash(
			plumbing.BlobObject,
			[]byte(got),
		).String() != item.Fingerprint {
			t.Errorf("%s: %v", item.Path, err)
		}
	}
	if held := c.(*source).listed.Load().blobs.heldBytes; fmt.Sprint(wants) != "[0 1 30]" || held != 0 {
		t.Errorf("objects per request: %v; %d bytes are still held", wants, held)
	}
}

func TestBatchesStayWithinTheMemoryBudget(t *testing.T) {
	const files, huge, missing = 200, 50, 120
	memory, requests := make([]byte, 2*maxHeldBytes), 0
	l := newBlobLoader(func(_ context.Context, blobs []plumbing.Hash, budget int64) (objects, error) {
		requests++
		objs := objects{}
		for _, blob := range blobs {
			if objs[blob] = memory[:1<<20]; blob[0] == huge {
				objs[blob] = memory
			}
			if budget -= int64(len(objs[blob])); budget < 0 {
				return nil, connector.Errorf(connector.TooLarge, "too large")
			} else if blob[0] == missing {
				return nil, connector.Errorf(connector.Unavailable, "not our ref")
			}
		}
		return objs, nil
	})
	for i := range byte(files) {
		l.expect(plumbing.Hash{i})
	}
	for i := range byte(files) {
		if _, err := l.load(
			t.Context(),
			plumbing.Hash{i},
		); (err != nil) != (i == missing) ||
			l.heldBytes > maxHeldBytes {
			t.Errorf("file %d: %v, with %d bytes held", i, err, l.heldBytes)
		}
	}
	if requests > files/4 {
		t.Errorf("%d requests", requests)
	}
}
