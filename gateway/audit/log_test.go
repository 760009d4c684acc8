package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv("GRANARY_AUDIT_CHILD"); dir != "" {
		os.Exit(child(dir))
	}
	goleak.VerifyTestMain(m)
}

func check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// store is the embedded store with a switch for an outage.
type store struct {
	*embedded.Store
	away  atomic.Bool
	tried chan struct{} // signals each attempt during the outage, without blocking
}

func (s *store) PutAccesses(ctx context.Context, list []storeapi.Access) error {
	if s.away.Load() {
		select {
		case s.tried <- struct{}{}:
		default:
		}
		return storeapi.ErrUnavailable
	}
	return s.Store.PutAccesses(ctx, list)
}

func newStore(t testing.TB) *store {
	t.Helper()
	s, err := embedded.Open(t.Context(), embedded.Config{Dir: embeddedtest.Folder(t)})
	check(t, err)
	t.Cleanup(func() { check(t, s.Close()) })
	return &store{Store: s, tried: make(chan struct{}, 1)}
}

func call(tenant string, n int) storeapi.Access {
	return storeapi.Access{
		Tenant:     tenant,
		Time:       time.Now(),
		Principal:  "ada",
		Credential: "token",
		Method:     "m",
		RequestID:  fmt.Sprint(n),
		Code:       "ok",
	}
}

func openLog(t testing.TB, dir string, s storeapi.AuditStore) *Log {
	t.Helper()
	l, err := Open(Config{Dir: dir, Node: "n", Store: s})
	check(t, err)
	return l
}

// stored verifies all of a tenant's chains, and counts the records for each request id.
func stored(t testing.TB, s storeapi.AuditStore, tenant string) map[string]int {
	t.Helper()
	out := make(map[string]int)
	streams, err := s.Streams(context.Background(), tenant, "", 1000)
	check(t, err)
	for _, h := range streams {
		list, err := s.StreamAccesses(context.Background(), tenant, h.Stream, 0, 1_000_000)
		check(t, err)
		var c storeapi.Chain
		for _, a := range list {
			check(t, c.FollowAccess(a))
			out[a.RequestID]++
		}
		if c.Seq != h.Seq || !bytes.Equal(c.Hash, h.Hash) {
			t.Fatalf("stream %s ends at %d, its head is %d", h.Stream, c.Seq, h.Seq)
		}
	}
	return out
}

func wantOnce(t testing.TB, got map[string]int, n int) {
	t.Helper()
	for i := range n {
		if got[fmt.Sprint(i)] != 1 {
			t.Fatalf("record %d is there %d times", i, got[fmt.Sprint(i)])
		}
	}
}

func files(t testing.TB, dir string) int {
	t.Helper()
	list, err := filepath.Glob(filepath.Join(dir, "*"+segmentSuffix))
	check(t, err)
	return len(list)
}

