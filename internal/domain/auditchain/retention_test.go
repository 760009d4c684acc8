//go:build unix

package auditchain_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
)

// retire retires all records older than before.
func (env *testEnv) retire(before time.Time) {
	env.Helper()
	for more := true; more; {
		var err error
		more, err = env.maker.Retire(env.Context(), "acme", before)
		check(env, err)
	}
}

func (env *testEnv) count(table string) (n int) {
	env.Helper()
	check(env, env.db.QueryRowContext(env.Context(), "SELECT count(*) FROM "+table+" WHERE tenant = 'acme'").Scan(&n))
	return n
}

// age creates an audit chain with an old part, and returns the time between it and the rest. Stream n#1
// continues, and n#2 has ended.
func (env *testEnv) age() time.Time {
	env.Helper()
	env.fill()
	for range 70 { // a full checkpoint in between
		env.accesses("n#1", 1)
		env.checkpoint()
	}
	between := env.now()
	env.clock = env.clock.Add(24 * time.Hour)
	for range 70 {
		env.accesses("n#1", 1)
		env.checkpoint()
	}
	return between
}

func TestI1_RetiredRecordsAreDeletedAndTheRestVerifies(t *testing.T) {
	testsize.Large(t)
	each(t, func(env *testEnv) {
		between := env.age()
		whole := env.wantGood()
		if whole.First != 1 || whole.Retired != 0 {
			env.Fatalf("%+v", whole)
		}
		all := env.export(true)
		env.retire(between)
		// The retirement is announced but nothing is deleted yet, so a running export can finish.
		if n := env.count("accesses"); int64(n) != whole.Accesses {
			env.Fatalf("%d of %d calls are there", n, whole.Accesses)
		}
		said := env.wantGood()
		if said.Retired != 5+70+3 || said.Accesses != 70 || said.First <= 1 || said.Uncovered != 0 {
			env.Fatalf("%+v", said)
		}
		env.clock = env.clock.Add(2 * time.Hour)
		env.retire(between)
		r := env.wantGood()
		if r.Retired != 78 || r.Accesses != 70 || env.count("accesses") != 70 || r.Streams != 1 ||
			!r.FirstTime.Before(between) {
			env.Fatalf("%+v", r)
		}
		if n := env.count("audit_checkpoints"); int64(n) != r.Checkpoints || r.Checkpoints >= whole.Checkpoints ||
			r.Last-r.First+1 != r.Checkpoints {
			env.Fatalf("%d checkpoints, %+v", n, r)
		}
		// Without changes, nothing is signed or deleted.
		env.retire(between)
		if again := env.wantGood(); again.Last != r.Last {
			env.Fatalf("checkpoint %d behind %d", again.Last, r.Last)
		}
		// An export from before the retirement still verifies.
		old, err := auditchain.Read(bytes.NewReader(all), env.signer.Public())
		check(env, err)
		if !old.OK() || old.Accesses != whole.Accesses {
			env.Fatalf("%+v", old)
		}
		// A stream that had ended continues from its last record.
		env.accesses("n#2", 2)
		env.accesses("n#1", 1)
		env.checkpoint()
		if r := env.wantGood(); r.Retired != 78 || r.Accesses != 73 || r.Streams != 2 {
			env.Fatalf("%+v", r)
		}
		for range 140 {
			env.accesses("n#1", 1)
			env.checkpoint()
		}
		env.wantGood()
		// Eventually all records are retired.
		env.clock = env.clock.Add(24 * time.Hour)
		for range 3 {
			env.retire(env.now())
			env.clock = env.clock.Add(2 * time.Hour)
		}
		if r := env.wantGood(); r.Accesses != 0 || env.count("accesses") != 0 || env.count("audit_streams") != 1 {
			env.Fatalf("%+v, %d streams", r, env.count("audit_streams"))
		}
	})
}

func TestI1_ServiceRetiresEachTenantsExpiredRecords(t *testing.T) {
	each(t, func(env *testEnv) {
		env.clock = time.Now().Add(-30 * 24 * time.Hour)
		env.fill()
		a := storeapi.Access{Stream: "n#1", Seq: 1, Time: env.now(), Method: "m", Code: "unauthenticated", Count: 1}
		a.Hash = storeapi.LinkAccess(nil, a)
		check(env, env.PutAccesses(env.Context(), []storeapi.Access{a}))
		desk := &auditchain.Service{
			Store:     env,
			Signer:    env.signer,
			Logger:    slog.New(slog.DiscardHandler),
			Retention: 24 * time.Hour,
			Owns:      func(tenant string) bool { return tenant == "" },
		}
		desk.CheckpointAll(env.Context())
		desk.Retire(env.Context())
		if r := env.wantGood(); r.Retired != 0 {
			env.Fatalf("another node's tenant: %+v", r)
		}
		last, ok, err := auditchain.Last(env.Context(), env, "")
		if check(env, err); !ok || !bytes.Contains(last.Body, []byte(`"ended"`)) {
			env.Fatalf("of nobody: %s", last.Body)
		}
		desk.Owns = nil
		desk.Retire(env.Context())
		if r := env.wantGood(); r.Retired != 8 || r.Accesses != 0 || desk.Stats().Failed+desk.Stats().Broken != 0 {
			env.Fatalf("%+v, %+v", r, desk.Stats())
		}
		env.exec("DELETE FROM audit_checkpoints WHERE tenant = 'acme'")
		if desk.Retire(env.Context()); desk.Stats().Broken != 1 {
			env.Fatalf("%+v", desk.Stats())
		}
	})
}

