package kb_test

import (
	"errors"
	"testing"
	"time"

	"pgregory.net/rapid"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

func TestRetryDelaysGrowAreCappedAndLoseAtMostHalfToJitter_C4(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := kb.RetryPolicy{Initial: time.Duration(rapid.Int64Range(1, int64(time.Hour)).Draw(t, "initial"))}
		p.Max = p.Initial + time.Duration(rapid.Int64Range(0, int64(24*time.Hour)).Draw(t, "more"))
		jitter := rapid.Float64Range(0, 0.999999).Draw(t, "jitter")
		last := time.Duration(0)
		for failures := 1; failures <= 80; failures++ {
			whole, d := p.Delay(failures, 0), p.Delay(failures, jitter)
			if whole < last || whole > p.Max || whole < p.Initial {
				t.Fatalf("failure %d waits %v after %v, of %v..%v", failures, whole, last, p.Initial, p.Max)
			}
			if d > whole || d < whole/2 {
				t.Fatalf("jitter %v makes %v of %v", jitter, d, whole)
			}
			last = whole
		}
		if last != p.Max {
			t.Fatalf("waits end at %v, not at %v", last, p.Max)
		}
	})
}

func TestDefaultRetryWaitsAboutTwentyMinutesInAll_C4(t *testing.T) {
	p := kb.DefaultRetry()
	env := active(t)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	var waited time.Duration
	for n := 1; ; n++ {
		d := env.start("a")
		env.do(
			env.k.Documents.RunFailed(
				"a",
				d.Version,
				d.Attempt,
				kb.DocumentError{Reason: "RATE", Retryable: true},
				0,
				env.now,
				0,
				p,
				false,
			),
		)
		if d = env.k.Document("a"); d.State == kb.StateFailed {
			if n != p.Attempts || d.Error.Reason != "RATE" || d.Runs != p.Attempts {
				t.Errorf("failed after run %d of %d with %+v", n, p.Attempts, d.Error)
			}
			break
		}
		if !d.State.Pending() || d.Error.Reason != "RATE" || d.Failures != n {
			t.Errorf("failure %d: %s", n, image(t, d))
		}
		waited += d.RetryAt.Sub(env.now.Add(-time.Second)) // apply moved the clock on by one second
	}
	if waited != 1215*time.Second {
		t.Errorf("waits %v in all", waited)
	}
}

func TestRetryAfterWinsOverAShorterDelay_C4(t *testing.T) {
	p := kb.RetryPolicy{Attempts: 5, Initial: 10 * time.Second, Max: time.Minute}
	for wait, want := range map[time.Duration]time.Duration{
		0:                10 * time.Second,
		9 * time.Second:  10 * time.Second,
		11 * time.Second: 11 * time.Second,
		time.Hour:        time.Hour,
	} {
		env := active(t)
		env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
		d := env.start("a")
		events, err := env.k.Documents.RunFailed(
			"a",
			d.Version,
			d.Attempt,
			kb.DocumentError{Retryable: true},
			wait,
			env.now,
			0,
			p,
			false,
		)
		if err != nil {
			t.Fatal(err)
		}
		if got := events[0].(*kb.DocumentRetried).RetryAt.Sub(env.now); got != want {
			t.Errorf("Retry-After %v: waits %v, wanted %v", wait, got, want)
		}
	}
}

// Only consecutive failures without progress count, so a long document survives occasional embedder errors.
func TestFailuresAfterProgressDoNotAddUp_C4(t *testing.T) {
	p := kb.RetryPolicy{Attempts: 3, Initial: time.Second, Max: time.Minute}
	env := active(t)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	cause := kb.DocumentError{Reason: "RATE", Retryable: true}
	for range 20 {
		d, failed := env.start("a"), env.now
		env.do(env.k.Documents.RunFailed("a", d.Version, d.Attempt, cause, 0, failed, 0, p, true))
		if got := env.k.Document("a"); got.State != kb.StateQueued || got.RetryAt.Sub(failed) != time.Second {
			t.Fatalf("after progress: %s, again at %v", got.State, got.RetryAt)
		}
	}
	d := env.start("a")
	env.do(env.k.Documents.RunFailed("a", d.Version, d.Attempt, cause, 0, env.now, 0, p, false))
	d = env.start("a")
	env.do(env.k.Documents.RunFailed("a", d.Version, d.Attempt, cause, 0, env.now, 0, p, false))
	if got := env.k.Document("a"); got.State != kb.StateFailed || got.Runs != 22 {
		t.Errorf("after failures in a row: %s after %d runs", got.State, got.Runs)
	}
}

func TestPermanentErrorFailsTheVersionAtOnce_C4(t *testing.T) {
	env := active(t)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	if d := env.bring("a", kb.StateFailed); d.Runs != 1 || d.Error.Reason != "MALFORMED" || d.Running {
		t.Errorf("failed as %s", image(t, d))
	}
}

