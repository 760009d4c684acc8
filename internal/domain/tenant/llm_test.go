package tenant

import (
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// llmSetAt connects an LLM whose key is named after its URL.
func llmSetAt(url string, second int64) *LLMSet {
	return &LLMSet{LLM: LLM{URL: url, Key: Secret("key of " + url), Updated: time.Unix(second, 0).UTC()}}
}

func tenantAfter(t *testing.T, events ...kb.Event) *Tenant {
	t.Helper()
	tenant := New("acme", settings.TierStarter)
	for _, e := range events {
		if err := tenant.Apply(tenant.Revision()+1, e); err != nil {
			t.Fatal(err)
		}
	}
	return tenant
}

func TestM6_TheStoredKeyStaysWithItsURL(t *testing.T) {
	tenant := tenantAfter(t, llmSetAt("a", 1))

	if got, err := tenant.WithLLMKey(LLM{URL: "a", Model: "large"}, nil); err != nil || got.Key != "key of a" {
		t.Errorf("another model at the same URL lost the key: %v", err)
	}
	if _, err := tenant.WithLLMKey(LLM{URL: "b"}, nil); !apierror.Is(err, apierror.ReasonLLMKeyRequired) {
		t.Errorf("another URL without a key: %v", err)
	}
	if got, err := tenant.WithLLMKey(LLM{URL: "b"}, new("")); err != nil || got.Key != "" {
		t.Errorf("another URL with an empty key: %v", err)
	}
}

func TestM6_SnapshotsAndRestoresHaveTheLLM(t *testing.T) {
	set := llmSetAt("a", 1)
	snapshot, err := tenantAfter(t, set).Freeze()()
	if err != nil {
		t.Fatal(err)
	}
	backup, err := Restore("acme", settings.TierStarter, snapshot)
	if err != nil {
		t.Fatal(err)
	}
	events, err := tenantAfter(t).RestoreFrom(backup, nil, time.Unix(2, 0))
	if err != nil {
		t.Fatal(err)
	}

	if got := tenantAfter(t, events...).LLM(); !reflect.DeepEqual(got, &set.LLM) {
		t.Errorf("restored %+v", got)
	}
}

func TestM6_ARestoreKeepsALaterChangeOfTheLLM(t *testing.T) {
	first := llmSetAt("a", 1)
	for _, change := range []kb.Event{llmSetAt("b", 2), &LLMRemoved{At: time.Unix(2, 0)}} {
		newer, missed := tenantAfter(t, first, change), []kb.Event{change}

		backup := tenantAfter(t, first)
		backup.KeepRevoked(newer, func(string) bool { return true })
		if !reflect.DeepEqual(backup.LLM(), newer.LLM()) {
			t.Errorf("%s: a restore has %+v", change.Type(), backup.LLM())
		}

		if got := tenantAfter(t, first).MissedRevocations(newer, missed); !reflect.DeepEqual(got, missed) {
			t.Errorf("%s: a replay repeats %v", change.Type(), got)
		}
		if got := tenantAfter(t, first, llmSetAt("c", 3)).MissedRevocations(newer, missed); len(got) > 0 {
			t.Errorf("%s: a replay undoes a change after the restore with %v", change.Type(), got)
		}
	}
}

func TestM6_AnLLMWaitsForTheEndOfAnUpgrade(t *testing.T) {
	if err := kb.Fit(
		kb.FormatFourth,
		[]kb.Event{llmSetAt("a", 1)},
	); !apierror.Is(
		err,
		apierror.ReasonUpgradeUnfinished,
	) {
		t.Errorf("got %v", err)
	}
}
