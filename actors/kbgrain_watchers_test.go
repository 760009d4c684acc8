package actors_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// INV3: during concurrent commits, a watcher gets each event exactly once and in order, and only committed
// ones.
func TestWatchersSeeEveryEventOnce_INV3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		const docs = 40
		var writers, readers sync.WaitGroup
		for i := range docs {
			writers.Go(func() { c.mustAdd(fmt.Sprintf("d%d", i), page(fmt.Sprintf("w%d", i), 1)) })
		}
		follow := func(limit int32) {
			at, ready := int64(0), 0
			for ready < docs {
				r, err := c.readAll(&nodev1.ReadEvents{
					AfterRevision: at,
					Limit:         limit,
					Wait:          durationpb.New(time.Minute),
				})
				if err != nil {
					t.Error(err)
					return
				}
				for _, e := range r.GetEvents() {
					if at++; e.GetRevision() != at {
						t.Errorf("event %d came as number %d", e.GetRevision(), at)
						return
					}
					if e.GetRevision() > env.owner("notes").Head {
						t.Errorf("event %d is not committed", e.GetRevision())
					}
					if e.GetType() == "document.indexed" {
						ready++
					}
				}
			}
		}
		for _, limit := range []int32{0, 1, 7} {
			readers.Go(func() { follow(limit) })
		}
		writers.Wait()
		readers.Wait()
	})
}

// A read waits for new events no longer than requested. A cursor in the future is rejected.
func TestReadEventsWaitsAsLongAsRequested(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		synctest.Wait()
		head := env.owner("notes").Head
		start := time.Now()
		r, err := c.read(head, 7*time.Second)
		if err != nil || len(r.GetEvents()) != 0 || r.GetRevision() != head || time.Since(start) != 7*time.Second {
			t.Errorf("without news: %v, %v after %v", r, err, time.Since(start))
		}
		r, err = c.read(-1, time.Minute)
		if err != nil || r.GetRevision() != head || len(r.GetEvents()) != 0 || time.Since(start) != 7*time.Second {
			t.Errorf("from now on: %v, %v", r, err)
		}
		got := c.startCall(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ReadEvents{
			ReadEvents: &nodev1.ReadEvents{AfterRevision: head, Wait: durationpb.New(time.Minute)}}})
		if resultIfDone(got) != nil {
			t.Error("answered without news")
		}
		c.mustAdd("doc", page("alpha", 1))
		if a := <-got; a.err != nil || a.reply.GetEvents().GetEvents()[0].GetRevision() != head+1 {
			t.Errorf("with news: %v, %v", a.reply, a.err)
		}
		c.ready("doc")
		if _, err := c.read(head+1000, 0); !apierror.Is(err, apierror.ReasonResumeTokenInvalid) {
			t.Errorf("a cursor of the future: %v", err)
		}
	})
}

// Progress is sent only on request, and each step once for each cursor.
func TestProgressFollowsItsCursor_C4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		embedding := env.faults.hold("Passages", nil)
		c.mustAdd("doc", page("alpha", 3))
		<-embedding.entered
		synctest.Wait()
		head := env.owner("notes").Head
		read := func(cursor string, wait time.Duration) *nodev1.ReadEventsResult {
			t.Helper()
			r, err := c.readAll(&nodev1.ReadEvents{
				AfterRevision:   head,
				IncludeProgress: true,
				ProgressCursor:  cursor,
				Wait:            durationpb.New(wait),
			})
			if err != nil {
				t.Fatal(err)
			}
			return r
		}
		first := read("", time.Minute)
		if len(first.GetProgress()) != 1 ||
			first.GetProgress()[0].GetState() != granaryv1.DocumentState_DOCUMENT_STATE_EMBEDDING {
			t.Errorf("progress: %v", first)
		}
		start := time.Now()
		if again := read(
			first.GetProgressCursor(),
			3*time.Second,
		); len(again.GetProgress()) != 0 ||
			time.Since(start) != 3*time.Second {
			t.Errorf("told again: %v after %v", again, time.Since(start))
		}
		if other := read("other-activation/99", time.Minute); len(other.GetProgress()) != 1 {
			t.Errorf("another activation's cursor: %v", other)
		}
		embedding.release()
		c.ready("doc")
	})
}

