package actors_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline/embed"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const rescorerModel = "second/1"

// fakeRescorer is a second model that returns the same vector for all texts.
type fakeRescorer struct{ f *faults }

func (fakeRescorer) Model() string                       { return rescorerModel }
func (fakeRescorer) SupportsPassage(in embed.Input) bool { return in.Language == "en" }
func (fakeRescorer) SupportsQuery(in embed.Input) bool   { return in.Text != "frage" }
func (s fakeRescorer) Passage(ctx context.Context, _ string) (v []float32, err error) {
	err = s.f.run(op{ctx: ctx, name: "Second"}, func() error {
		s.f.increment("second", 1)
		return nil
	})
	return []float32{1, 0}, err
}
func (fakeRescorer) Query(context.Context, string) ([]float32, error) { return []float32{1, 0}, nil }

// usedRescorer reports whether a search used the second model.
func (c *client) usedRescorer(query string) bool {
	c.t.Helper()
	r, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Search{Search: &granaryv1.SearchRequest{Query: query, Explain: true}},
		},
	)
	if err != nil {
		c.t.Fatal(err)
	}
	return slices.ContainsFunc(r.GetSearch().GetExplain().GetSteps(), func(s *granaryv1.ExplainStep) bool {
		return s.GetDetail() == rescorerModel
	})
}

// C5: the second model's backfill runs only when there is no other work, and embeds nothing twice.
func TestRescoringBackfillRunsOnlyWhileIdle_C5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{rescorer: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		hold := make(chan struct{})
		env.faults.on("Parse", func(o op, do func() error) error {
			if o.text == "slow" {
				<-hold
			}
			return do()
		})
		c.mustAdd("a", page("alpha", 3))
		c.mustAdd("b", "slow")
		c.ready("a")
		if time.Sleep(time.Minute); env.faults.count("second") != 0 || c.usedRescorer("alpha") {
			t.Error("the second model worked beside a document that is being parsed")
		}
		if n := env.grains.Stats().Backfills; n != 1 {
			t.Errorf("%d backfills are waiting, want 1", n)
		}

		close(hold)
		c.ready("b")
		if time.Sleep(time.Minute); env.grains.Stats().Backfills != 0 {
			t.Error("a finished backfill is still counted")
		}
		all := env.faults.count("second")
		if all < 2 || !c.usedRescorer("alpha") || c.usedRescorer("frage") {
			t.Errorf("%d passages, asked in its language %v, in another %v",
				all, c.usedRescorer("alpha"), c.usedRescorer("frage"))
		}

		env.restart()
		if !c.usedRescorer("alpha") {
			t.Error("a restart lost the vectors")
		}
		c.mustAdd("c", "beta")
		c.ready("c")
		if time.Sleep(time.Minute); env.faults.count("second") != 1 {
			t.Errorf("%d passages after a restart and a new document of one", env.faults.count("second"))
		}
		if err := c.remove("c"); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(time.Minute); len(c.found("beta")) > 2 || slices.Contains(c.found("beta"), "c@1") {
			t.Errorf("a removed document came back: %v", c.found("beta"))
		}
	})
}

// A node that stops during the backfill keeps its progress.
func TestRescoringBackfillResumesAfterARestart_C5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{rescorer: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		const documents = 10
		for i := range documents {
			c.mustAdd(fmt.Sprint("d", i), fmt.Sprint("alpha ", i))
		}
		for i := range documents {
			c.ready(fmt.Sprint("d", i))
		}
		env.faults.on("Second", func(_ op, do func() error) error {
			time.Sleep(time.Minute)
			return do()
		})
		time.Sleep(5*time.Minute + 10*time.Second)
		before := env.faults.count("second")
		env.restart()
		c.found("alpha")
		time.Sleep(time.Hour)
		if after := env.faults.count("second"); before < 4 || before+after > documents+1 {
			t.Errorf("%d passages before a restart, %d after it, of %d", before, after, documents)
		}
	})
}

// The backfill finishes a document that takes longer than an idle index stays in memory.
func TestRescoringBackfillFinishesLongDocuments_C5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{rescorer: true, trimAfter: 5 * time.Minute}, func(t *testing.T, env *testEnv) {
		env.faults.on("Second", func(_ op, do func() error) error {
			time.Sleep(time.Minute)
			return do()
		})
		c := env.createKB("notes")
		const chunks = 12
		c.mustAdd("long", page("alpha", chunks))
		if n := c.ready("long").GetChunkCount(); n != chunks {
			t.Fatalf("%d chunks", n)
		}
		time.Sleep(time.Hour)
		if n := env.faults.count("second"); n != chunks || !c.usedRescorer("alpha") {
			t.Errorf("%d passages were embedded, want %d", n, chunks)
		}
	})
}

func TestRescoringBackfillStopsWhenItsIndexIsReplaced_C5_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{rescorer: true}, func(t *testing.T, env *testEnv) {
		env.faults.on("Second", func(_ op, do func() error) error {
			time.Sleep(time.Minute)
			return do()
		})
		c := env.createKB("notes")
		const documents = 6
		for i := range documents {
			c.mustAdd(fmt.Sprint("d", i), fmt.Sprint("alpha ", i))
		}
		for i := range documents {
			c.ready(fmt.Sprint("d", i))
		}
		c.found("alpha")
		time.Sleep(10 * time.Second)
		c.do(c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Rechunk: true}))
		time.Sleep(time.Hour)
		if n := env.faults.count("second"); n != 1+documents {
			t.Errorf("%d passages were embedded, want one of the previous index and %d of the new one", n, documents)
		}
	})
}
