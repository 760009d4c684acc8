package backup_test

import (
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/storage/backup"
)

func TestO1_BucketKeepsOnlyVerifiedBackups(t *testing.T) {
	ctx, client := t.Context(), s3test.Client(t, s3test.Start(t).URL, "backups")
	b, start := backup.Bucket{Client: client, StoreID: "s"}, time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	const interrupted = "granary-s-20200101T000000Z.backup"
	for _, key := range []string{interrupted, interrupted + ".partial", "granary-other-20200101T000000Z.backup"} {
		check(t, client.Put(ctx, key, []byte("x")))
	}
	write := func(w io.Writer) error {
		_, err := io.WriteString(w, "backup")
		return err
	}
	for i, verdict := range []error{nil, nil, backup.ErrInvalid} {
		_, err := b.Add(ctx, start.Add(time.Duration(i)*time.Hour), write, func(r io.Reader) error {
			data, err := io.ReadAll(r)
			files, busy, listErr := b.List(ctx, time.Time{})
			if check(t, err, listErr); string(data) != "backup" || len(files) != i || !busy {
				t.Errorf("during backup %d: read %q, listed %v, busy %v", i, data, files, busy)
			}
			return verdict
		})
		if !errors.Is(err, verdict) {
			t.Fatalf("backup %d: %v", i, err)
		}
	}
	if keys := s3test.Keys(
		t,
		client,
		"",
	); !slices.Equal(
		keys,
		[]string{
			"granary-other-20200101T000000Z.backup",
			"granary-s-21000101T000000Z.backup",
			"granary-s-21000101T010000Z.backup",
		},
	) {
		t.Errorf("the bucket has %q", keys)
	}
}