// Watchers above the limit get an immediate response and may poll. The others keep waiting, and all get a
// response when the node stops.
func TestWatchersAreBoundedAndAnsweredAtTheEnd(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		synctest.Wait()
		head := env.owner("notes").Head
		watch := func() <-chan callResult {
			return c.startCall(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ReadEvents{
				ReadEvents: &nodev1.ReadEvents{AfterRevision: head, Wait: durationpb.New(20 * time.Second)}}})
		}
		within := make([]<-chan callResult, 16_384)
		for i := range within {
			if within[i] = watch(); i%256 == 0 { // before the mailbox is full
				synctest.Wait()
			}
		}
		synctest.Wait()
		beyond := resultIfDone(watch())
		if beyond == nil {
			t.Fatal("a watcher too many was kept")
		}
		if beyond.err != nil || beyond.reply.GetEvents().GetRevision() != head {
			t.Errorf("a watcher too many got %v, %v", beyond.reply, beyond.err)
		}
		if resultIfDone(within[0]) != nil {
			t.Error("a watcher lost its place")
		}
		env.restart()
		for _, a := range within {
			if got := <-a; got.err != nil || got.reply.GetEvents().GetRevision() != head {
				t.Errorf("at the node's stop: %v, %v", got.reply, got.err)
			}
		}
	})
}

// C7: when an update of the tenant's settings returns, knowledge bases that had cached the old ones use the
// new ones.
func TestTenantSettingsArePushed_C7(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		var all []*client
		for i := range 5 {
			c := env.createKB(fmt.Sprintf("kb-%d", i))
			c.mustAdd("doc", page("alpha", 12))
			c.ready("doc")
			all = append(all, c)
		}
		for n := int32(2); n < 6; n++ {
			r := env.tenantCall(
				&nodev1.TenantCall{
					Operation: &nodev1.TenantCall_UpdateConfig{UpdateConfig: &granaryv1.UpdateTenantConfigRequest{
						DefaultConfig: &granaryv1.Config{Retrieval: &granaryv1.RetrievalConfig{TopN: ptr(n)}}}},
				},
			)
			if r.GetTenant().GetConfigVersion() != int64(n-1) {
				t.Fatalf("update: %v", r)
			}
			for _, c := range all {
				m := searchCall("alpha", 0)
				m.GetSearch().Retrieval = nil
				got, err := c.call(m)
				if err != nil || len(got.GetSearch().GetHits()) != int(n) {
					t.Errorf("%s: %d hits, %v; want %d", c.id, len(got.GetSearch().GetHits()), err, n)
				}
			}
		}
	})
}

// rejectingTenant fails the first tenant calls that match.
type rejectingTenant struct {
	grain.Asker
	mu     sync.Mutex
	refuse int
	match  func(*nodev1.TenantCall) bool
}

func (s *rejectingTenant) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	if tc, ok := m.(*nodev1.TenantCall); ok && s.match(tc) {
		s.mu.Lock()
		refuse := s.refuse > 0
		s.refuse--
		s.mu.Unlock()
		if refuse {
			return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
				"not now").After(time.Second)
		}
	}
	return s.Asker.Ask(ctx, kind, tenant, id, m)
}

func (env *testEnv) listed() []string {
	var out []string
	r := env.tenantCall(
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_List{List: &granaryv1.ListKnowledgeBasesRequest{}}},
	)
	for _, k := range r.GetList().GetKnowledgeBases() {
		out = append(out, k.GetName())
	}
	return out
}

// C1, INV10: if registering a knowledge base with its tenant fails, it is retried without a client's call.
func TestRegistrationWithTheTenantIsRetried_INV10(t *testing.T) {
	t.Parallel()
	s := envOptions{waker: true, asker: func(a grain.Asker) grain.Asker {
		return &rejectingTenant{
			Asker:  a,
			refuse: 2,
			match:  func(m *nodev1.TenantCall) bool { return m.GetRegister() != nil },
		}
	}}
	withEnv(t, s, func(t *testing.T, env *testEnv) {
		env.createKB("notes")
		if got := env.listed(); len(got) != 0 {
			t.Fatalf("listed at once: %v", got)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := env.listed(); len(got) != 1 {
			t.Errorf("listed after a minute: %v", got)
		}
		if n := env.countEvents("notes", "kb.registered"); n != 1 {
			t.Errorf("%d events of the listing", n)
		}
		due, err := env.store.DueWakeups(t.Context(), time.Now().Add(time.Hour), 10)
		if err != nil || len(due) != 0 {
			t.Errorf("wake-ups left: %v, %v", due, err)
		}
	})
}

// C1: if unregistering a deleted knowledge base from its tenant fails, it is retried.
func TestUnregistrationFromTheTenantIsRetried(t *testing.T) {
	t.Parallel()
	s := envOptions{asker: func(a grain.Asker) grain.Asker {
		return &rejectingTenant{
			Asker:  a,
			refuse: 3,
			match:  func(m *nodev1.TenantCall) bool { return m.GetUnregister() != nil },
		}
	}}
	withEnv(t, s, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		if err := c.deleteKB(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := env.listed(); len(got) != 0 {
			t.Errorf("still listed: %v", got)
		}
		if _, err := c.create(); err != nil {
			t.Errorf("the name is not free: %v", err)
		}
	})
}
