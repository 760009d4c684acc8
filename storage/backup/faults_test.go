package backup_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/storage/backup"
)

func newBucketStore(t *testing.T) (*blobStore, *s3test.Server) {
	server := s3test.Start(t)
	return newBlobStore(t, backup.Bucket{Client: s3test.Client(t, server.URL, "backups"), StoreID: "s"}), server
}

func TestO1_BackupSurvivesThrottlingAndBrokenDownloads(t *testing.T) {
	for name, incremental := range map[string]bool{"full": false, "incremental": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, server := newBucketStore(t)
			s.Incremental, s.Keep = incremental, 1
			s.backUp()
			s.blobs["new"] = strings.Repeat("n", 2000)

			// The first request of each kind fails, and the upload of the backup fails three times.
			var mu sync.Mutex
			requests := make(map[string]int)
			server.SetHook(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				kind := r.Method + path.Ext(r.URL.Path)
				mu.Lock()
				requests[kind]++
				fails := requests[kind] == 1 || kind == "PUT.backup" && requests[kind] <= 3
				mu.Unlock()

				switch {
				case fails:
					s3test.Fail(http.StatusServiceUnavailable, "SlowDown")(w, r, next)
				case r.Method == http.MethodGet && path.Ext(r.URL.Path) != "":
					s3test.BreakDownload(w, r, next, 500)
				default:
					next.ServeHTTP(w, r)
				}
			})
			s.expectWhole(s.backUp())
		})
	}
}

// archive lists objects with a storage class. Unless they stay readable, it also rejects reads of them.
func archive(keys []string, class string, readable bool) s3test.Hook {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method != http.MethodGet {
			next.ServeHTTP(w, r)
			return
		}
		if !readable && slices.ContainsFunc(keys, func(key string) bool { return strings.HasSuffix(r.URL.Path, key) }) {
			s3test.Fail(http.StatusForbidden, "InvalidObjectState")(w, r, next)
			return
		}
		if !r.URL.Query().Has("list-type") {
			next.ServeHTTP(w, r)
			return
		}

		listing := httptest.NewRecorder()
		next.ServeHTTP(listing, r)
		text := regexp.MustCompile(`<StorageClass>\w*</StorageClass>`).ReplaceAllString(listing.Body.String(), "")
		for _, key := range keys {
			end := path.Base(key) + "</Key>"
			text = strings.ReplaceAll(text, end, end+"<StorageClass>"+class+"</StorageClass>")
		}
		io.WriteString(w, text)
	}
}

func TestO4_NewBackupDoesNotBuildOnArchivedObjects(t *testing.T) {
	for name, c := range map[string]struct {
		suffix, class       string
		readable, wantReuse bool
	}{
		"a pack in Glacier":               {suffix: ".pack", class: "GLACIER"},
		"a key file in Glacier":           {suffix: ".keys", class: "DEEP_ARCHIVE"},
		"a temporarily restored pack":     {suffix: ".pack", class: "GLACIER", readable: true},
		"a pack in an archive tier":       {suffix: ".pack", class: "INTELLIGENT_TIERING"},
		"a key file of an unlisted class": {suffix: ".keys"},
		"a pack in a readable class":      {suffix: ".pack", class: "GLACIER_IR", readable: true, wantReuse: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, server := newBucketStore(t)
			client := s.Directory.(backup.Bucket).Client
			first := s.backUp()
			files := s3test.Keys(t, client, "granary-s.data/")
			archived := slices.DeleteFunc(
				slices.Clone(files),
				func(key string) bool { return path.Ext(key) != c.suffix },
			)
			server.SetHook(archive(archived, c.class, c.readable))

			if _, err := s.read(first); !c.readable && !errors.Is(err, backup.ErrArchived) {
				t.Errorf("reading the archived backup: %v", err)
			}
			s.expectWhole(s.backUp())
			if reused := len(s3test.Keys(t, client, "granary-s.data/")) == len(files); reused != c.wantReuse {
				t.Errorf("the pack was reused: %v", reused)
			}
		})
	}
}