// reports returns the four reports of a run, as functions of the run's identity.
func reports(env *testEnv) map[string]func(id string, version int64, attempt string) error {
	return map[string]func(string, int64, string) error{
		"fetched": func(id string, v int64, a string) error {
			_, err := env.k.Documents.Fetched(id, v, a, kb.Source{Blob: "b", SHA256: "s"}, "", "")
			return err
		},
		"chunks": func(id string, v int64, a string) error {
			_, err := env.k.Documents.ChunksWritten(id, v, a, 1, "m", kb.Content{})
			return err
		},
		"index": func(id string, v int64, a string) error {
			_, err := env.k.Documents.IndexWritten(id, v, a, 3, 3, "m", kb.Content{})
			return err
		},
		"failed": func(id string, v int64, a string) error {
			_, err := env.k.Documents.RunFailed(
				id,
				v,
				a,
				kb.DocumentError{Retryable: true},
				0,
				env.now,
				0,
				patience,
				false,
			)
			return err
		},
	}
}

func TestReportsOfARunThatIsNotCurrentAreDropped_C4(t *testing.T) {
	// Each of these ends a run that keeps reporting.
	ends := map[string]func(env *testEnv, d *kb.Document){
		"paused": func(env *testEnv, _ *kb.Document) { env.apply(env.k.Documents.Pause()...) },
		"failed": func(env *testEnv, d *kb.Document) {
			env.do(
				env.k.Documents.RunFailed(
					d.ID,
					d.Version,
					d.Attempt,
					kb.DocumentError{},
					0,
					env.now,
					0,
					patience,
					false,
				),
			)
		},
		"waiting for a retry": func(env *testEnv, d *kb.Document) {
			env.do(
				env.k.Documents.RunFailed(
					d.ID,
					d.Version,
					d.Attempt,
					kb.DocumentError{Retryable: true},
					0,
					env.now,
					0,
					patience,
					false,
				),
			)
		},
		"cancelled":  func(env *testEnv, d *kb.Document) { env.do(env.k.Cancel(d.ID)) },
		"deleted":    func(env *testEnv, d *kb.Document) { env.do(env.k.DeleteDocument(d.ID)) },
		"superseded": func(env *testEnv, d *kb.Document) { env.add(kb.AddRequest{ID: d.ID, Source: inline(env, "y")}) },
		"taken over": func(env *testEnv, d *kb.Document) { env.start(d.ID) },
		"indexed": func(env *testEnv, d *kb.Document) {
			env.do(env.k.Documents.IndexWritten(d.ID, d.Version, d.Attempt, 0, 0, "m", kb.Content{}))
		},
		"base fenced": func(env *testEnv, _ *kb.Document) { env.do(env.k.Delete("")) },
		"base erased": func(env *testEnv, _ *kb.Document) { env.do(env.k.Delete("")); env.erase() },
	}
	for name, end := range ends {
		env := active(t)
		env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
		d := env.start("a")
		end(env, d)
		for report, call := range reports(env) {
			if err := call("a", d.Version, d.Attempt); !errors.Is(err, kb.ErrStale) {
				t.Errorf("%s, then %s: %v", name, report, err)
			}
		}
	}
	env := active(t)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	d := env.start("a")
	for report, call := range reports(env) {
		if err := errors.Join(
			call("a", d.Version+1, d.Attempt),
			call("a", d.Version, "other"),
			call("b", d.Version, d.Attempt),
		); !errors.Is(
			err,
			kb.ErrStale,
		) {
			t.Errorf("%s of another run: %v", report, err)
		}
		if err := call("a", d.Version, d.Attempt); err != nil {
			t.Errorf("%s of the current run: %v", report, err)
		}
	}
}

