package actors_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func retryable(reason string) error {
	stage := "parse"
	if strings.HasPrefix(reason, "EMBEDDER_") {
		stage = "embed"
	}
	return &pipeline.Error{Stage: stage, Reason: reason, Message: "come again", Retryable: true}
}

// A5: a parser panic fails only its own document, after some attempts.
func TestPanickingParserFailsItsDocumentAlone_A5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		tries := 0
		env.faults.on("Parse", func(o op, do func() error) error {
			if strings.Contains(o.text, "alpha") {
				tries++
				panic("bad file")
			}
			return do()
		})
		c.mustAdd("bad", page("alpha", 1))
		c.mustAdd("good", page("beta", 1))
		c.ready("good")
		d := c.settle("bad")
		if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_FAILED || d.GetError().GetReason() != "CRASHED" ||
			tries < 2 {
			t.Errorf("ended as %v after %d tries: %v", d.GetState(), tries, d.GetError())
		}
		if env.owner("notes").Epoch != 1 {
			t.Error("the knowledge base was activated anew")
		}
	})
}

// A5: retryable errors are retried with exponential backoff. The document shows the latest error, and fails
// with it after the last attempt.
func TestRetriesBackOffAndKeepTheLastError_A5(t *testing.T) {
	t.Parallel()
	withEnv(
		t,
		envOptions{retry: kb.RetryPolicy{Attempts: 3, Initial: 5 * time.Second, Max: time.Minute}},
		func(t *testing.T, env *testEnv) {
			c := env.createKB("notes")
			var tries []time.Time
			env.faults.on("Parse", func(op, func() error) error {
				tries = append(tries, time.Now())
				return retryable(fmt.Sprintf("TRY_%d", len(tries)))
			})
			c.mustAdd("doc", page("alpha", 1))
			d := c.waitFor("doc", func(d *granaryv1.Document) bool { return d.GetError() != nil })
			if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_QUEUED || d.GetError().GetReason() != "TRY_1" ||
				!d.GetError().GetRetryTime().AsTime().Equal(tries[0].Add(5*time.Second)) {
				t.Errorf("between the tries: %v", d)
			}
			d = c.settle("doc")
			if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_FAILED || d.GetError().GetReason() != "TRY_3" ||
				d.GetAttempts() != 3 {
				t.Errorf("in the end: %v", d)
			}
			if len(tries) != 3 || tries[1].Sub(tries[0]).Round(time.Second) != 5*time.Second ||
				tries[2].Sub(tries[1]).Round(time.Second) != 10*time.Second {
				t.Errorf("tried at %v", tries)
			}
			env.faults.on("Parse", nil)
			c.mustAdd("good", page("beta", 1))
			c.ready("good")
			if s := env.grains.Stats(); s.Retried != 2 || s.Failed != 1 || s.Ready != 1 {
				t.Errorf("counted are %d failures that were tried again, %d for good, and %d successes",
					s.Retried, s.Failed, s.Ready)
			}
		},
	)
}

// Retry-After applies if it is longer than the backoff.
func TestRetryAfterIsHonoured(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		var tries []time.Time
		env.faults.on("Passages", func(_ op, do func() error) error {
			if tries = append(tries, time.Now()); len(tries) == 1 {
				return &service.RetryAfterError{After: 3 * time.Minute, Err: retryable("EMBEDDER_RATE_LIMITED")}
			}
			return do()
		})
		c.mustAdd("doc", page("alpha", 1))
		c.ready("doc")
		if waited := tries[1].Sub(tries[0]); waited < 3*time.Minute || waited > 3*time.Minute+time.Second {
			t.Errorf("came again after %v", waited)
		}
	})
}

// Each document is retried at its own retry time.
func TestEachDocumentIsRetriedAtItsOwnTime(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		waits := []time.Duration{10 * time.Second, 40 * time.Minute, time.Minute}
		tries := 0
		env.faults.on("Passages", func(_ op, do func() error) error {
			if tries++; tries <= len(waits) {
				return &service.RetryAfterError{After: waits[tries-1], Err: retryable("EMBEDDER_RATE_LIMITED")}
			}
			return do()
		})
		start := time.Now()
		for i := range waits {
			id := fmt.Sprintf("d%d", i)
			c.mustAdd(id, page(id, 1))
			c.waitFor(id, func(d *granaryv1.Document) bool { return d.GetError() != nil })
		}
		for _, i := range []int{0, 2, 1} {
			c.ready(fmt.Sprintf("d%d", i))
			if late := time.Since(start) - waits[i]; late > 2*time.Second {
				t.Errorf("document %d was tried %v late", i, late)
			}
		}
	})
}

