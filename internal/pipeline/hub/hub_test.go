package hub_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/hub/hubtest"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/pipeline/transformer/transformertest"
)

const name, weights = "acme/tiny", transformer.WeightsFile

// fixture is a hub with one model, and an empty cache.
type fixture struct {
	*testing.T
	hub.Cache
	hub            *hubtest.Hub
	source, commit string

	mu       sync.Mutex
	requests []string // file and range
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{T: t, Cache: hub.Cache{Dir: filepath.Join(t.TempDir(), "cache")}, hub: hubtest.Start(t)}
	f.source = transformertest.Write(t, "modernbert", transformer.Embedder)
	f.commit = f.hub.Publish(t, name, f.source)
	f.onWeights(nil)
	return f
}

// onWeights logs requests, and passes those for the weights to an interceptor.
func (f *fixture) onWeights(intercept hubtest.Interceptor) {
	f.hub.Intercept(func(w http.ResponseWriter, r *http.Request, content []byte) bool {
		f.mu.Lock()
		f.requests = append(f.requests, strings.TrimSpace(path.Base(r.URL.Path)+" "+r.Header.Get("Range")))
		f.mu.Unlock()
		return intercept != nil && path.Base(r.URL.Path) == weights && intercept(w, r, content)
	})
}

// takeRequests returns the files that were requested since the last call.
func (f *fixture) takeRequests() (requests []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	requests, f.requests = f.requests, nil
	return requests
}

func (f *fixture) pull() (hub.Model, error) {
	return f.Pull(f.Context(), name, hub.PullOptions{Endpoint: f.hub.URL + "/"})
}

// mustPull pulls the model and runs it.
func (f *fixture) mustPull() hub.Model {
	f.Helper()
	m, err := f.pull()
	f.check(err)
	loaded, err := m.Open(1)
	f.check(err)
	defer loaded.Close()
	_, err = loaded.EmbedQuery(f.Context(), "hello")
	f.check(err)
	return m
}

func (f *fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) files() (files []string) {
	fs.WalkDir(os.DirFS(f.Dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, path)
		}
		return nil
	})
	return files
}

// breakAfter sends the first bytes of a file and breaks the connection. A request for the rest fails
// unless canResume is set.
func breakAfter(n int, canResume bool) hubtest.Interceptor {
	return func(w http.ResponseWriter, r *http.Request, content []byte) bool {
		if r.Header.Get("Range") != "" {
			if !canResume {
				w.WriteHeader(http.StatusBadGateway)
			}
			return !canResume
		}
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
		w.Write(content[:n])
		return true
	}
}

func TestAModelIsPulledListedAndRemoved_N4(t *testing.T) {
	f := newFixture(t)
	if _, err := f.Find(name); !errors.Is(err, hub.ErrNotFound) {
		t.Fatalf("before the pull: %v", err)
	}
	pulled := f.mustPull()
	folder, err := f.Find(f.source)
	f.check(err)
	if pulled.Revision != f.commit || pulled.Kind != transformer.Embedder || pulled.Dims != 64 ||
		pulled.Fingerprint != folder.Fingerprint {
		t.Errorf("pulled %+v, published %+v", pulled, folder)
	}
	if slices.Contains(f.takeRequests(), "shapes.json") {
		t.Error("a file that the model does not need was downloaded")
	}
	if listed, err := f.List(); err != nil || !slices.Equal(listed, []hub.Model{pulled}) {
		t.Errorf("listed %+v, %v", listed, err)
	}
	if again := f.mustPull(); again != pulled || f.takeRequests() != nil {
		t.Errorf("the second pull downloaded again: %+v", again)
	}
	f.check(f.Remove(name))
	if err := f.Remove(name); !errors.Is(err, hub.ErrNotFound) || f.files() != nil {
		t.Errorf("after removal: %v, %v", err, f.files())
	}
}

func TestAPullResumes_N4(t *testing.T) {
	t.Run("by itself", func(t *testing.T) {
		f := newFixture(t)
		f.onWeights(breakAfter(1000, true))
		f.mustPull()
		if got := f.takeRequests(); !slices.Contains(got, weights+" bytes=1000-") {
			t.Errorf("requests: %v", got)
		}
	})
	for title, c := range map[string]struct {
		between func(f *fixture)
		want    []string
	}{
		"in a later pull": {func(*fixture) {}, []string{weights + " bytes=1000-"}},
		"from a server without ranges": {func(f *fixture) {
			f.onWeights(func(w http.ResponseWriter, _ *http.Request, content []byte) bool { w.Write(content); return true })
		}, []string{weights + " bytes=1000-"}},
		"from the start if the part is wrong": {func(f *fixture) {
			f.check(os.WriteFile(filepath.Join(f.Dir, ".downloads", name, weights), make([]byte, 500), 0o644))
		}, []string{weights + " bytes=500-", weights}},
	} {
		t.Run(title, func(t *testing.T) {
			f := newFixture(t)
			f.onWeights(breakAfter(1000, false))
			if _, err := f.pull(); err == nil || strings.Contains(err.Error(), "secret") {
				t.Fatalf("the broken pull: %v", err)
			}
			if listed, _ := f.List(); listed != nil {
				t.Fatalf("an unfinished model is listed: %v", listed)
			}
			f.onWeights(nil)
			f.takeRequests()
			c.between(f)
			f.mustPull()
			if got := f.takeRequests(); !slices.Equal(
				slices.DeleteFunc(got, func(r string) bool { return r == transformer.TokenizerFile }),
				c.want,
			) {
				t.Errorf("requests: %v, want %v", got, c.want)
			}
		})
	}
}