func TestO4_PruningReportsAnArchivedKeyFileThatItCannotRewrite(t *testing.T) {
	s, server := newBucketStore(t)
	s.Keep = 2
	s.backUp()
	files := s3test.Keys(t, s.Directory.(backup.Bucket).Client, "granary-s.data/")
	delete(s.blobs, "first0")
	s.backUp()

	server.SetHook(archive(files, "GLACIER", false))
	if result, err := s.RunNow(t.Context(), false); !errors.Is(err, backup.ErrArchived) || result.Path == "" {
		t.Errorf("the deleted blob can still be decrypted, but the backup returned %+v, %v", result, err)
	}
	s.backUp() // no kept backup needs the archived pack now
}

// interrupt leaves the files of a backup as they are while it is being written, as kill -9 would.
func interrupt(s *blobStore, server *s3test.Server) {
	dir, isDirectory := s.Directory.(backup.Directory)
	snapshot := filepath.Join(s.TempDir(), "snapshot")
	s.beforeEnd = func() error {
		if isDirectory {
			check(s, os.CopyFS(snapshot, os.DirFS(dir.Path)))
		} else {
			server.SetHook(s3test.Fail(http.StatusForbidden, "AccessDenied"))
		}
		return io.ErrClosedPipe
	}
	if _, err := s.RunNow(s.Context(), false); !errors.Is(err, io.ErrClosedPipe) {
		s.Fatalf("the interrupted backup: %v", err)
	}

	s.beforeEnd = nil
	server.SetHook(nil)
	if isDirectory {
		check(s, os.RemoveAll(dir.Path), os.CopyFS(dir.Path, os.DirFS(snapshot)))
	}
}

func TestO1_OnlyItsOwnerReplacesAnInterruptedBackupAtOnce(t *testing.T) {
	server, dir := s3test.Start(t), t.TempDir()
	client := s3test.Client(t, server.URL, "backups")
	for name, destination := range map[string]func(owner string) backup.Destination{
		"directory": func(owner string) backup.Destination { return backup.Directory{Path: dir, StoreID: "s", Owner: owner} },
		"bucket": func(owner string) backup.Destination {
			return backup.Bucket{Client: client, StoreID: "s", Owner: owner}
		},
	} {
		t.Run(name, func(t *testing.T) {
			interrupt(newBlobStore(t, destination("original")), server)

			// A copy of the store has its own lock, so for it the backup may still be running.
			if _, err := newBlobStore(
				t,
				destination("copy"),
			).RunNow(
				t.Context(),
				false,
			); !errors.Is(
				err,
				backup.ErrBusy,
			) {
				t.Errorf("a backup of a copy: %v", err)
			}

			restarted := newBlobStore(t, destination("original"))
			restarted.expectWhole(restarted.backUp())
			if files, busy, err := restarted.Directory.List(t.Context(), time.Now()); len(files) != 1 || busy ||
				err != nil {
				t.Errorf("after the next backup: %v, busy %v, %v", files, busy, err)
			}
		})
	}
}

func TestO1_UploadSizesItsPartsByTheBackupsEstimate(t *testing.T) {
	const partSize = 8 << 10
	file := encode(t, backup.Header{EstimatedBytes: 10_000 * partSize}, "events", []any{nil, make([]byte, 20*partSize)})
	server := s3test.Start(t)
	var firstPart atomic.Int64
	server.SetHook(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.URL.Query().Get("partNumber") == "1" {
			firstPart.Store(r.ContentLength)
		}
		next.ServeHTTP(w, r)
	})

	client := s3test.ClientWithPartSize(t, server.URL, "", partSize)
	check(t, backup.Upload(t.Context(), client, "object", func(w io.Writer) error {
		for chunk := range slices.Chunk(file, 100) { // splits the header
			if _, err := io.Copy(w, bytes.NewReader(chunk)); err != nil {
				return err
			}
		}
		return nil
	}))
	if firstPart.Load() < 2*partSize {
		t.Errorf("parts of %d bytes leave no margin for the estimated size", firstPart.Load())
	}
}
