package kb_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// failer is what the helpers need of *testing.T and *rapid.T.
type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

var epoch = time.Date(2024, 2, 29, 12, 0, 0, 123456789, time.UTC)

// stored is a journal entry in its stored form.
type stored struct {
	seq   int64
	at    time.Time
	typ   string
	data  []byte
	reset bool // the name was erased after this entry
}

// testEnv is a knowledge base with its journal. Every event is encoded and decoded.
type testEnv struct {
	failer
	k       *kb.KB
	journal []stored
	now     time.Time
	ids     int
	// seen is called after each event, with the document's previous state.
	seen func(e kb.Event, id string, before *kb.Document)
	// moved is called after a generation event, with the previous states of the documents that it changed.
	moved func(before []*kb.Document)
}

func newTestEnv(f failer) *testEnv { return &testEnv{failer: f, k: kb.New("docs"), now: epoch} }

// active returns a testEnv whose knowledge base exists.
func active(f failer) *testEnv {
	env := newTestEnv(f)
	env.do(env.k.Create("uid-1", kb.Patch{DisplayName: "Docs", Description: "", Config: settings.Config{}}))
	return env
}

// fresh returns an unused id.
func (env *testEnv) fresh(kind string) string {
	env.ids++
	return fmt.Sprintf("%s%d", kind, env.ids)
}

// do applies a command's events, and fails the test if the command was rejected.
func (env *testEnv) do(events []kb.Event, err error) {
	env.Helper()
	if err != nil {
		env.Fatalf("refused: %v", err)
	}
	env.apply(events...)
}

// apply journals and folds events; a decided event must be applicable.
func (env *testEnv) apply(events ...kb.Event) {
	env.Helper()
	for _, e := range events {
		env.now = env.now.Add(time.Second)
		typ, data, err := event.Encode(e)
		if err != nil {
			env.Fatalf("encode: %v", err)
		}
		id := kb.Subject(e)
		before := env.k.Document(id)
		frozen := image(env, before)
		var all []*kb.Document
		if kb.AffectsManyDocuments(e) {
			all = slices.Collect(env.k.Documents.All)
		}
		entry := stored{seq: env.k.Revision() + 1, at: env.now, typ: typ, data: data}
		if err := env.k.Apply(entry.seq, entry.at, e); err != nil {
			env.Fatalf("a decided event cannot be applied: %v", err)
		}
		env.journal = append(env.journal, entry)
		if image(env, before) != frozen {
			env.Fatalf("%s changed a document that was handed out", typ)
		}
		if env.seen != nil {
			env.seen(e, id, before)
		}
		if env.moved != nil {
			env.moved(all)
		}
	}
}

// erase finishes a knowledge base's deletion, and frees its name.
func (env *testEnv) erase() {
	env.apply(&kb.Deleted{})
	env.k.ResetTo(env.k.Revision())
	env.journal[len(env.journal)-1].reset = true
}

// fold replays the journal from its stored form.
func (env *testEnv) fold() *kb.KB {
	env.Helper()
	return env.foldRedacting(func(int64) bool { return false })
}

// foldRedacting is fold, with the chosen events of deleted documents redacted.
func (env *testEnv) foldRedacting(isChosen func(seq int64) bool) *kb.KB {
	env.Helper()
	k := kb.New(env.k.ID())
	for _, s := range env.journal {
		e, err := event.Decode(s.typ, s.data)
		if err != nil {
			env.Fatalf("decode: %v", err)
		}
		if isChosen(s.seq) && env.k.Documents.View().IsDeleted(kb.Subject(e), s.seq) {
			kb.Redact(e)
		}
		if err := k.Apply(s.seq, s.at, e); err != nil {
			env.Fatalf("replay: %v", err)
		}
		if s.reset {
			k.ResetTo(k.Revision())
		}
	}
	return k
}

// restored returns a copy that was restored from a snapshot.
func (env *testEnv) restored() *kb.KB {
	env.Helper()
	data, err := env.k.FreezePacked()()
	if err != nil {
		env.Fatalf("freeze: %v", err)
	}
	k, err := kb.Restore(env.k.ID(), data)
	if err != nil {
		env.Fatalf("restore: %v", err)
	}
	return k
}

