package kb_test

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
)

// addOne adds a document from inline bytes.
func (env *testEnv) addOne(id string) {
	env.Helper()
	env.apply(&kb.DocumentAdded{
		ID:      id,
		Version: 1,
		Name:    id,
		Source:  kb.Source{Blob: "blob-" + id, Size: 1, SHA256: "sha-" + id},
	})
}

func (env *testEnv) run(id string) {
	env.Helper()
	env.apply(&kb.DocumentStarted{ID: id, Version: 1, Attempt: "try-" + id, Stage: kb.StateParsing})
}

func (env *testEnv) ready(id string) {
	env.Helper()
	env.apply(&kb.DocumentIndexed{ID: id, Version: 1, Attempt: "try-" + id, Chunks: 1, Model: "m"})
}

// F1: the initial load ends once, when no document is pending and at least one is ready.
func TestF1_InitialLoadEndsOnce(t *testing.T) {
	env := active(t)
	if f := env.k.InitialLoad(); f != (kb.InitialLoad{}) {
		t.Errorf("without a document: %+v", f)
	}
	env.addOne("a")
	began := env.now
	env.addOne("b")
	env.run("a")
	env.apply(&kb.DocumentFailed{ID: "a", Version: 1, Error: kb.DocumentError{Reason: "R"}})
	env.run("b")
	if env.k.InitialLoad().Done() {
		t.Error("over while a document is processed")
	}
	env.ready("b")
	ended := env.now
	env.addOne("c")
	env.run("c")
	env.ready("c")
	if f := env.k.InitialLoad(); !f.Began.Equal(began) || !f.Ended.Equal(ended) {
		t.Errorf("from %v to %v, want %v to %v", f.Began, f.Ended, began, ended)
	}

	// A snapshot from a release without this measurement leaves it unmeasured.
	data, err := env.k.Freeze()()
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

// F1: the queue counts pending documents by what they wait for.
func TestF1_QueueCountsWhatIsNotDone(t *testing.T) {
	env := active(t)
	check := func(want kb.Queue) {
		t.Helper()
		if q := env.k.Documents.Queue(); q != want {
			t.Errorf("%+v, want %+v", q, want)
		}
	}
	check(kb.Queue{})
	env.addOne("a")
	env.addOne("b")
	check(kb.Queue{Waiting: 2})
	env.run("a")
	check(kb.Queue{Waiting: 1, Running: 1})
	env.apply(&kb.DocumentRetried{
		ID:      "a",
		Version: 1,
		Error:   kb.DocumentError{Reason: "R", Retryable: true},
		RetryAt: env.now.Add(1e9),
	})
	check(kb.Queue{Waiting: 1, Again: 1})
	env.run("a")
	env.ready("a")
	check(kb.Queue{Waiting: 1})
	env.do(env.k.Delete(""))
	check(kb.Queue{})
}
