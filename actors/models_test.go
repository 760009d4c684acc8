package actors_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// probeText is the query of searchBy.
const probeText = "alpha"

// selfSimilarity returns the semantic score of the hit with this text. It is 1 if the document equals the
// query and both were embedded by the same model.
func (c *client) selfSimilarity(text string) (score float64) {
	c.t.Helper()
	res, err := c.searchBy(granaryv1.SearchMode_SEARCH_MODE_VECTOR)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, h := range res.GetHits() {
		if h.GetText() == text {
			return h.GetParts().GetVector()
		}
	}
	return 0
}

func (c *client) setModel(model string) error {
	return c.update(
		&granaryv1.KnowledgeBase{Config: &granaryv1.Config{Embedding: &granaryv1.EmbeddingConfig{Model: &model}}},
		"config.embedding.model",
	)
}

// A knowledge base whose own settings name a model keeps it when the server has a newer one.
func TestAKnowledgeBaseKeepsTheModelThatItNames_I5_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		former := env.createKB("former")
		if err := former.setModel(model); err != nil {
			t.Fatal(err)
		}
		former.mustAdd("one", probeText)
		former.ready("one")

		env.opts.newModel = true
		env.restart()
		next := env.createKB("next")
		next.mustAdd("one", probeText)
		next.ready("one")
		former.mustAdd("two", probeText+" again")
		former.ready("two")

		for c, want := range map[*client]string{former: model, next: model + "/next"} {
			k, err := c.describe()
			if err != nil || k.GetEffectiveConfig().GetConfig().GetEmbedding().GetModel() != want {
				t.Errorf("%s: %v, %v", c.id, k.GetEffectiveConfig(), err)
			}
			if got := c.selfSimilarity(probeText); got < 0.99 {
				t.Errorf("%s: cosine %.3f of the text itself", c.id, got)
			}
			if err := c.setModel(want); err != nil {
				t.Errorf("%s: its own model: %v", c.id, err)
			}
			if err := c.setModel("nobodys/1"); !hasReason(err, apierror.ReasonConfigInvalid) {
				t.Errorf("%s: a model that is not there: %v", c.id, err)
			}
		}
	})
}

func hasReason(err error, reason string) bool {
	e, ok := errors.AsType[*apierror.Error](err)
	return ok && e.Reason == reason
}

// N1: after the server's model is replaced, searches report a keyword fallback while documents are
// re-embedded automatically. Their expiry does not change.
func TestDocumentsOfAnotherModelAreReembedded_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		if err := c.setRetention(24*time.Hour, granaryv1.RetentionBasis_RETENTION_BASIS_LAST_VERSION); err != nil {
			t.Fatal(err)
		}
		const documents = 10
		for i := range documents {
			c.mustAdd(fmt.Sprint("d", i), probeText+fmt.Sprint(" ", i))
		}
		c.mustAdd("one", probeText)
		for i := range documents {
			c.ready(fmt.Sprint("d", i))
		}
		expires := c.ready("one").GetExpireTime().AsTime()

		env.opts.replacedModel = true
		hold := make(chan struct{})
		env.restart()
		env.faults.on("Passages", func(_ op, do func() error) error { <-hold; return do() })
		time.Sleep(time.Hour)
		res, err := c.searchBy(granaryv1.SearchMode_SEARCH_MODE_KEYWORD)
		if err != nil || len(res.GetHits()) == 0 || res.GetMessage() != "" {
			t.Errorf("by words: %v, %v", res, err)
		}
		res, err = c.searchBy(granaryv1.SearchMode_SEARCH_MODE_HYBRID)
		if err != nil || len(res.GetHits()) == 0 || !strings.Contains(res.GetMessage(), "11 documents") {
			t.Errorf("by both: %v, %v", res, err)
		}
		res, err = c.searchBy(granaryv1.SearchMode_SEARCH_MODE_VECTOR)
		if err != nil || len(res.GetHits()) != 0 || !strings.Contains(res.GetMessage(), "11 documents") {
			t.Errorf("vectors of two models were compared: %v, %v", res, err)
		}
		d, err := c.get("one")
		if err != nil || d.GetSearchableVersion() != 1 {
			t.Errorf("while it is embedded: %v, %v", d, err)
		}
		close(hold)
		for i := range documents {
			c.ready(fmt.Sprint("d", i))
		}
		time.Sleep(time.Minute)
		if got := c.selfSimilarity(probeText); got < 0.99 {
			t.Errorf("cosine %.3f of the text itself", got)
		}
		if d := c.ready("one"); d.GetVersion() != 1 || !d.GetExpireTime().AsTime().Equal(expires) {
			t.Errorf("version %d, ends %v, before %v", d.GetVersion(), d.GetExpireTime().AsTime(), expires)
		}
		env.restart()
		if got := c.selfSimilarity(probeText); got < 0.99 || env.faults.count("Passages") != 0 {
			t.Errorf("cosine %.3f after another start, embedded again %d times", got, env.faults.count("Passages"))
		}
	})
}

// N1: a knowledge base switches to another model and back. It serves its current model during each switch.
func TestAKnowledgeBaseChangesItsModel_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{newModel: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		const documents = 6
		for i := range documents {
			c.mustAdd(fmt.Sprint("d", i), probeText+strings.Repeat("!", i))
		}
		for i := range documents {
			c.ready(fmt.Sprint("d", i))
		}
		for version, to := range []string{model, model + "/next"} {
			c.mustAdd("late", fmt.Sprint(probeText, " late ", version)) // embedded by the outgoing model
			if err := c.setModel(to); err != nil {
				t.Fatal(err)
			}
			for range 50 {
				if res, err := c.searchBy(
					granaryv1.SearchMode_SEARCH_MODE_HYBRID,
				); err != nil || len(res.GetHits()) < documents ||
					c.selfSimilarity(probeText) < 0.99 {
					t.Fatalf("while it changes to %s: %v, %v", to, res, err)
				}
				time.Sleep(time.Millisecond)
			}
			time.Sleep(time.Minute)
			for i := range documents {
				if d := c.ready(fmt.Sprint("d", i)); d.GetVersion() != 1 {
					t.Errorf("%s has version %d", d.GetName(), d.GetVersion())
				}
			}
			k, err := c.describe()
			if err != nil || k.GetEffectiveConfig().GetConfig().GetEmbedding().GetModel() != to {
				t.Errorf("%v, %v", k.GetEffectiveConfig(), err)
			}
			res, err := c.searchBy(granaryv1.SearchMode_SEARCH_MODE_VECTOR)
			if err != nil || len(res.GetHits()) != documents+1 || res.GetMessage() != "" ||
				c.selfSimilarity(probeText) < 0.99 {
				t.Errorf("with %s: cosine %.3f of the text itself, %v, %v", to, c.selfSimilarity(probeText), res, err)
			}
		}
	})
}
