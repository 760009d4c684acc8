package kb_test

import (
	"fmt"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

func (env *testEnv) keepVersions() *testEnv {
	env.do(env.k.Update("", kb.Patch{KeepVersions: 24 * time.Hour}, []string{"keep_versions"}))
	return env
}

// version adds a version of document "a", takes it to a state, and returns the revision.
func (env *testEnv) version(content string, to kb.DocumentState) int64 {
	env.add(kb.AddRequest{ID: "a", Source: inline(env, content)})
	env.bring("a", to)
	return env.k.Revision()
}

func TestRetainedVersionStillCountsAsStorage_N3(t *testing.T) {
	env, limits := active(t), settings.Limits{StorageBytes: 7}
	env.version("four", kb.StateReady)
	if err := env.k.CheckStorage("a", 4, limits, nil); err != nil {
		t.Errorf("without the setting: %v", err)
	}
	refused(
		t,
		env.keepVersions().k.CheckStorage("a", 4, limits, nil),
		apierror.CodeResourceExhausted,
		apierror.ReasonStorageLimit,
	)
	env.version("bad", kb.StateFailed)
	if err := env.k.CheckStorage(
		"a",
		3,
		limits,
		nil,
	); err != nil || env.k.StoredBytes() != 7 ||
		env.restored().StoredBytes() != 7 {
		t.Errorf("in place of one that failed, with %d bytes: %v", env.k.StoredBytes(), err)
	}
}

func TestARestoreTakesBackAVersionInAnyStateAndNoStorage_N3(t *testing.T) {
	for _, state := range []kb.DocumentState{kb.StateQueued, kb.StateEmbedding, kb.StateReady, kb.StateReadyEmpty, kb.StateFailed} {
		env := active(t).keepVersions()
		first := env.version("first", kb.StateReady)
		source := env.k.Document("a").Source
		env.version("second", state)
		before := env.k.StoredBytes()
		for range 2 {
			events, _, err := env.k.RestoreTo(first, []string{"a", "a"}, false)
			env.do(events, err)
		}
		if d := env.bring("a", kb.StateReady); d.Version != 3 || d.Source != source || env.k.StoredBytes() > before {
			t.Errorf("from %s: %+v, %d bytes after %d", state, d, env.k.StoredBytes(), before)
		}
		had := env.k.Document("a")
		env.do(env.k.Update("", kb.Patch{}, []string{"keep_versions"}))
		for _, blob := range kb.GarbageBetween(had, env.k.Document("a")).Blobs {
			if blob == source.Blob {
				t.Errorf("from %s: the restored source goes with the past", state)
			}
		}
	}
}

func TestARestoreSaysWhichSourceWasReplacedBeforeVersionsWereKept_N3(t *testing.T) {
	env := active(t)
	first := env.version("first", kb.StateReady)
	env.version("second", kb.StateQueued)
	env.keepVersions().bring("a", kb.StateReady)
	events, told, err := env.k.RestoreTo(first, nil, false)
	if err != nil || len(events) > 0 || len(told) != 1 || told[0].Outcome != kb.RestoreNotKept {
		t.Errorf("%v, %+v, %v", events, told, err)
	}
}

func TestADocumentKeepsSoManyVersionsAndNoMore_N3(t *testing.T) {
	env := active(t).keepVersions()
	first := env.version("first", kb.StateReady)
	for i := range kb.MaxFormerVersions + 1 {
		env.apply(&kb.DocumentUpdated{ID: "a", Description: kb.Description{Name: fmt.Sprint(i)}})
	}
	k := env.restored()
	if k.Versions.OldestRevision() != first+1 || k.Versions.Count() != kb.MaxFormerVersions ||
		k.Document("a").AsOf(first+1).Name != "0" {
		t.Errorf("%d versions, back to %d", k.Versions.Count(), k.Versions.OldestRevision())
	}
}

func TestVersionsAreKeptOnlyOnceAnUpgradeIsFinished_H3(t *testing.T) {
	for _, e := range []kb.Event{&kb.Created{KeepVersions: time.Hour}, &kb.Updated{KeepVersions: time.Hour}} {
		refused(
			t,
			kb.Fit(kb.FormatFirst, []kb.Event{e}),
			apierror.CodeFailedPrecondition,
			apierror.ReasonUpgradeUnfinished,
		)
	}
	k, err := kb.Restore("docs", []byte(`{"format":1,"phase":1,"uid":"u","revision":9}`))
	if err != nil || k.Versions.OldestRevision() != 9 {
		t.Errorf("a snapshot of the first release tells nothing of earlier revisions: %+v, %v", k, err)
	}
}