func TestI1_TamperingAfterRetirementIsDetected(t *testing.T) {
	testsize.Large(t)
	each(t, func(env *testEnv) {
		between := env.age()
		for range 2 {
			env.retire(between)
			env.clock = env.clock.Add(2 * time.Hour)
		}
		r := env.wantGood()
		first := r.First
		env.save()
		for what, query := range map[string]string{
			"the first record that is left":                "DELETE FROM accesses WHERE tenant = 'acme' AND seq = (SELECT min(seq) FROM accesses WHERE tenant = 'acme')",
			"the first records, and the head says nothing": "DELETE FROM accesses WHERE tenant = 'acme' AND seq < 100",
			"the first checkpoint that is left":            fmt.Sprint("DELETE FROM audit_checkpoints WHERE tenant = 'acme' AND number = ", first),
			"a checkpoint between":                         fmt.Sprint("DELETE FROM audit_checkpoints WHERE tenant = 'acme' AND number = ", first+3),
			"checkpoints up to the next full one":          fmt.Sprint("DELETE FROM audit_checkpoints WHERE tenant = 'acme' AND number < ", first+64),
			"a stream and all of it":                       "DELETE FROM accesses WHERE tenant = 'acme'; DELETE FROM audit_streams WHERE tenant = 'acme' AND stream = 'n#1'",
			"a record behind what is retired, changed":     "UPDATE accesses SET principal = 'eve' WHERE tenant = 'acme' AND seq = 80",
			"what is signed as retired, changed":           fmt.Sprint("UPDATE audit_checkpoints SET body = (SELECT body FROM audit_checkpoints WHERE tenant = 'acme' AND number = ", first+1, ") WHERE tenant = 'acme' AND number = ", r.Last),
		} {
			env.exec(query)
			if r := env.verify(); r.OK() {
				env.Errorf("%s: nothing is noticed: %+v", what, r)
			}
			env.restore()
		}
		env.wantGood()
	})
}

func TestI1_TamperedChainIsNotRetired(t *testing.T) {
	each(t, func(env *testEnv) {
		between := env.age()
		n := env.count("accesses")
		env.save()
		for what, query := range map[string]string{
			"a record":     "UPDATE accesses SET principal = 'eve' WHERE tenant = 'acme' AND stream = 'n#1' AND seq = 7",
			"a gap":        "DELETE FROM accesses WHERE tenant = 'acme' AND stream = 'n#2' AND seq = 2",
			"a time":       "UPDATE accesses SET time = (SELECT min(time) FROM accesses) WHERE tenant = 'acme' AND stream = 'n#1' AND seq = 90",
			"a checkpoint": "DELETE FROM audit_checkpoints WHERE tenant = 'acme' AND number = 70",
		} {
			env.exec(query)
			env.clock = env.clock.Add(2 * time.Hour)
			_, err := env.maker.Retire(env.Context(), "acme", between.Add(12*time.Hour))
			late, second := env.maker.Retire(env.Context(), "acme", env.now().Add(48*time.Hour))
			if !errors.Is(err, storeapi.ErrChain) && !errors.Is(second, storeapi.ErrChain) {
				env.Errorf("%s: %v, %v, %v", what, err, late, second)
			}
			if got := env.count("accesses"); got < n-1 {
				env.Errorf("%s: %d of %d calls are there", what, got, n)
			}
			env.restore()
		}
	})
}

// failingStore fails, or dies, at a step.
type failingStore struct {
	store
	left int
}

var errDied = errors.New("died")

func (s *failingStore) step() error {
	if s.left--; s.left < 0 {
		return errDied
	}
	return nil
}

func (s *failingStore) PutCheckpoint(ctx context.Context, c storeapi.Checkpoint) error {
	if err := s.step(); err != nil {
		return err
	}
	if err := s.store.PutCheckpoint(ctx, c); err != nil {
		return err
	}
	return s.step() // it was applied, but the response is lost
}

func (s *failingStore) RetireAccesses(ctx context.Context, tenant, stream string, upTo int64, _ int) (bool, error) {
	if err := s.step(); err != nil {
		return false, err
	}
	return s.store.RetireAccesses(ctx, tenant, stream, upTo, 7)
}

