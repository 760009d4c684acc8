//go:build unix

package main

import (
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/embedded"
)

// Compaction verifies the hashes that a release stored, and keeps every field and hash.
func TestReleasesAuditRecordsAreCompactedWithoutLoss_O3(t *testing.T) {
	for _, release := range []string{"", second} {
		dir, ctx := t.TempDir(), t.Context()
		unpack(t, release+"folder.tar.zst", dir)
		s, err := embedded.Open(ctx, embedded.Config{Dir: dir})
		check(t, err)
		all := storeapi.AccessQuery{Tenant: "acme", Limit: 10_000}
		before, err1 := s.Accesses(ctx, all)
		later := &auditchain.Checkpointer{
			Store: s,
			Now:   func() time.Time { return time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC) },
		}
		if release == second { // its server was killed before the first checkpoint
			key, err := auditchain.NewKeyPEM()
			check(t, err)
			later.Signer, err = auditchain.ParseSigner(key)
			check(t, err)
			_, _, err = later.Make(ctx, "acme")
			check(t, err)
		}
		check(t, err1, later.Compact(ctx, "acme"))
		after, err1 := s.Accesses(ctx, all)
		streams, err2 := s.Streams(ctx, "acme", "", 100)
		check(t, err1, err2, s.Close())
		var compacted int64
		for _, h := range streams {
			compacted += h.Compacted
		}
		if compacted == 0 || !reflect.DeepEqual(after, before) {
			t.Errorf("%q: compacted %d of %d records, and %d are listed", release, compacted, len(before), len(after))
		}
	}
}
