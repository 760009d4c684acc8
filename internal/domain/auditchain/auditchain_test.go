//go:build unix

package auditchain_test

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"go.uber.org/goleak"

	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/postgres"
)

var shared = pgtest.New(pgtest.Options{Migrate: func(ctx context.Context, url string) error {
	s, err := postgres.Open(ctx, postgres.Config{URL: postgres.Secret(url)})
	if err != nil {
		return err
	}
	return s.Close()
}})

func TestMain(m *testing.M) {
	code := m.Run()
	if err := errors.Join(shared.Close(), goleak.Find()); err != nil {
		slog.Error("after the tests", "err", err)
		code = max(code, 1)
	}
	os.Exit(code)
}

func check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// store is the store under test. Tests tamper with its rows through testEnv.db.
type store interface {
	storeapi.Store
	storeapi.AuditStore
	storeapi.Directory
}

type testEnv struct {
	store
	*testing.T
	db     *sql.DB
	lite   bool
	signer *auditchain.Signer
	maker  *auditchain.Checkpointer
	clock  time.Time
	fences map[string]storeapi.Fence
	chains map[string]*storeapi.Chain
}

// waitForLocks lets a test write beside an open store, which collects garbage in the background.
const waitForLocks = "?_pragma=busy_timeout(60000)"

// each runs a test over both stores.
func each(t *testing.T, test func(*testEnv)) {
	t.Run("embedded", func(t *testing.T) {
		dir := embeddedtest.Folder(t)
		s, err := embedded.Open(t.Context(), embedded.Config{Dir: dir})
		check(t, err)
		t.Cleanup(func() { check(t, s.Close()) })
		db, err := sql.Open("sqlite", "file:"+filepath.Join(dir, "granary.db")+waitForLocks)
		check(t, err)
		test(newTestEnv(t, s, db, true))
	})
	t.Run("postgres", func(t *testing.T) {
		testsize.Long(t)
		url := shared.Database(t)
		s, err := postgres.Open(t.Context(), postgres.Config{URL: postgres.Secret(url)})
		check(t, err)
		t.Cleanup(func() { check(t, s.Close()) })
		db, err := sql.Open("pgx", url)
		check(t, err)
		test(newTestEnv(t, s, db, false))
	})
}

func newTestEnv(t *testing.T, s store, db *sql.DB, lite bool) *testEnv {
	t.Cleanup(func() { check(t, db.Close()) })
	text, err := auditchain.NewKeyPEM()
	check(t, err)
	signer, err := auditchain.ParseSigner(text)
	check(t, err)
	env := &testEnv{
		store:  s,
		T:      t,
		db:     db,
		lite:   lite,
		signer: signer,
		clock:  time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC),
		fences: map[string]storeapi.Fence{},
		chains: map[string]*storeapi.Chain{},
	}
	env.maker = &auditchain.Checkpointer{Store: s, Signer: signer, Now: env.now}
	return env
}

func (env *testEnv) now() time.Time {
	env.clock = env.clock.Add(time.Second)
	return env.clock
}

// events appends n chained events to a grain of acme.
func (env *testEnv) events(kind, id string, n int) {
	env.Helper()
	ident := storeapi.Identity{Kind: kind, Tenant: "acme", ID: id}
	f, ok := env.fences[ident.String()]
	if !ok {
		var err error
		f, _, err = env.Acquire(env.Context(), ident, storeapi.Claim{Node: "n"})
		check(env, err)
		env.fences[ident.String()], env.chains[ident.String()] = f, &storeapi.Chain{}
	}
	c := env.chains[ident.String()]
	for range n {
		e := storeapi.Event{
			Seq:       c.Seq + 1,
			Time:      env.now(),
			Type:      "document.added",
			Data:      fmt.Appendf(nil, "data %d", c.Seq),
			Principal: "ada",
			RequestID: "r",
			Remote:    "192.0.2.1",
		}
		e.Hash = storeapi.Link(c.Hash, ident, e)
		check(env, env.Append(env.Context(), f, storeapi.Batch{Head: c.Seq, Events: []storeapi.Event{e}}))
		c.Seq, c.Hash = e.Seq, e.Hash
	}
}

