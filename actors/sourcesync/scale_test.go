package sourcesync

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	"granary.dev/granary/storage/embedded"
)

// bucket generates its objects, of which the first 100 have changed.
type bucket struct {
	objects int
	fetched atomic.Int64
	atEnd   func()
}

func object(i, version int) connector.Item {
	path := fmt.Sprintf("folder/%d.txt", i)
	return connector.Item{
		ID:          path,
		Path:        path,
		Fingerprint: fmt.Sprint(i, "-", version),
		Link:        "https://example.com/" + path,
	}
}

func (*bucket) Check(context.Context) error { return nil }

func (b *bucket) List(_ context.Context, yield func(connector.Item) error) (string, error) {
	defer b.atEnd()
	for i := range b.objects {
		item := object(i, 1)
		if i < 100 {
			item = object(i, 2)
		}
		item.Ref = strings.Repeat("x", 1000) // a run that kept its items would show in the heap
		if err := yield(item); err != nil {
			return "", err
		}
	}
	return "", nil
}

func (b *bucket) Fetch(_ context.Context, item connector.Item) (io.ReadCloser, error) {
	b.fetched.Add(1)
	return io.NopCloser(strings.NewReader(item.Fingerprint)), nil
}

// folder plays the grain: it applies the real rules to the real state.
type folder struct {
	mu sync.Mutex
	*kb.KB
}

func (f *folder) apply(events []kb.Event, err error) error {
	for _, e := range events {
		if err == nil {
			err = f.Apply(f.Revision()+1, time.Now(), e)
		}
	}
	return err
}

func (f *folder) sync(origin, name, sha string, item kb.SourceItem) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	a, err := f.SyncItem(kb.AddRequest{
		NewID:   fmt.Sprint("d", f.Revision()),
		Origin:  origin,
		Name:    name,
		Source:  kb.Source{Blob: sha, SHA256: sha},
		Limits:  settings.Limits{DocumentsPerKB: 1 << 30, StorageBytes: 1 << 40},
		Site:    "b",
		SiteRun: f.Connectors.Get("b").Last().Number,
		Format:  kb.FormatNewest,
	}, item)
	return f.apply(a.Events, err)
}

func (f *folder) Ask(_ context.Context, _, _, _ string, m proto.Message) (proto.Message, error) {
	r := m.(*nodev1.KnowledgeBaseCall).GetSyncItem()
	spec := r.GetDocument().GetSpec()
	return &nodev1.KnowledgeBaseReply{}, f.sync(
		spec.GetOrigin(),
		spec.GetDisplayName(),
		r.GetDocument().GetSource().GetSha256(),
		kb.SourceItem{Fingerprint: r.GetFingerprint(), Link: r.GetLink()},
	)
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the second cycle empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// GRANARY_TEST_CONNECTOR_OBJECTS sets the size of the source.
func TestARunOverManyObjectsFetchesOnlyTheChangedOnes_K6(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	n, _ := strconv.Atoi(os.Getenv("GRANARY_TEST_CONNECTOR_OBJECTS"))
	source, f := &bucket{objects: max(n, 10_000)}, &folder{KB: kb.New("notes")}
	check(f.apply(f.Create("uid", kb.Patch{})))
	check(f.apply(f.Connectors.Create(*Blank("b", "bucket"))))
	check(f.apply(f.Connectors.BeginRun("b", kb.RunRequest{}, false, time.Now())))
	for i := range source.objects {
		o := object(i, 1)
		check(f.sync(originPrefix("b")+o.ID, o.Path, o.Fingerprint, kb.SourceItem{
			Fingerprint: o.Fingerprint,
			Link:        o.Link,
		}))
	}
	store, err := embedded.Open(t.Context(), embedded.Config{Dir: t.TempDir()})
	check(err)
	defer store.Close()
	cfg := &Config{
		Blobs:  store,
		Core:   &grain.Config{Asker: f},
		Logger: slog.Default(),
		Sources: Sources{NewClient: func() *http.Client { return &http.Client{} },
			Types: []connector.Type{{
				Name: "bucket",
				New:  func(connector.Config) (connector.Connector, error) { return source, nil },
			}}},
	}

	revision, heap := f.Revision(), liveHeap()
	source.atEnd = func() { heap = liveHeap() - heap }
	run := NewRun(
		t.Context(),
		cfg,
		storeapi.Identity{Tenant: "acme", ID: "notes"},
		f.KB,
		f.Connectors.Get("b"),
		f.Connectors.Get("b").Last(),
		nil,
	)
	defer run.Cancel()
	check(run.run())

	events := f.Revision() - revision
	t.Logf("%d objects: %d fetches, %d events, %d bytes of heap per object",
		source.objects, source.fetched.Load(), events, heap/int64(source.objects))
	const perChange = 3 // the cancellation of the queued version, the new version and its fingerprint
	if source.fetched.Load() != 100 || events != 100*perChange || len(run.gone) > 0 || run.result.Error != nil ||
		run.result.Failed > 0 {
		t.Errorf("result %+v, %d gone", run.result, len(run.gone))
	}
	if limit := int64(200*source.objects + 4<<20); heap > limit {
		t.Errorf("the run holds %d bytes, want at most %d", heap, limit)
	}
}