func TestI1_RecordsOfManyCallersReachTheStoreOnceInTheirChains(t *testing.T) {
	s, dir := newStore(t), filepath.Join(t.TempDir(), "audit")
	l := openLog(t, dir, s)
	var all sync.WaitGroup
	for i := range 400 {
		all.Go(func() {
			if err := l.Record(call([]string{"acme", "other"}[i%2], i)); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	check(t, l.Close(t.Context()), l.Close(t.Context()))
	got := stored(t, s, "acme")
	for id, n := range stored(t, s, "other") {
		got[id] += n
	}
	wantOnce(t, got, 400)
	if n := files(t, dir); n != 0 {
		t.Fatalf("%d segments stay", n)
	}
	if st := l.Stats(); st.Records != 400 || st.Shipped != 400 || st.Backlog != 0 || st.Refused != 0 || st.Lag != 0 {
		t.Fatalf("%+v", st)
	}
	if err := l.Record(call("acme", 1)); !errors.Is(err, ErrUnavailable) {
		t.Fatalf("a closed log says %v", err)
	}
}

func TestI1_RecordsWaitOnTheDiskWhileTheStoreIsUnavailable(t *testing.T) {
	s, dir := newStore(t), filepath.Join(t.TempDir(), "audit")
	s.away.Store(true)
	l := openLog(t, dir, s)
	for i := range 10 {
		check(t, l.Record(call("acme", i))) // a store outage fails no call
	}
	<-s.tried
	if st := l.Stats(); st.Lag <= 0 || st.Lag > time.Hour || st.Backlog == 0 {
		t.Fatalf("while the store is away: %+v", st)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	check(t, l.Close(gone)) // the process exits during the outage
	if len(stored(t, s, "acme")) != 0 || files(t, dir) == 0 {
		t.Fatal("the records are not where they should be")
	}
	s.away.Store(false)
	l = openLog(t, dir, s)
	check(t, l.Record(call("acme", 10)))
	check(t, l.Close(t.Context()))
	wantOnce(t, stored(t, s, "acme"), 11)
	if n := files(t, dir); n != 0 {
		t.Fatalf("%d segments stay", n)
	}
}

// lines collects log lines.
type lines struct {
	mu   sync.Mutex
	text []string
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, string(b))
	return len(b), nil
}

func (l *lines) has(what string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.text {
		if strings.Contains(line, what) {
			n++
		}
	}
	return n
}

func folderSize(t testing.TB, dir string) (bytes int64) {
	t.Helper()
	list, err := os.ReadDir(dir)
	check(t, err)
	for _, e := range list {
		info, err := e.Info()
		if isGone(err) { // the log renamed its spare segment after the listing
			return folderSize(t, dir)
		}
		check(t, err)
		bytes += info.Size()
	}
	return bytes
}

func TestI1_BacklogIsBoundedAndReported(t *testing.T) {
	s, dir, told := newStore(t), t.TempDir(), &lines{}
	s.away.Store(true)
	l, err := Open(Config{
		Dir:      dir,
		Node:     "n",
		Store:    s,
		MaxBytes: MinMaxBytes,
		Logger:   slog.New(slog.NewTextHandler(told, nil)),
	})
	check(t, err)
	n := 0
	for l.Ready() == nil {
		var all sync.WaitGroup
		for range 64 {
			a := call("acme", n)
			a.Resource = strings.Repeat("r", maxFieldBytes)
			a.Principal = strings.Repeat("p", maxFieldBytes)
			a.Method = strings.Repeat("m", maxFieldBytes)
			all.Go(func() {
				if err := l.Record(a); err != nil {
					t.Error(err)
				}
			})
			n++
		}
		all.Wait()
	}
	if waits := l.Stats().Backlog; waits < MinMaxBytes || waits > MinMaxBytes+64*4<<10 || n < MinMaxBytes/4000 {
		t.Fatalf("%d records of %d bytes wait: %v", n, waits, l.Ready())
	}
	if size := folderSize(t, dir); size > MinMaxBytes+3*segmentBytes {
		t.Fatalf("%d bytes on the disk", size)
	}
	for range 100 { // calls that were in flight
		check(t, l.Record(call("acme", n)))
		n++
	}
	for err == nil {
		a := call("acme", n)
		a.Resource = strings.Repeat("r", maxFieldBytes)
		a.Principal = strings.Repeat("p", maxFieldBytes)
		a.Method = strings.Repeat("m", maxFieldBytes)
		err = l.Record(a)
		n++
	}
	if size := folderSize(t, dir); !errors.Is(err, ErrUnavailable) || size > MinMaxBytes+3*segmentBytes {
		t.Fatalf("%v with %d bytes on the disk", err, size)
	}
	s.away.Store(false)
	for late := time.Now().Add(time.Minute); l.Ready() != nil || told.has("backlog is back to normal") == 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(late) {
			t.Fatal(l.Ready(), told.text)
		}
	}
	check(t, l.Record(call("acme", n-1)), l.Close(t.Context()))
	wantOnce(t, stored(t, s, "acme"), n)
	if told.has("backlog has reached half") != 1 || told.has("backlog is full") != 1 ||
		told.has("backlog is back to normal") != 1 {
		t.Fatal(told.text)
	}
}

// failingDisk is a disk whose next writes or syncs fail.
type failingDisk struct {
	disk
	write, sync atomic.Int64
	cut         atomic.Int64 // bytes a failing write leaves; 0: half of them
	noSpare     atomic.Bool  // only the first segment can be created
}

type failingFile struct {
	writer
	d *failingDisk
}

func (f failingFile) WriteAt(b []byte, at int64) (int, error) {
	if f.d.write.Load() > 0 && f.d.write.Add(-1) >= 0 {
		n, _ := f.writer.WriteAt(b[:min(cmp.Or(f.d.cut.Load(), int64(len(b)/2)), int64(len(b)))], at)
		return n, syscall.ENOSPC
	}
	return f.writer.WriteAt(b, at)
}

func (f failingFile) Sync() error {
	if f.d.sync.Load() > 0 && f.d.sync.Add(-1) >= 0 {
		return syscall.EIO
	}
	return f.writer.Sync()
}

func (f failingFile) Truncate(int64) error { return syscall.EIO }

func (d *failingDisk) create(n, size int64) (*segment, error) {
	if n > 1 && d.noSpare.Load() {
		return nil, syscall.ENOSPC
	}
	s, err := d.disk.create(n, size)
	if err == nil {
		s.file = failingFile{s.file, d}
	}
	return s, err
}

func TestI1_FailedWriteFailsItsCallsAndLaterOnesUntilItWorksAgain(t *testing.T) {
	for _, what := range []string{"write", "sync"} {
		t.Run(what, func(t *testing.T) {
			s, dir := newStore(t), t.TempDir()
			d := &failingDisk{disk: osDisk{dir}}
			d.noSpare.Store(true) // keeps the log from recovering before the test has seen the failure
			l, err := open(Config{Dir: dir, Node: "n", Store: s}, d)
			check(t, err)
			check(t, l.Record(call("acme", 0)), l.Record(call("acme", 1)))
			map[string]*atomic.Int64{"write": &d.write, "sync": &d.sync}[what].Store(1)
			if err := l.Record(call("acme", 100)); !errors.Is(err, ErrUnavailable) {
				t.Fatalf("the call whose record was not written: %v", err)
			}
			if err := l.Ready(); !errors.Is(err, ErrUnavailable) {
				t.Fatalf("after a failed write: %v", err)
			}
			if err := l.Record(call("acme", 101)); !errors.Is(err, ErrUnavailable) {
				t.Fatalf("a later call: %v", err)
			}

			d.noSpare.Store(false)
			for l.Ready() != nil {
				time.Sleep(10 * time.Millisecond)
			}
			check(t, l.Record(call("acme", 2)))
			if st := l.Stats(); st.Refused != 2 || st.Records != 3 {
				t.Fatalf("%+v", st)
			}
			check(t, l.Close(t.Context()))
			wantOnce(t, stored(t, s, "acme"), 3)
			// Remains of the failed group on the disk must not conflict with later records of the same
			// numbers.
			l = openLog(t, dir, s)
			check(t, l.Close(t.Context()))
			wantOnce(t, stored(t, s, "acme"), 3)
		})
	}
}

func TestI1_WriteCutAtAnyByteLosesNothingThatWasAcknowledged(t *testing.T) {
	whole := int64(len(appendFrame(nil, clean(call("acme", 100)))))
	for cut := int64(1); cut <= whole; cut += testsize.Of[int64](7, 31) {
		s, dir := newStore(t), t.TempDir()
		s.away.Store(true)
		d := &failingDisk{disk: osDisk{dir}}
		l, err := open(Config{Dir: dir, Node: "n", Store: s}, d)
		check(t, err)
		check(t, l.Record(call("acme", 0)), l.Record(call("acme", 1)))
		d.cut.Store(cut)
		d.write.Store(1)
		if err := l.Record(call("acme", 100)); !errors.Is(err, ErrUnavailable) {
			t.Fatalf("cut at %d of %d: %v", cut, whole, err)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		check(t, l.Close(gone)) // the process exits with the partial write on its disk
		s.away.Store(false)
		l = openLog(t, dir, s)
		check(t, l.Record(call("acme", 2)), l.Close(t.Context()))
		wantOnce(t, stored(t, s, "acme"), 3)
		if n := files(t, dir); n != 0 {
			t.Fatalf("cut at %d: %d segments stay", cut, n)
		}
	}
}

// unsyncedDisk is a disk whose syncs take no time.
type unsyncedDisk struct{ disk }

type unsyncedFile struct{ writer }

func (unsyncedFile) Sync() error { return nil }

func (d unsyncedDisk) create(n, size int64) (*segment, error) {
	s, err := d.disk.create(n, size)
	if err == nil {
		s.file = unsyncedFile{s.file}
	}
	return s, err
}

func TestI1_UnauthenticatedFloodIsCountedAndCannotFillTheDisk(t *testing.T) {
	// Slow syncs would keep the calls below the rate limit.
	s, dir := newStore(t), t.TempDir()
	l, err := open(Config{Dir: dir, Node: "n", Store: s}, unsyncedDisk{osDisk{dir}})
	check(t, err)

	for i := range 5000 {
		check(t, l.Record(storeapi.Access{
			Count:     1,
			Time:      time.Now(),
			Method:    "m",
			RequestID: fmt.Sprint(i),
			Code:      "unauthenticated",
		}))
	}
	check(t, l.Record(call("acme", 0)))
	check(t, l.Close(t.Context()))
	wantOnce(t, stored(t, s, "acme"), 1)
	list, err := s.Accesses(t.Context(), storeapi.AccessQuery{Limit: 10_000})
	check(t, err)
	var counted int64
	for _, a := range list {
		counted += a.Count
	}
	last := list[len(list)-1]
	if counted != 5000 || len(list) > 1000 || last.Phase != storeapi.PhaseSummary {
		t.Fatalf("%d records stand for %d calls, the last is %+v", len(list), counted, last)
	}
}

func TestI1_DamagedSegmentLosesOnlyItsLaterRecords(t *testing.T) {
	s, dir := newStore(t), t.TempDir()
	s.away.Store(true)
	l := openLog(t, dir, s)
	for i := range 10 {
		check(t, l.Record(call("acme", i)))
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	check(t, l.Close(gone))
	list, err := filepath.Glob(filepath.Join(dir, "*"))
	check(t, err)
	data, err := os.ReadFile(list[0])
	check(t, err)
	data[len(data)*3/4] ^= 1
	check(t, os.WriteFile(list[0], data, 0o600))
	check(
		t,
		os.WriteFile(filepath.Join(dir, segmentName(7)), []byte("granary?"), 0o600),
		os.WriteFile(filepath.Join(dir, segmentName(8)), nil, 0o600),
		os.WriteFile(filepath.Join(dir, "else"), nil, 0o600),
	)
	s.away.Store(false)
	l = openLog(t, dir, s)
	check(t, l.Record(call("acme", 10)), l.Close(t.Context()))
	got := stored(t, s, "acme")
	wantOnce(t, got, 6)
	if st := l.Stats(); st.Lost != 2 || got["10"] != 1 || st.Backlog != 0 {
		t.Fatalf("%+v, %v", st, got)
	}
}

func TestI1_EvictedTenantsContinueInNewStreams(t *testing.T) {
	l := &Log{boot: "n#1", chains: make(map[string]*storeapi.Chain)}
	seen := make(map[string]bool)
	for i := range maxChains + 10 {
		for _, tenant := range []string{fmt.Sprint("t", i), "always"} {
			a := storeapi.Access{Tenant: tenant}
			l.link(&a)
			key := fmt.Sprint(a.Tenant, a.Stream, a.Seq)
			if seen[key] {
				t.Fatalf("%s was given twice", key)
			}
			seen[key] = true
		}
	}
	if l.generation != 1 || len(l.chains) > maxChains {
		t.Fatalf("generation %d with %d chains", l.generation, len(l.chains))
	}
}

func FuzzReadFrame(f *testing.F) {
	a := call("acme", 1)
	a.Hash = storeapi.LinkAccess(nil, a)
	one := appendFrame(nil, a)
	f.Add(one)
	f.Add(one[:len(one)-1])
	f.Add(append(one, one...))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		for at := int64(0); ; {
			a, n, err := readFrame(r)
			if err != nil {
				if !errors.Is(err, io.EOF) && !errors.Is(err, errTorn) {
					t.Fatal(err)
				}
				return
			}
			if again := appendFrame(nil, a); !bytes.Equal(again, b[at:at+n]) {
				t.Fatalf("%x was read, and is written as %x", b[at:at+n], again)
			}
			at += n
		}
	})
}

func TestI1_StreamsAreRenewedSoThatRetiredOnesAreOver(t *testing.T) {
	s, dir := newStore(t), t.TempDir()
	l, err := Open(Config{Dir: dir, Node: "n", Store: s, Renew: time.Millisecond})
	check(t, err)
	n, late := 0, time.Now().Add(20*time.Second)
	for {
		check(t, l.Record(call("acme", n)))
		n++
		l.writing.Lock()
		renewed := l.generation
		l.writing.Unlock()
		if renewed > 0 {
			break
		}
		if time.Now().After(late) {
			t.Fatal("its streams never end")
		}
		time.Sleep(20 * time.Millisecond)
	}
	check(t, l.Record(call("acme", n)), l.Close(t.Context()))
	wantOnce(t, stored(t, s, "acme"), n+1)
	streams, err := s.Streams(t.Context(), "acme", "", 10)
	if check(t, err); len(streams) < 2 {
		t.Fatal(streams)
	}
}
