package audit

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/storagetest"
)

// big returns a record of about 8,000 bytes.
func big(n int) storeapi.Access {
	a := call("acme", n)
	for _, f := range []*string{&a.Principal, &a.KeyID, &a.Method, &a.Resource, &a.Remote, &a.Code, &a.Reason} {
		*f = strings.Repeat("x", maxFieldBytes)
	}
	return a
}

// awaitSpare waits for the attempt to create the next segment, which is how the log learns that the disk is full.
func awaitSpare(l *Log) {
	l.spare.mu.Lock()
	defer l.spare.mu.Unlock()
	for l.spare.made == nil && l.spare.err == nil {
		l.spare.changed.Wait()
	}
}

func TestI1_FullDiskRejectsNewCallsAndRecordsThoseInFlight(t *testing.T) {
	storagetest.OnSmallDisk(t, 3*segmentBytes-8192, func(dir string) { // two segments, and not a third
		inner, err := embedded.Open(t.Context(), embedded.Config{Dir: filepath.Join(t.TempDir(), "data")})
		check(t, err)
		defer inner.Close()
		s := &store{Store: inner, tried: make(chan struct{}, 1)}
		s.away.Store(true)
		l := openLog(t, dir, s)
		n := 0
		for l.Ready() == nil {
			check(t, l.Record(big(n))) // an admitted call's record is never rejected
			awaitSpare(l)
			if n++; n > 10*segmentBytes/8000 {
				t.Fatal("the disk never is full")
			}
		}
		if err := l.Ready(); !strings.Contains(err.Error(), "no disk space") || l.failed.Load() {
			t.Fatal(err)
		}
		for range reserveBytes / 2 / 8000 {
			check(t, l.Record(big(n)))
			n++
		}
		s.away.Store(false) // shipping the segments frees the disk
		for late := time.Now().Add(20 * time.Second); l.Ready() != nil; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(late) {
				t.Fatal(l.Ready())
			}
		}
		check(t, l.Record(big(n)))
		check(t, l.Close(context.Background()))
		wantOnce(t, stored(t, inner, "acme"), n+1)
		if st := l.Stats(); st.Refused != 0 || st.Lost != 0 {
			t.Fatalf("%+v", st)
		}
	})
}

func TestI1_CompletelyFullDiskFailsCallsUntilThereIsSpace(t *testing.T) {
	storagetest.OnSmallDisk(t, 2*segmentBytes-8192, func(dir string) { // one segment, and not a second
		inner, err := embedded.Open(t.Context(), embedded.Config{Dir: filepath.Join(t.TempDir(), "data")})
		check(t, err)
		defer inner.Close()
		s := &store{Store: inner, tried: make(chan struct{}, 1)}
		s.away.Store(true)
		l := openLog(t, dir, s)
		n := 0
		for ; err == nil; n++ { // ignores Ready
			err = l.Record(big(n))
		}
		if !errors.Is(err, ErrUnavailable) || n*8000 < segmentBytes-2*9000 || n*7000 > segmentBytes {
			t.Fatalf("record %d: %v", n, err)
		}
		s.away.Store(false)
		for late := time.Now().Add(20 * time.Second); l.Ready() != nil; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(late) {
				t.Fatal(l.Ready())
			}
		}
		check(t, l.Record(call("acme", n)))
		check(t, l.Close(context.Background()))
		got := stored(t, inner, "acme")
		wantOnce(t, got, n-1)
		if got[fmt.Sprint(n)] != 1 {
			t.Fatal("the record behind is not there")
		}
	})
}