func TestAFailedUpdateKeepsTheCachedModel_N4(t *testing.T) {
	f := newFixture(t)
	first := f.mustPull()
	f.hub.Publish(t, name, transformertest.Write(t, "bert", transformer.Embedder))
	f.onWeights(func(w http.ResponseWriter, _ *http.Request, content []byte) bool {
		w.Write(append(slices.Clone(content[:len(content)-1]), ^content[len(content)-1]))
		return true
	})
	if _, err := f.pull(); !errors.Is(err, hub.ErrChecksum) {
		t.Fatalf("a changed byte: %v", err)
	}
	if found, err := f.Find(name); err != nil || found != first {
		t.Fatalf("after the failure: %+v, %v", found, err)
	}
	f.onWeights(nil)
	second := f.mustPull()
	if files := strings.Join(f.files(), " "); second.Fingerprint == first.Fingerprint ||
		strings.Contains(files, first.Fingerprint) || strings.Contains(files, "1_Pooling") {
		t.Errorf("after the update: %s", files)
	}
	if pinned, err := f.Pull(
		t.Context(),
		name,
		hub.PullOptions{Endpoint: f.hub.URL, Revision: f.commit},
	); err != nil ||
		pinned != first {
		t.Errorf("the earlier revision: %+v, %v", pinned, err)
	}
}

func TestAPullRepairsADamagedModel_N4(t *testing.T) {
	f := newFixture(t)
	m := f.mustPull()
	f.check(os.RemoveAll(filepath.Join(f.Dir, ".compiled")))
	f.check(os.Truncate(filepath.Join(m.Dir, weights), 5000))
	if _, err := m.Open(1); !errors.Is(err, transformer.ErrDamaged) ||
		!strings.Contains(err.Error(), "granary model pull "+name) {
		t.Errorf("truncated weights: %v", err)
	}
	f.takeRequests()
	f.mustPull()
	if got := f.takeRequests(); !slices.Equal(got, []string{weights}) {
		t.Errorf("the repair downloaded %v", got)
	}
	f.check(os.WriteFile(filepath.Join(m.Dir, "granary.json"), []byte("{"), 0o644))
	if _, err := f.List(); !errors.Is(err, transformer.ErrDamaged) {
		t.Errorf("an invalid manifest: %v", err)
	}
	f.mustPull()
}

func TestAnUnsupportedModelIsRejectedBeforeItsWeightsAreDownloaded_N4(t *testing.T) {
	f := newFixture(t)
	f.check(os.WriteFile(filepath.Join(f.source, transformer.ConfigFile), []byte(`{"model_type": "gpt2"}`), 0o644))
	f.hub.Publish(t, name, f.source)
	if _, err := f.pull(); !errors.Is(err, transformer.ErrUnsupported) || slices.Contains(f.takeRequests(), weights) ||
		f.files() != nil {
		t.Errorf("got %v, and the files %v", err, f.files())
	}
	f.check(os.Remove(filepath.Join(f.source, weights)))
	f.hub.Publish(t, name, f.source)
	if _, err := f.pull(); !errors.Is(err, transformer.ErrUnsupported) || !strings.Contains(err.Error(), weights) {
		t.Errorf("without weights: %v", err)
	}
}

func TestBadNamesAreRejected_N4(t *testing.T) {
	f := newFixture(t)
	for _, bad := range []string{"", "tiny", "../tiny", "acme/..", "acme/tiny/more", "/acme/tiny", ".compiled/x", "acme/ti ny"} {
		if _, err := f.Pull(
			t.Context(),
			bad,
			hub.PullOptions{Endpoint: f.hub.URL},
		); !errors.Is(err, hub.ErrInvalidName) ||
			!errors.Is(f.Remove(bad), hub.ErrInvalidName) {
			t.Errorf("%q: %v", bad, err)
		}
	}
	if _, err := f.Pull(
		t.Context(),
		"acme/other",
		hub.PullOptions{Endpoint: f.hub.URL},
	); !errors.Is(
		err,
		hub.ErrNotOnHub,
	) {
		t.Errorf("an unknown model: %v", err)
	}
}

func TestAFolderThatWasNotPulledIsLeftAlone_N4(t *testing.T) {
	f := newFixture(t)
	f.check(os.CopyFS(filepath.Join(f.Dir, name), os.DirFS(f.source)))
	before := f.files()
	if _, err := f.pull(); err == nil || f.Remove(name) == nil || !slices.Equal(f.files(), before) {
		t.Errorf("got %v, and the files %v", err, f.files())
	}
}

func TestOnePullOfAModelRunsAtATime_N4(t *testing.T) {
	f := newFixture(t)
	var second error
	_, err := f.Pull(t.Context(), name, hub.PullOptions{Endpoint: f.hub.URL, Progress: func(p hub.Progress) {
		if p.File == "" {
			_, second = f.pull()
		}
	}})
	if err != nil || !errors.Is(second, hub.ErrBusy) {
		t.Errorf("first %v, second %v", err, second)
	}
}

// silentHub starts a response and sends nothing more.
type silentHub struct{}

func (silentHub) RoundTrip(r *http.Request) (*http.Response, error) {
	body, w := io.Pipe()
	context.AfterFunc(r.Context(), func() { w.CloseWithError(r.Context().Err()) })
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

func TestAPullFromASilentHubEnds_N4(t *testing.T) {
	cache := hub.Cache{Dir: t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		_, err := cache.Pull(t.Context(), name, hub.PullOptions{
			Endpoint: "http://hub.invalid",
			Client:   &http.Client{Transport: silentHub{}},
		})
		if err == nil || !strings.Contains(err.Error(), "no data") || time.Since(start) != time.Minute {
			t.Errorf("got %v after %s", err, time.Since(start))
		}
	})
}