func (env *testEnv) erase(kind, id string) {
	env.Helper()
	key := storeapi.Identity{Kind: kind, Tenant: "acme", ID: id}.String()
	check(env, env.SaveSnapshot(env.Context(), env.fences[key], storeapi.Snapshot{
		Seq:   env.chains[key].Seq,
		State: []byte("s"),
		Hash:  env.chains[key].Hash,
	}),
		env.Erase(env.Context(), env.fences[key]))
}

// accesses adds n records to a stream of acme.
func (env *testEnv) accesses(stream string, n int) {
	env.Helper()
	c := env.chains[stream]
	if c == nil {
		c = &storeapi.Chain{}
		env.chains[stream] = c
	}
	for range n {
		a := storeapi.Access{
			Tenant:     "acme",
			Stream:     stream,
			Seq:        c.Seq + 1,
			Time:       env.now(),
			Phase:      "end",
			Principal:  "ada",
			Credential: "token",
			KeyID:      "k",
			Method:     "m",
			Resource:   "knowledgeBases/handbook",
			Remote:     "192.0.2.1",
			RequestID:  "r",
			Code:       "ok",
			Reason:     "",
			Duration:   time.Millisecond,
			Count:      1,
		}
		a.Hash = storeapi.LinkAccess(c.Hash, a)
		check(env, env.PutAccesses(env.Context(), []storeapi.Access{a}))
		c.Seq, c.Hash = a.Seq, a.Hash
	}
}

func (env *testEnv) checkpoint() storeapi.Checkpoint {
	env.Helper()
	c, ok, err := env.maker.Make(env.Context(), "acme")
	check(env, err)
	if !ok {
		env.Fatal("no checkpoint")
	}
	return c
}

// fill creates a tenant with some history.
func (env *testEnv) fill() {
	env.Helper()
	env.events("tenant", "acme", 2)
	env.events("kb", "handbook", 3)
	env.events("kb", "gone", 3)
	env.accesses("n#1", 3)
	env.checkpoint()
	env.erase("kb", "gone")
	env.events("kb", "gone", 2)
	env.events("kb", "handbook", 2)
	env.accesses("n#1", 2)
	env.checkpoint()
	env.accesses("n#2", 3)
	key := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "handbook"}.String()
	check(env, env.SaveSnapshot(env.Context(), env.fences[key], storeapi.Snapshot{
		Seq:   5,
		State: []byte("state"),
		Hash:  env.chains[key].Hash,
	}))
	env.checkpoint()
	if n := env.checkpoint(); n.Number != 3 {
		env.Fatalf("checkpoint %d, though nothing had changed", n.Number)
	}
}

// export returns the lines of an export.
func (env *testEnv) export(data bool) []byte {
	env.Helper()
	var out bytes.Buffer
	check(env, auditchain.Export(env.Context(), env, env.signer.Public(), "acme", data, lines(&out)))
	return out.Bytes()
}

// lines returns a function that writes items in the export format.
func lines(out *bytes.Buffer) func(auditchain.Item) error {
	enc := json.NewEncoder(out)
	return func(i auditchain.Item) error { return enc.Encode(i) }
}

func (env *testEnv) verify() *auditchain.Report {
	env.Helper()
	r, err := auditchain.Read(bytes.NewReader(env.export(true)), env.signer.Public())
	check(env, err)
	return r
}

func (env *testEnv) wantGood() *auditchain.Report {
	env.Helper()
	r := env.verify()
	if !r.OK() {
		env.Fatalf("problems: %v", r.Problems)
	}
	return r
}