// C4, E3: while the embedder is down, a document reports its error and next attempt, and is found by
// keyword. Searches report the keyword fallback.
func TestEmbedderOutageFallsBackToKeywords_E3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		down := func(op, func() error) error { return retryable("EMBEDDER_UNAVAILABLE") }
		env.faults.on("Passages", down)
		env.faults.on("Query", down)
		c.mustAdd("doc", page("alpha", 3))
		d := c.waitFor("doc", func(d *granaryv1.Document) bool { return d.GetError() != nil })
		if d.GetError().GetReason() != "EMBEDDER_UNAVAILABLE" || !d.GetError().GetRetryable() ||
			!d.GetError().GetRetryTime().AsTime().After(time.Now()) || !d.GetKeywordSearchable() ||
			d.GetSearchableVersion() != 1 {
			t.Errorf("while the embedder is down: %v", d)
		}
		r, err := c.search("alpha")
		if err != nil || len(r.GetHits()) == 0 || r.GetFallbackUsed() != "keyword_search" || r.GetMessage() == "" {
			t.Errorf("search: %v, %v", r, err)
		}
		env.faults.on("ChunksByRef", func(op, func() error) error { return storeapi.ErrUnavailable })
		if r, err := c.search("alpha"); !apierror.Is(err, apierror.ReasonUnavailable) || !strings.Contains(err.Error(),
			"embedding model") {
			t.Errorf("E4: a search that words cannot answer either: %v, %v", r, err)
		}
		env.faults.on("ChunksByRef", nil)
		env.faults.on("Passages", nil)
		env.faults.on("Query", nil)
		if d := c.ready("doc"); d.GetKeywordSearchable() || d.GetError() != nil {
			t.Errorf("when it is back: %v", d)
		}
		if r, err := c.search("alpha"); err != nil || r.GetFallbackUsed() != "" ||
			!r.GetHits()[0].GetParts().GetHasVector() {
			t.Errorf("search when it is back: %v, %v", r, err)
		}
	})
}

// Checkpoints bound repeated work. With 20% of calls rejected and two crashes, each between a batch and its
// checkpoint, at most 2% of the chunks are embedded twice.
func TestErrorsAndCrashesRepeatNoFinishedChunk(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const n = 2000
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		calls, embedded := 0, 0
		arm := func(checkpoints int) *heldOp {
			env.faults.on("Passages", func(_ op, do func() error) error {
				if calls++; calls%5 == 0 {
					return retryable("EMBEDDER_RATE_LIMITED")
				}
				return do()
			})
			return env.faults.holdIgnoringContext("PutVectors", func(op) bool {
				checkpoints--
				return checkpoints == 0
			})
		}
		crash := arm(20)
		c.mustAdd("doc", page("alpha", n))
		for _, next := range []int{30, 0} {
			<-crash.entered
			env.faults.crash()
			crash.release()
			embedded += env.faults.count("passages")
			env.crash()
			crash = arm(next)
			if _, err := c.get("doc"); err != nil { // activates it
				t.Fatal(err)
			}
		}
		d := c.ready("doc")
		embedded += env.faults.count("passages")
		if d.GetChunkCount() != n || d.GetEmbeddedChunkCount() != n {
			t.Fatalf("%d chunks, %d embedded", d.GetChunkCount(), d.GetEmbeddedChunkCount())
		}
		if embedded < n || embedded > n*102/100 {
			t.Errorf("%d chunks were embedded %d times", n, embedded)
		}
		t.Logf("%d chunks, %d embedded in %d calls, 2 crashes", n, embedded, calls)
	})
}

// A5: a document that crashes the process five times is quarantined, and can be retried. Others are
// unaffected.
func TestCrashingDocumentIsQuarantined_A5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		for n := 1; n <= kb.MaxCrashes; n++ {
			h := env.faults.holdIgnoringContext("Parse", nil)
			if n == 1 {
				c.mustAdd("killer", page("alpha", 1))
			} else if d, err := c.get("killer"); err != nil || d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_FAILED {
				t.Fatalf("given up after %d crashes: %v, %v", n-1, d, err)
			}
			<-h.entered
			env.faults.crash() // first, or the failure is committed as an ordinary one
			h.fail(errors.New("killed"))
			env.crash()
		}
		d := c.settle("killer")
		if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_FAILED ||
			d.GetError().GetReason() != kb.ReasonQuarantined {
			t.Fatalf("after %d crashes: %v %v", kb.MaxCrashes, d.GetState(), d.GetError())
		}
		if err := c.reprocess("killer"); err != nil {
			t.Fatal(err)
		}
		c.ready("killer")
	})
}

// A store outage does not count as a crash of the document in progress.
func TestStoreOutagesDoNotQuarantine_A5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		h := env.faults.hold("Parse", nil)
		c.mustAdd("doc", page("alpha", 1))
		for i := range 2 * kb.MaxCrashes {
			<-h.entered
			env.faults.failOnce("Append", hasEvent("document.added"), storeapi.ErrUnavailable, false)
			if _, err := c.add("other", page(fmt.Sprintf("beta%d", i), 1)); err == nil {
				t.Fatal("the store was not out")
			}
			h = env.faults.hold("Parse", nil)
			if _, err := c.get("doc"); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		<-h.entered
		h.release()
		c.ready("doc")
	})
}

// A graceful stop does not count as a crash, and the next node resumes the same run.
func TestRestartsDoNotQuarantine_A4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		for i := range 2 * kb.MaxCrashes {
			h := env.faults.hold("Parse", nil)
			if i == 0 {
				c.mustAdd("doc", page("alpha", 1))
			} else if _, err := c.get("doc"); err != nil {
				t.Fatal(err)
			}
			<-h.entered
			env.restart()
		}
		if d := c.ready("doc"); d.GetAttempts() != 1 {
			t.Errorf("%d runs", d.GetAttempts())
		}
	})
}