// observe describes a knowledge base's whole observable state, including the duplicate lookup for each of
// sources.
func observe(f failer, k *kb.KB, sources []kb.Source) string {
	f.Helper()
	var b strings.Builder
	fmt.Fprintln(
		&b,
		k.ID(),
		k.UID(),
		k.Phase(),
		k.DisplayName(),
		k.Description(),
		k.ConfigVersion(),
		k.Listed(),
		k.Model(),
		image(f, k.Generations.Serving()),
		image(f, k.Generations.Building()),
		image(f, k.Generations.Former()),
		k.Generations.Declined(),
		k.Generations.UnusedModels(),
		k.Revision(),
		k.CreatedAt(),
		k.UpdatedAt(),
		k.Documents.SourceBytes(),
		k.Documents.Chunks(),
		k.Documents.Len(),
		k.Documents.Pending(),
		k.Etag(),
	)
	fmt.Fprintln(&b, image(f, k.Config()))
	for _, s := range kb.States() {
		fmt.Fprintln(&b, s, k.Documents.Count(s))
	}
	for d := range k.Documents.All {
		fmt.Fprintln(&b, image(f, d), image(f, k.Document(d.ID)))
	}
	for seq := range k.Revision() + 1 {
		for d := range k.Documents.View().Between(seq+1, 1<<62).All {
			fmt.Fprintln(&b, "after", seq, d.ID)
		}
	}
	for _, s := range sources {
		_, err := k.Add(kb.AddRequest{NewID: "probe", Source: s, OnDuplicate: kb.DuplicateFail, Limits: unlimited})
		if e, ok := errors.AsType[*apierror.Error](err); ok {
			fmt.Fprintln(&b, s, e.Reason, e.Metadata)
		}
	}
	data, err := k.Freeze()()
	if err != nil {
		f.Fatalf("freeze: %v", err)
	}
	b.Write(data)
	return b.String()
}

var unlimited = settings.Limits{DocumentsPerKB: 1 << 40, StorageBytes: 1 << 40}

// image returns a value's JSON, for comparisons.
func image(f failer, v any) string {
	f.Helper()
	data, err := json.Marshal(v)
	if err != nil {
		f.Fatalf("marshal: %v", err)
	}
	return string(data)
}

// inline is a source of the given content.
func inline(env *testEnv, content string) kb.Source {
	return kb.Source{Blob: env.fresh("blob"), Size: int64(len(content)), SHA256: "sha-" + content}
}

// add adds a document, and fails the test on an error.
func (env *testEnv) add(r kb.AddRequest) *kb.Document {
	env.Helper()
	if r.Limits == (settings.Limits{}) {
		r.Limits = unlimited
	}
	r.NewID = env.fresh("doc")
	a, err := env.k.Add(r)
	if err != nil || a.Exists {
		env.Fatalf("add: there %v, error %v", a.Exists, err)
	}
	env.apply(a.Events...)
	return env.k.Document(a.ID)
}

// start begins a run with a new attempt.
func (env *testEnv) start(id string) *kb.Document {
	env.Helper()
	env.do(env.k.Documents.Start(id, env.fresh("attempt")))
	return env.k.Document(id)
}

// bring takes a new inline document to a state through the normal transitions.
func (env *testEnv) bring(id string, to kb.DocumentState) *kb.Document {
	env.Helper()
	d := env.k.Document(id)
	if to == kb.StateQueued {
		return d
	}
	switch to {
	case kb.StateCancelled:
		env.do(env.k.Cancel(id))
	case kb.StateDeleting:
		env.do(env.k.DeleteDocument(id))
	default:
		d = env.start(id)
	}
	switch to {
	case kb.StateEmbedding:
		env.do(env.k.Documents.ChunksWritten(id, d.Version, d.Attempt, 3, "m", kb.Content{}))
	case kb.StateReady:
		env.do(env.k.Documents.ChunksWritten(id, d.Version, d.Attempt, 3, "m", kb.Content{}))
		env.do(env.k.Documents.IndexWritten(id, d.Version, d.Attempt, 3, 3, "m", kb.Content{}))
	case kb.StateReadyEmpty:
		env.do(env.k.Documents.IndexWritten(id, d.Version, d.Attempt, 0, 0, "m", kb.Content{}))
	case kb.StateFailed:
		env.do(
			env.k.Documents.RunFailed(
				id,
				d.Version,
				d.Attempt,
				kb.DocumentError{Reason: "MALFORMED"},
				0,
				env.now,
				0,
				kb.DefaultRetry(),
				false,
			),
		)
	}
	if d = env.k.Document(id); d.State != to {
		env.Fatalf("document %q is %s, wanted %s", id, d.State, to)
	}
	return d
}

// refused checks that err has this code and reason, and returns it.
func refused(t *testing.T, err error, code apierror.Code, reason string) *apierror.Error {
	t.Helper()
	e, ok := errors.AsType[*apierror.Error](err)
	if !ok || e.Code != code || !apierror.Is(err, reason) {
		t.Fatalf("error %v, wanted code %d reason %s", err, code, reason)
	}
	return e
}
