package backup_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/storage/backup"
)

// emptyStore is one copy of a store without rows, which has a backup every 6 hours and a ledger every hour.
type emptyStore struct {
	*backup.Ledgers
	isBroken, isPaused, isUndecided atomic.Bool
}

func (s *emptyStore) Revival(context.Context) (r storeapi.Revival, _ error) {
	if s.isUndecided.Load() {
		r.Ledger = "the original's"
	}
	return r, nil
}

func (s *emptyStore) ClearRevival(context.Context) error {
	s.isUndecided.Store(false)
	return nil
}

func startEmptyStore(ctx context.Context, dir, owner string) *emptyStore {
	s := newEmptyStore(backup.Directory{Path: dir, StoreID: "0a", Owner: owner}, owner)
	go s.Schedule.Run(ctx)
	go s.Run(ctx)
	return s
}

func newEmptyStore(to backup.Destination, owner string) *emptyStore {
	s := &emptyStore{}
	schedule := &backup.Schedule{
		Directory: to,
		Every:     6 * time.Hour,
		Keep:      2,
		Paused:    s.isPaused.Load,
		Logger:    slog.New(slog.DiscardHandler),
		Keyring:   func() backup.Keyring { return nil },
		Write: func(_ context.Context, start backup.StartFunc) error {
			w, err := start(backup.Header{Created: time.Now()})
			if err != nil || s.isBroken.Load() {
				return err
			}
			return w.Close(nil)
		},
	}
	s.Ledgers = &backup.Ledgers{Schedule: schedule, Every: time.Hour, StoreID: "0a", Owner: owner, Revivals: s}
	return s
}

func TestScheduleKeepsTheLedgersThatARestoreNeeds_M4(t *testing.T) {
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "granary-0b.at-21000101T000000Z.owner-0.ledger"), nil, 0o600))

	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		expect := func(wait time.Duration, want string) {
			t.Helper()
			time.Sleep(wait)
			synctest.Wait()

			found, err := backup.FindSuccessors(t.Context(), backup.Directory{Path: dir}, "0a", start)
			check(t, err)
			var hours []string
			for _, f := range found {
				if strings.HasSuffix(f.Name, ".ledger") {
					hours = append(hours, f.Created.UTC().Format("15h"))
				}
			}
			if got := strings.Join(hours, " "); got != want {
				t.Fatalf("after %v, the ledgers are of %q, want %q", time.Since(start), got, want)
			}
		}

		original := startEmptyStore(t.Context(), dir, "original")
		expect(150*time.Minute, "02h")

		original.isBroken.Store(true)
		expect(time.Hour, "02h")
		if !original.HasFailed() || original.Schedule.Status().Failures == 0 {
			t.Error("a failed ledger is not reported")
		}
		original.isPaused.Store(true)
		original.isBroken.Store(false)
		expect(time.Hour, "02h")

		// The original's ledger stays while a backup precedes it, and then until the operator has decided.
		restored := startEmptyStore(t.Context(), dir, "restored")
		expect(3*time.Hour, "06h 02h")
		restored.isUndecided.Store(true)
		expect(7*time.Hour, "13h 02h")
		check(t, restored.ClearRevival(t.Context()))
		expect(time.Hour, "14h")
	})
}

// onlyLedger returns the name of the one ledger that a restore finds.
func onlyLedger(t *testing.T, in backup.Destination) string {
	t.Helper()
	found, err := backup.FindSuccessors(t.Context(), in, "0a", time.Time{})
	check(t, err)

	found = slices.DeleteFunc(found, func(f backup.Successor) bool { return filepath.Ext(f.Name) != ".ledger" })
	if len(found) != 1 || !found[0].IsScheduled {
		t.Fatalf("a restore finds the ledgers %+v", found)
	}
	return found[0].Name
}

func TestNewestFileOfADirectoryIsABackup_O1_M4(t *testing.T) {
	dir := backup.Directory{Path: t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		s := startEmptyStore(t.Context(), dir.Path, "original")
		time.Sleep(90 * time.Second)

		// A ledger of release 0.7.0 is found, and then replaced before its hour is over.
		name := onlyLedger(t, dir)
		legacy := strings.Replace(name, "-0.at-", ".at-", 1)
		check(t, os.Rename(filepath.Join(dir.Path, name), filepath.Join(dir.Path, legacy)))
		onlyLedger(t, dir)
		time.Sleep(time.Minute)

		ledger, err := os.Stat(filepath.Join(dir.Path, onlyLedger(t, dir)))
		check(t, err)
		newest, err := os.Stat(filepath.Join(dir.Path, s.Schedule.Status().Newest.Name))
		check(t, err)
		if ledger.Name() > newest.Name() || !ledger.ModTime().Before(newest.ModTime()) {
			t.Errorf("%s of %v follows %s of %v", ledger.Name(), ledger.ModTime(), newest.Name(), newest.ModTime())
		}
	})
}

func TestFolderOfABucketHasOnlyBackups_O1_M4(t *testing.T) {
	client := s3test.Client(t, s3test.Start(t).URL, "backups")
	bucket := backup.Bucket{Client: client, StoreID: "0a"}
	s := newEmptyStore(bucket, "original")

	_, err := s.Schedule.RunNow(t.Context(), false)
	check(t, err)
	for range 2 {
		if !s.WriteNow(t.Context()) {
			t.Fatal("the ledger failed")
		}
	}

	ledger, keys := onlyLedger(t, bucket), s3test.Keys(t, client, "")
	if !strings.Contains(ledger, "/") || !slices.Equal(keys, []string{ledger, s.Schedule.Status().Newest.Name}) {
		t.Errorf("the bucket has %q", keys)
	}
}

func TestOnlyRemoteLocationsAreRefusedAsPaths_O1(t *testing.T) {
	remote := []string{"sftp://me:hunter2@nas/b", "gs://b", "S3://b", "s3:/b", "file:///b", "nas:/b", "me@nas:b"}
	for _, path := range remote {
		if err := backup.CheckLocalPath(path); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", path, err)
		}
	}

	for _, path := range []string{"", "-", "b", "/mnt/a:/b", "./gs:/b", `C:\b`, "C:/b", "at-12:30", "me@home/b"} {
		check(t, backup.CheckLocalPath(path))
	}
}