func TestRunResumesAfterItsDurableWork_C4(t *testing.T) {
	env := active(t)
	env.add(kb.AddRequest{ID: "page", Source: kb.Source{URL: "https://example.com/"}})
	d := env.start("page")
	if d.State != kb.StateFetching {
		t.Fatalf("a URL starts at %s", d.State)
	}
	first := d.Attempt
	env.do(
		env.k.Documents.Fetched(
			"page",
			d.Version,
			d.Attempt,
			kb.Source{Blob: "b", Size: 9, SHA256: "s"},
			"text/html",
			"Page",
		),
	)
	d = env.start("page")
	if d.State != kb.StateParsing || d.Attempt == first || d.Crashes != 1 || d.MediaType != "text/html" ||
		d.Name != "Page" {
		t.Fatalf("after a crash with the bytes stored: %s", image(t, d))
	}
	env.do(env.k.Documents.ChunksWritten("page", d.Version, d.Attempt, 0, "m", kb.Content{}))
	if d = env.start("page"); d.State != kb.StateParsing || d.Crashes != 2 || d.Model != "" {
		t.Fatalf("after a crash with no chunks: %s", image(t, d))
	}
	env.do(env.k.Documents.ChunksWritten("page", d.Version, d.Attempt, 2, "m", kb.Content{}))
	written := d.Attempt
	d = env.k.Document("page")
	if d.Live == nil || d.Live.Attempt != written || d.Live.Embedded || env.k.Documents.Chunks() != 2 {
		t.Fatalf("written chunks are not found by keywords: %s", image(t, d))
	}
	env.apply(env.k.Documents.Pause()...)
	if d = env.start("page"); d.State != kb.StateEmbedding || d.Attempt != written || d.Crashes != 2 || d.Chunked != 2 {
		t.Fatalf("after a pause with the chunks written: %s", image(t, d))
	}
	if _, err := env.k.Documents.IndexWritten(
		"page",
		d.Version,
		d.Attempt,
		2,
		1,
		"m",
		kb.Content{},
	); !apierror.Is(
		err,
		apierror.ReasonInternal,
	) {
		t.Errorf("committed with one of two embeddings: %v", err)
	}
	if _, err := env.k.Documents.IndexWritten(
		"page",
		d.Version,
		d.Attempt,
		1,
		1,
		"m",
		kb.Content{},
	); !apierror.Is(
		err,
		apierror.ReasonInternal,
	) {
		t.Errorf("committed one of two written chunks: %v", err)
	}
	if _, err := env.k.Documents.Fetched(
		"page",
		d.Version,
		d.Attempt,
		kb.Source{Blob: "c"},
		"",
		"",
	); !errors.Is(
		err,
		kb.ErrStale,
	) {
		t.Errorf("went back from EMBEDDING to PARSING: %v", err)
	}
	env.do(env.k.Documents.IndexWritten("page", d.Version, d.Attempt, 2, 2, "m", kb.Content{}))
}

func TestADocumentThatTakesTheProcessDownIsQuarantinedAndCanBeTriedAgain_C4(t *testing.T) {
	env := active(t)
	env.add(kb.AddRequest{ID: "bomb", Source: inline(env, "x")})
	for run := 1; run <= kb.MaxCrashes; run++ {
		if d := env.start("bomb"); d.State != kb.StateParsing || d.Runs != run {
			t.Fatalf("run %d: %s", run, image(t, d))
		}
	}
	env.do(env.k.Documents.Start("bomb", "one too many"))
	d := env.k.Document("bomb")
	if d.State != kb.StateFailed || d.Error.Reason != kb.ReasonQuarantined || d.Error.Stage != "parse" ||
		d.Runs != kb.MaxCrashes {
		t.Fatalf("after %d crashes: %s", kb.MaxCrashes, image(t, d))
	}
	env.do(env.k.Reprocess("bomb", nil))
	if d = env.start("bomb"); d.Crashes != 0 || d.Runs != 1 {
		t.Errorf("tried again: %s", image(t, d))
	}
	// Graceful stops never count as crashes.
	for range 3 * kb.MaxCrashes {
		env.apply(env.k.Documents.Pause()...)
		d = env.start("bomb")
	}
	if d.Crashes != 0 || d.State != kb.StateParsing {
		t.Errorf("after orderly stops: %s", image(t, d))
	}
}

func TestGarbageIsWhatTheNextVersionReplaced_C4(t *testing.T) {
	env := active(t)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	one := env.bring("a", kb.StateReady)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "y")})
	two := env.start("a")
	if g := kb.GarbageBetween(one, two); len(g.Attempts)+len(g.Blobs) != 0 {
		t.Errorf("while searches see the former version: %v", g)
	}
	env.do(env.k.Documents.ChunksWritten("a", two.Version, two.Attempt, 1, "m", kb.Content{}))
	before := env.k.Document("a")
	env.do(env.k.Documents.IndexWritten("a", two.Version, two.Attempt, 1, 1, "m", kb.Content{}))
	g := kb.GarbageBetween(before, env.k.Document("a"))
	if len(g.Attempts) != 1 || g.Attempts[0] != one.Attempt || len(g.Blobs) != 1 || g.Blobs[0] != one.Source.Blob {
		t.Errorf("after the new version is whole: %v", g)
	}
	g = kb.GarbageBetween(env.k.Document("a"), nil)
	if len(g.Attempts) != 1 || g.Attempts[0] != two.Attempt || len(g.Blobs) != 1 || g.Blobs[0] != two.Source.Blob {
		t.Errorf("after deletion: %v", g)
	}
	if g = kb.GarbageBetween(nil, one); len(g.Attempts)+len(g.Blobs) != 0 {
		t.Errorf("of a new document: %v", g)
	}
}
