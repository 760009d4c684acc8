package kb_test

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
)

// addOne adds a document from inline bytes.
func (w *world) addOne(id string) {
	w.Helper()
	w.apply(&kb.DocumentAdded{
		ID:      id,
		Version: 1,
		Name:    id,
		Source:  kb.Source{Blob: "blob-" + id, Size: 1, SHA256: "sha-" + id},
	})
}

func (w *world) run(id string) {
	w.Helper()
	w.apply(&kb.DocumentStarted{ID: id, Version: 1, Attempt: "try-" + id, Stage: kb.StateParsing})
}

func (w *world) ready(id string) {
	w.Helper()
	w.apply(&kb.DocumentIndexed{ID: id, Version: 1, Attempt: "try-" + id, Chunks: 1, Model: "m"})
}

// F1: a knowledge base has come to be of use when nothing is left to process and something is
// ready, and that once only.
func TestF1_FillingEndsOnce(t *testing.T) {
	w := active(t)
	if f := w.k.InitialLoad(); f != (kb.InitialLoad{}) {
		t.Errorf("without a document: %+v", f)
	}
	w.addOne("a")
	began := w.now
	w.addOne("b")
	w.run("a")
	w.apply(&kb.DocumentFailed{ID: "a", Version: 1, Error: kb.DocumentError{Reason: "R"}})
	w.run("b")
	if w.k.InitialLoad().Done() {
		t.Error("over while a document is processed")
	}
	w.ready("b")
	ended := w.now
	w.addOne("c")
	w.run("c")
	w.ready("c")
	if f := w.k.InitialLoad(); !f.Began.Equal(began) || !f.Ended.Equal(ended) {
		t.Errorf("from %v to %v, want %v to %v", f.Began, f.Ended, began, ended)
	}

	// A snapshot of a release that did not look says nothing: it is not measured.
	data, err := w.k.Freeze()()
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(data), `"filling":{`)
	_, after, ok := strings.Cut(rest, "},")
	if !ok {
		t.Fatalf("no filling in %s", data)
	}
	old, err := kb.Restore("docs", []byte(before+after))
	if err != nil {
		t.Fatal(err)
	}
	if f := old.InitialLoad(); !f.Done() || f.Ended != f.Began {
		t.Errorf("of a former release: %+v", f)
	}
}

// F1: the queue tells what documents wait for.
func TestF1_QueueCountsWhatIsNotDone(t *testing.T) {
	w := active(t)
	check := func(want kb.Queue) {
		t.Helper()
		if q := w.k.Documents.Queue(); q != want {
			t.Errorf("%+v, want %+v", q, want)
		}
	}
	check(kb.Queue{})
	w.addOne("a")
	w.addOne("b")
	check(kb.Queue{Waiting: 2})
	w.run("a")
	check(kb.Queue{Waiting: 1, Running: 1})
	w.apply(&kb.DocumentRetried{
		ID:      "a",
		Version: 1,
		Error:   kb.DocumentError{Reason: "R", Retryable: true},
		RetryAt: w.now.Add(1e9),
	})
	check(kb.Queue{Waiting: 1, Again: 1})
	w.run("a")
	w.ready("a")
	check(kb.Queue{Waiting: 1})
	w.do(w.k.Delete(""))
	check(kb.Queue{})
}
