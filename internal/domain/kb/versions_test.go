package kb_test

import (
	"fmt"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

func (w *world) keepVersions() *world {
	w.do(w.k.Update("", kb.Patch{KeepVersions: 24 * time.Hour}, []string{"keep_versions"}))
	return w
}

// version brings the next one of document "a" to a state, and gives the revision.
func (w *world) version(content string, to kb.DocumentState) int64 {
	w.add(kb.AddRequest{ID: "a", Source: inline(w, content)})
	w.bring("a", to)
	return w.k.Revision()
}

func TestAVersionThatIsKeptMakesNoRoomForTheNext_N3(t *testing.T) {
	w, limits := active(t), settings.Limits{StorageBytes: 7}
	w.version("four", kb.StateReady)
	if err := w.k.CheckStorage("a", 4, limits, nil); err != nil {
		t.Errorf("without the setting: %v", err)
	}
	refused(
		t,
		w.keepVersions().k.CheckStorage("a", 4, limits, nil),
		apierror.CodeResourceExhausted,
		apierror.ReasonStorageLimit,
	)
	w.version("bad", kb.StateFailed)
	if err := w.k.CheckStorage(
		"a",
		3,
		limits,
		nil,
	); err != nil || w.k.StoredBytes() != 7 ||
		w.restored().StoredBytes() != 7 {
		t.Errorf("in place of one that failed, with %d bytes: %v", w.k.StoredBytes(), err)
	}
}

func TestARestoreTakesBackAVersionInAnyStateAndNoStorage_N3(t *testing.T) {
	for _, state := range []kb.DocumentState{kb.StateQueued, kb.StateEmbedding, kb.StateReady, kb.StateReadyEmpty, kb.StateFailed} {
		w := active(t).keepVersions()
		first := w.version("first", kb.StateReady)
		source := w.k.Document("a").Source
		w.version("second", state)
		before := w.k.StoredBytes()
		for range 2 {
			events, _, err := w.k.RestoreTo(first, []string{"a", "a"}, false)
			w.do(events, err)
		}
		if d := w.bring("a", kb.StateReady); d.Version != 3 || d.Source != source || w.k.StoredBytes() > before {
			t.Errorf("from %s: %+v, %d bytes after %d", state, d, w.k.StoredBytes(), before)
		}
		had := w.k.Document("a")
		w.do(w.k.Update("", kb.Patch{}, []string{"keep_versions"}))
		for _, blob := range kb.GarbageBetween(had, w.k.Document("a")).Blobs {
			if blob == source.Blob {
				t.Errorf("from %s: the restored source goes with the past", state)
			}
		}
	}
}

func TestARestoreSaysWhichSourceWasReplacedBeforeVersionsWereKept_N3(t *testing.T) {
	w := active(t)
	first := w.version("first", kb.StateReady)
	w.version("second", kb.StateQueued)
	w.keepVersions().bring("a", kb.StateReady)
	events, told, err := w.k.RestoreTo(first, nil, false)
	if err != nil || len(events) > 0 || len(told) != 1 || told[0].Outcome != kb.RestoreNotKept {
		t.Errorf("%v, %+v, %v", events, told, err)
	}
}

func TestADocumentKeepsSoManyVersionsAndNoMore_N3(t *testing.T) {
	w := active(t).keepVersions()
	first := w.version("first", kb.StateReady)
	for i := range kb.MaxFormerVersions + 1 {
		w.apply(&kb.DocumentUpdated{ID: "a", Description: kb.Description{Name: fmt.Sprint(i)}})
	}
	k := w.restored()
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