func (s *failingStore) DropStream(ctx context.Context, tenant, stream string, upTo int64) error {
	if err := s.step(); err != nil {
		return err
	}
	return s.store.DropStream(ctx, tenant, stream, upTo)
}

func (s *failingStore) RetireCheckpoints(ctx context.Context, tenant string, below int64, _ int) (bool, error) {
	if err := s.step(); err != nil {
		return false, err
	}
	return s.store.RetireCheckpoints(ctx, tenant, below, 7)
}

func TestI1_RetirementSurvivesACrashAtEachStep(t *testing.T) {
	testsize.Large(t)
	each(t, func(env *testEnv) {
		between := env.age()
		last := 0
		for left := 0; ; left++ {
			s := &failingStore{store: env.store, left: left}
			dying := &auditchain.Checkpointer{Store: s, Signer: env.signer, Now: env.now}
			env.clock = env.clock.Add(2 * time.Hour)
			_, err := dying.Retire(env.Context(), "acme", between)
			if err != nil && !errors.Is(err, errDied) {
				env.Fatal(err)
			}
			env.wantGood()
			// Between two attempts, calls arrive and another node makes checkpoints.
			env.accesses("n#1", 1)
			env.checkpoint()
			env.wantGood()
			if last = env.count("accesses"); err == nil && left > 2 {
				break
			}
			if left > 200 {
				env.Fatal("it is never done")
			}
		}
		env.clock = env.clock.Add(2 * time.Hour)
		env.retire(between)
		if r := env.wantGood(); r.Retired != 78 || env.count("accesses") >= last && last > int(r.Accesses) {
			env.Fatalf("%+v", r)
		}
	})
}

func TestI1_RecreatedTenantHasItsOwnChain(t *testing.T) {
	each(t, func(env *testEnv) {
		env.fill()
		// The tenant is erased: its knowledge bases, then itself.
		env.erase("kb", "handbook")
		env.erase("kb", "gone")
		key := storeapi.Identity{Kind: "tenant", Tenant: "acme", ID: "acme"}.String()
		check(env, env.EndTenant(env.Context(), env.fences[key]))
		env.erase("tenant", "acme")
		since := env.now()
		scope := storeapi.AuditScope("acme", since)
		if name, at := storeapi.ParseAuditScope(scope); name != "acme" || !at.Equal(since) {
			env.Fatalf("%q is %q since %v", scope, name, at)
		}
		// The recreated tenant creates a knowledge base with an earlier name, and another one.
		env.events("tenant", "acme", 1)
		env.events("kb", "handbook", 2)
		env.events("kb", "fresh", 1)
		env.erase("kb", "fresh")
		a := storeapi.Access{
			Tenant:    scope,
			Stream:    "n#9",
			Seq:       1,
			Time:      env.now(),
			Principal: "bob",
			Method:    "m",
			Code:      "ok",
			Count:     1,
		}
		a.Hash = storeapi.LinkAccess(nil, a)
		check(env, env.PutAccesses(env.Context(), []storeapi.Access{a}))
		own := func() (*auditchain.Report, string) {
			var out bytes.Buffer
			check(env, auditchain.Export(env.Context(), env, env.signer.Public(), scope, true, lines(&out)))
			r, err := auditchain.Read(bytes.NewReader(out.Bytes()), env.signer.Public())
			check(env, err)
			return r, out.String()
		}
		if _, _, err := env.maker.Make(env.Context(), scope); err != nil {
			env.Fatal(err)
		}
		r, text := own()
		if !r.OK() || r.Journals != 3 || r.Events != 3 || r.Accesses != 1 || r.Checkpoints != 1 || r.Uncovered != 0 ||
			len(r.Erased) != 1 {
			env.Fatalf("%+v", r)
		}
		if strings.Contains(text, "gone") || strings.Contains(text, "n#1") {
			env.Fatalf("it shows what is the former tenant's: %s", text)
		}
		// Hiding a journal by marking it as a previous tenant's is detected.
		env.exec("UPDATE owner SET former = head WHERE tenant = 'acme' AND id = 'handbook'")
		if r, _ := own(); !names(r, "journal/kb/handbook") {
			env.Fatalf("%+v", r)
		}
		env.exec("UPDATE owner SET former = 5 WHERE tenant = 'acme' AND id = 'handbook'")
		// One service serves both incarnations.
		desk := &auditchain.Service{Store: env, Signer: env.signer}
		later, err := desk.Later(env.Context(), "acme")
		if check(env, err); len(later) != 1 || !later[0].Equal(since) {
			env.Fatal(later)
		}
		if later, err = desk.Later(env.Context(), "ac"); err != nil || len(later) != 0 {
			env.Fatal(later, err)
		}
		env.checkpoint()
		if r := env.wantGood(); r.Journals != 4 {
			env.Fatalf("the name as a whole: %+v", r)
		}
	})
}
