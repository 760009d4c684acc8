package actors_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/pipeline/service"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// C4, E3: a document waits for the embedding service however long it is unavailable.
func TestNoOutageIsLongEnoughToFailADocument_E3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		env.faults.on("Passages", func(op, func() error) error { return retryable("EMBEDDER_NOT_FOUND") })
		c.mustAdd("doc", page("alpha", 3))
		time.Sleep(20 * time.Hour)
		if d, err := c.get("doc"); err != nil || d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_QUEUED ||
			!d.GetKeywordSearchable() {
			t.Fatalf("after 20 hours: %v, %v", d, err)
		}
		env.faults.on("Passages", nil)
		c.ready("doc")
	})
}

// outageState is the embedding service's outage state, as the embedder would report it.
type outageState struct {
	mu    sync.Mutex
	state service.Outage
}

func (s *outageState) get() service.Outage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

func (s *outageState) set(o service.Outage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = o
}

// E3: during a known outage, the service is not called and documents report their wait reason. They resume
// as soon as it recovers, without waiting for their retry time.
func TestDocumentsResumeWhenTheServiceRecovers_E3(t *testing.T) {
	t.Parallel()
	s := &outageState{}
	withEnv(t, envOptions{outage: s.get}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		away := retryable("EMBEDDER_UNAVAILABLE")
		env.faults.on("Passages", func(op, func() error) error {
			s.set(service.Outage{Err: away, RetryAt: time.Now().Add(time.Second)})
			return away
		})
		ids := []string{"a", "b", "c"}
		for _, id := range ids {
			c.mustAdd(id, page(id, 3))
			c.waitFor(id, func(d *granaryv1.Document) bool { return d.GetError() != nil })
		}
		tries := env.faults.count("Passages")
		time.Sleep(10 * time.Hour)
		synctest.Wait()
		if n := env.faults.count("Passages"); n != tries {
			t.Errorf("asked %d times while it was known to be away", n-tries)
		}
		if d, err := c.get("a"); err != nil || d.GetWaitReason() != "EMBEDDER_UNAVAILABLE" || d.GetWaitUntil() == nil {
			t.Errorf("while it is away: %v, %v", d, err)
		}
		env.faults.on("Passages", nil)
		start := time.Now()
		s.set(service.Outage{RecoveredAt: start})
		for _, id := range ids {
			c.ready(id)
		}
		if late := time.Since(start); late > 5*time.Second {
			t.Errorf("ready %v after the service was back", late)
		}
	})
}

// E3: a chunk that the service rejects is found by keyword, and the document names it in a warning.
func TestRejectedChunkIsReportedAndFoundByKeyword_E3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("alpha", 2)+page(unembeddable, 1)+page("beta", 1))
		d := c.ready("doc")
		if w := d.GetWarnings(); len(w) != 1 || !strings.HasSuffix(w[0], ": chunks 2") {
			t.Errorf("warnings %q", w)
		}
		r, err := c.search(unembeddable)
		found := slices.ContainsFunc(r.GetHits(), func(h *granaryv1.Hit) bool {
			return h.GetChunk() == 2 && h.GetParts().GetKeyword() > 0 && !h.GetParts().GetHasVector()
		})
		if err != nil || !found {
			t.Errorf("search: %v, %v", r, err)
		}
	})
}
