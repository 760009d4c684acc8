package kb_test

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
)

func TestTiersAllowExactlyWhatTheTableSays_B4(t *testing.T) {
	for tier, want := range map[settings.Tier]settings.Limits{
		settings.TierStarter: {ConcurrentProcessing: 5, DocumentsPerKB: 1_000, StorageBytes: 10_000_000_000,
			APICallsPerHour: 1_000, VectorOperationsPerMinute: 100, FileBytes: 64 << 20},
		settings.TierProfessional: {ConcurrentProcessing: 20, DocumentsPerKB: 10_000, StorageBytes: 100_000_000_000,
			APICallsPerHour: 10_000, VectorOperationsPerMinute: 500, FileBytes: 512 << 20},
		settings.TierEnterprise: {ConcurrentProcessing: 100, DocumentsPerKB: 100_000, StorageBytes: 1_000_000_000_000,
			APICallsPerHour: 100_000, VectorOperationsPerMinute: 2_000, FileBytes: 512 << 20},
	} {
		if got, ok := settings.LimitsOf(tier); !ok || got != want {
			t.Errorf("%s: %+v, wanted %+v", tier, got, want)
		}
		if got := tenant.New("acme", tier).Limits(); got != want {
			t.Errorf("tenant of tier %s: %+v", tier, got)
		}
	}
	if got, ok := settings.LimitsOf("gold"); ok || got != (settings.Limits{}) {
		t.Errorf("an unknown tier has limits %+v", got)
	}
	if got := tenant.New("acme", "gold").Limits(); got.DocumentsPerKB != 1_000 {
		t.Errorf("a tenant of an unknown tier may hold %d documents", got.DocumentsPerKB)
	}
}

// filled is a knowledge base with n documents of one byte each, from a snapshot.
func filled(t *testing.T, n int64) *testEnv {
	t.Helper()
	docs := make([]string, n)
	for i := range docs {
		docs[i] = fmt.Sprintf(
			`{"id":"d%d","version":1,"state":1,"created_seq":%d,"source":{"size":1,"sha256":"s%d"}}`,
			i,
			i+2,
			i,
		)
	}
	data := fmt.Sprintf(`{"format":1,"phase":1,"revision":%d,"documents":[%s]}`, n+1, strings.Join(docs, ","))
	k, err := kb.Restore("docs", []byte(data))
	if err != nil {
		t.Fatal(err)
	}
	env := newTestEnv(t)
	env.k = k
	return env
}

func TestTheLastDocumentOfATierFitsAndOneMoreDoesNot_B4_C2(t *testing.T) {
	for _, tier := range []settings.Tier{settings.TierStarter, settings.TierProfessional, settings.TierEnterprise} {
		limits, _ := settings.LimitsOf(tier)
		env := filled(t, limits.DocumentsPerKB-1)
		env.add(kb.AddRequest{ID: "last", Limits: limits})
		_, err := env.k.Add(kb.AddRequest{NewID: "more", Limits: limits})
		e := refused(t, err, apierror.CodeResourceExhausted, apierror.ReasonDocumentLimit)
		if e.Metadata["limit"] != fmt.Sprint(limits.DocumentsPerKB) {
			t.Errorf("%s: the error names limit %q", tier, e.Metadata["limit"])
		}
		// A new version does not count as another document, even if the document had no content.
		env.add(kb.AddRequest{ID: "last", Source: inline(env, "bytes"), Limits: limits})
		env.add(kb.AddRequest{ID: "d0", Source: inline(env, "other"), Limits: limits})
		// A duplicate at the limit returns the existing document.
		if a, err := env.k.Add(
			kb.AddRequest{Source: kb.Source{SHA256: "s1"}, Limits: limits},
		); err != nil || !a.Exists ||
			a.ID != "d1" {
			t.Errorf("%s: duplicate at the limit: %q %v", tier, a.ID, err)
		}
		// A document stops counting when it is erased, not when its deletion is requested.
		env.do(env.k.DeleteDocument("d2"))
		_, err = env.k.Add(kb.AddRequest{NewID: "more", Limits: limits})
		refused(t, err, apierror.CodeResourceExhausted, apierror.ReasonDocumentLimit)
		env.apply(&kb.DocumentDeleted{ID: "d2"})
		env.add(kb.AddRequest{ID: "more", Limits: limits})
	}
}

func TestTheLastByteOfATierFitsAndOneMoreDoesNot_B4_C2(t *testing.T) {
	for _, tier := range []settings.Tier{settings.TierStarter, settings.TierProfessional, settings.TierEnterprise} {
		limits, _ := settings.LimitsOf(tier)
		env := active(t)
		env.add(kb.AddRequest{ID: "a", Source: kb.Source{SHA256: "a", Size: limits.StorageBytes - 10}, Limits: limits})
		env.add(kb.AddRequest{ID: "b", Source: kb.Source{SHA256: "b", Size: 10}, Limits: limits})
		_, err := env.k.Add(kb.AddRequest{NewID: "c", Source: kb.Source{SHA256: "c", Size: 1}, Limits: limits})
		e := refused(t, err, apierror.CodeResourceExhausted, apierror.ReasonStorageLimit)
		if e.Metadata["limit"] != fmt.Sprint(limits.StorageBytes) {
			t.Errorf("%s: the error names limit %q", tier, e.Metadata["limit"])
		}
		// A new version frees the previous version's bytes.
		_, err = env.k.Add(kb.AddRequest{ID: "b", Source: kb.Source{SHA256: "b2", Size: 11}, Limits: limits})
		refused(t, err, apierror.CodeResourceExhausted, apierror.ReasonStorageLimit)
		env.add(kb.AddRequest{ID: "b", Source: kb.Source{SHA256: "b2", Size: 9}, Limits: limits})
		env.add(kb.AddRequest{ID: "c", Source: kb.Source{SHA256: "c", Size: 1}, Limits: limits})
		if got := env.k.Documents.SourceBytes(); got != limits.StorageBytes {
			t.Errorf("%s: holds %d bytes of %d", tier, got, limits.StorageBytes)
		}
	}
}

func TestTheBytesOfAURLAreCheckedWhenTheyAreKnown_B4_C2(t *testing.T) {
	env := active(t)
	limits := settings.Limits{DocumentsPerKB: 10, StorageBytes: 100}
	env.add(kb.AddRequest{ID: "a", Source: kb.Source{SHA256: "a", Size: 60}, Limits: limits})
	env.add(kb.AddRequest{ID: "page", Source: kb.Source{URL: "https://example.com/"}, Limits: limits})
	if err := env.k.CheckStorage("page", 40, limits, nil); err != nil {
		t.Errorf("40 bytes where 40 are free: %v", err)
	}
	refused(t, env.k.CheckStorage("page", 41, limits, nil), apierror.CodeResourceExhausted, apierror.ReasonStorageLimit)
	refused(
		t,
		env.k.CheckStorage("page", 1<<62, limits, nil),
		apierror.CodeResourceExhausted,
		apierror.ReasonStorageLimit,
	)
	if err := env.k.CheckStorage("a", 100, limits, nil); err != nil {
		t.Errorf("a document's own bytes count against it: %v", err)
	}
}