func TestI1_WholeAuditIsVerifiedFromAnExport(t *testing.T) {
	each(t, func(env *testEnv) {
		env.fill()
		r := env.wantGood()
		if r.Journals != 3 || r.Events != 2+5+2 || r.Streams != 2 || r.Accesses != 8 || r.Checkpoints != 3 ||
			r.Last != 3 ||
			len(r.Erased) != 1 ||
			r.Erased[0] != (auditchain.Erasure{Chain: "journal/kb/gone", Seq: 3}) ||
			r.Uncovered != 0 {
			env.Fatalf("%+v", r)
		}
		env.events("kb", "handbook", 2)
		if r := env.wantGood(); r.Uncovered != 2 {
			env.Fatalf("two events came after the checkpoint: %+v", r)
		}
		// An export without event data verifies too.
		bare := env.export(false)
		if bytes.Contains(bare, []byte(`"data"`)) {
			env.Fatal("an export without data has some")
		}
		again, err := auditchain.Read(bytes.NewReader(bare), env.signer.Public())
		check(env, err)
		if !again.OK() {
			env.Fatal(again.Problems)
		}
		// Verification with another key reports that.
		text, err := auditchain.NewKeyPEM()
		check(env, err)
		other, err := auditchain.ParseSigner(text)
		check(env, err)
		foreign, err := auditchain.Read(bytes.NewReader(bare), other.Public())
		check(env, err)
		if foreign.OK() || !strings.Contains(foreign.Problems[0].What, "unknown key") {
			env.Fatal(foreign.Problems)
		}
		// A signer with a new key still vouches for what the earlier one signed.
		public, err := env.signer.Public().PEM()
		check(env, err)
		if _, err := auditchain.ParseSigner(public); !errors.Is(err, auditchain.ErrKey) {
			env.Fatalf("a file without a private key: %v", err)
		}
		both, err := auditchain.ParseSigner(append(text, public...))
		check(env, err)
		env.signer, env.maker.Signer = both, both
		env.checkpoint()
		env.wantGood()
	})
}

func TestI1_ManyCheckpointsAddUp(t *testing.T) {
	each(t, func(env *testEnv) {
		env.fill()
		for range 140 {
			env.events("kb", "handbook", 1)
			env.checkpoint()
		}
		if r := env.wantGood(); r.Checkpoints != 143 {
			env.Fatalf("%+v", r)
		}
	})
}

func TestI1_CutOrChangedExportIsNoticed(t *testing.T) {
	dir := t.TempDir()
	s, err := embedded.Open(t.Context(), embedded.Config{Dir: filepath.Join(dir, "data")})
	check(t, err)
	t.Cleanup(func() { check(t, s.Close()) })
	db, err := sql.Open("sqlite", "file:"+filepath.Join(dir, "data", "granary.db")+waitForLocks)
	check(t, err)
	env := newTestEnv(t, s, db, true)
	env.fill()
	lines := bytes.SplitAfter(bytes.TrimSuffix(env.export(true), []byte("\n")), []byte("\n"))
	read := func(what string, lines [][]byte) {
		t.Helper()
		r, err := auditchain.Read(bytes.NewReader(bytes.Join(lines, nil)), env.signer.Public())
		if err == nil && r.OK() {
			t.Errorf("%s: nothing is noticed", what)
		}
	}
	for i := range lines {
		read(fmt.Sprintf("without line %d: %s", i, lines[i]), append(append([][]byte{}, lines[:i]...), lines[i+1:]...))
		read(fmt.Sprintf("line %d twice: %s", i, lines[i]), append(append([][]byte{}, lines[:i+1]...), lines[i:]...))
		if i > 0 {
			read(fmt.Sprintf("cut behind line %d", i), lines[:i])
			swapped := append([][]byte{}, lines...)
			swapped[i-1], swapped[i] = append(bytes.TrimSuffix(swapped[i], []byte("\n")), '\n'), swapped[i-1]
			read(fmt.Sprintf("lines %d and %d change places: %s", i-1, i, lines[i]), swapped)
		}
	}
}

func FuzzRead(f *testing.F) {
	text, err := auditchain.NewKeyPEM()
	check(f, err)
	signer, err := auditchain.ParseSigner(text)
	check(f, err)
	f.Add(
		[]byte(
			`{"header":{"format":"granary audit 1","tenant":"t"}}{"journal":{"kind":"kb","id":"k","head":1}}{"event":{"seq":1,"hash":"AA=="}}{"journal_end":{"kind":"kb","id":"k"}}{"stream":{"stream":"s","seq":1}}{"access":{"seq":1}}{"checkpoint":{"number":1,"body":"e30="}}{"unreadable":{}}{"end":{}}`,
		),
	)
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := auditchain.Read(bytes.NewReader(b), signer.Public())
		if err == nil && r.OK() && !bytes.Contains(b, []byte("end")) {
			t.Fatal("what is no export is good")
		}
	})
}
