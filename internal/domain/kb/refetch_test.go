package kb_test

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
)

// pageIn brings a page into a state, with the bytes of the given content.
func pageIn(env *testEnv, state kb.DocumentState, content string) *kb.Document {
	env.add(kb.AddRequest{ID: "page", Source: kb.Source{URL: pageURL}})
	if state == kb.StateQueued {
		return env.k.Document("page")
	}
	d := env.start("page")
	if state == kb.StateFetching {
		return d
	}
	env.do(env.k.Documents.Fetched("page", d.Version, d.Attempt, inline(env, content), "text/html", "page"))
	if state >= kb.StateEmbedding {
		env.do(env.k.Documents.ChunksWritten("page", d.Version, d.Attempt, 3, "m", kb.Content{}))
	}
	switch state {
	case kb.StateReady:
		env.do(env.k.Documents.IndexWritten("page", d.Version, d.Attempt, 3, 3, "m", kb.Content{}))
	case kb.StateFailed:
		env.do(
			env.k.Documents.RunFailed(
				"page",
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
	return env.k.Document("page")
}

// fetchAgain adds the page again and has the next run fetch it.
func fetchAgain(env *testEnv, content string, dup kb.OnDuplicate) *kb.Document {
	env.Helper()
	env.add(kb.AddRequest{Source: kb.Source{URL: pageURL}, OnDuplicate: dup})
	d := env.start("page")
	if d.State != kb.StateFetching {
		env.Fatalf("the next version starts at %s", d.State)
	}
	env.do(env.k.Documents.Fetched("page", d.Version, d.Attempt, inline(env, content), "text/html", "page"))
	return env.k.Document("page")
}

func TestAPageThatIsAddedAgainIsFetchedAgain_K1(t *testing.T) {
	for _, c := range []struct {
		name    string
		state   kb.DocumentState
		content string
		dup     kb.OnDuplicate
		want    kb.DocumentState
	}{
		{"the same page", kb.StateReady, "x", 0, kb.StateReady},
		{"a changed page", kb.StateReady, "y", 0, kb.StateParsing},
		{"the same page, to be processed again", kb.StateReady, "x", kb.DuplicateNewVersion, kb.StateParsing},
		{"the same page, which failed", kb.StateFailed, "x", 0, kb.StateParsing},
		{"a page that was being fetched", kb.StateFetching, "x", 0, kb.StateParsing},
		{"the same page, which was being embedded", kb.StateEmbedding, "x", 0, kb.StateParsing},
		{"a changed page, which was being embedded", kb.StateEmbedding, "y", 0, kb.StateQueued},
	} {
		t.Run(c.name, func(t *testing.T) {
			env := active(t)
			before := pageIn(env, c.state, "x")
			d := fetchAgain(env, c.content, c.dup)
			if d.State != c.want || d.Version != 2 || d.Source.SHA256 != "sha-"+c.content ||
				d.Unchanged != (c.want == kb.StateReady) {
				t.Errorf("it became %s", image(t, d))
			}
			if c.content == "x" && before.Source.Blob != "" && c.dup == 0 && d.Source.Blob != before.Source.Blob {
				t.Error("equal bytes are stored anew")
			}
			switch {
			case c.state == kb.StateReady && d.Live.Attempt != before.Live.Attempt:
				t.Errorf("searches see %s", image(t, d.Live))
			case c.state == kb.StateEmbedding && c.content == "x" && (d.Attempt != before.Attempt || d.Chunked != 3 || d.Live == nil || d.Live.Version != 2):
				t.Errorf("the work on it is lost: %s", image(t, d))
			case c.state == kb.StateEmbedding && c.content == "y" && (d.Attempt != "" || d.Chunked != 0 || d.Live != nil):
				t.Errorf("the work on the former page goes on: %s", image(t, d))
			}
		})
	}
}

func TestFetchOutageCausesNoReprocessing_K1(t *testing.T) {
	env := active(t)
	ready := pageIn(env, kb.StateReady, "x")
	env.add(kb.AddRequest{Source: kb.Source{URL: pageURL}})
	d := env.start("page")
	env.do(
		env.k.Documents.RunFailed(
			"page",
			d.Version,
			d.Attempt,
			kb.DocumentError{Reason: "HTTP_STATUS"},
			0,
			env.now,
			0,
			kb.DefaultRetry(),
			false,
		),
	)
	d = env.k.Document("page")
	if d.State != kb.StateFailed || d.Live != ready.Live || d.Source.Blob != ready.Source.Blob {
		t.Fatalf("while it is away: %s", image(t, d))
	}
	d = fetchAgain(env, "x", 0)
	if d.State != kb.StateReady || !d.Unchanged || d.Live.Version != 3 || d.Live.Attempt != ready.Live.Attempt {
		t.Errorf("when it is back: %s", image(t, d))
	}
	env.do(env.k.Reprocess("page", nil))
	if d = env.start("page"); d.State != kb.StateParsing || d.Unchanged {
		t.Errorf("reprocessed: %s", image(t, d))
	}
}
