package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// N1: a server that is killed during a rebuild resumes it by itself. Semantic search works throughout.
func TestRebuildResumesAfterAKill_N1(t *testing.T) {
	testsize.Long(t)
	runInParallel(t)
	const documents = 40
	data, addr := t.TempDir(), freePort(t)
	s := start(t, data, addr)
	defer func() { s.stop() }()
	c := s.clients()
	if _, err := c.kbs.CreateKnowledgeBase(
		t.Context(),
		&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "notes"},
	); err != nil {
		t.Fatal(err)
	}
	for i := range documents {
		text := strings.Repeat(fmt.Sprintf("Room %d has a red door and %d windows. ", i, i+2), 40)
		if i == 0 {
			text = "The cat sleeps on the warm stove."
		}
		if _, err := c.docs.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "notes", DocumentId: fmt.Sprint("d", i)},
			Source: &granaryv1.CreateDocumentRequest_Text{Text: text},
		}); err != nil {
			t.Fatal(err)
		}
	}
	c.awaitAll(t, "notes", 2*time.Minute)
	finds := func(when string) {
		t.Helper()
		mode := granaryv1.SearchMode_SEARCH_MODE_VECTOR
		ask := &granaryv1.SearchRequest{
			KnowledgeBase: "notes",
			Query:         "a cat that takes a nap",
			Retrieval:     &granaryv1.RetrievalConfig{Mode: &mode},
		}
		r, err := c.search.Search(t.Context(), ask)
		// A search waits a second for its tenant, which a busy server that has just started may not have loaded by then.
		for left := 10; left > 0 && err != nil && strings.Contains(err.Error(), "rate limits are unavailable"); left-- {
			r, err = c.search.Search(t.Context(), ask)
		}
		if err != nil || len(r.GetHits()) == 0 || !strings.HasSuffix(r.GetHits()[0].GetDocument(), "/d0") ||
			r.GetMessage() != "" {
			t.Errorf("%s: %v, %v", when, r, err)
		}
	}
	await := func(is func(*granaryv1.Generation) bool) {
		t.Helper()
		for {
			k, err := c.kbs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: "notes"})
			if err != nil {
				t.Fatal(err)
			}
			if slices.ContainsFunc(k.GetKnowledgeBase().GetGenerations(), is) {
				return
			}
			time.Sleep(10 * time.Millisecond) // polling another process
		}
	}
	const model = "use-lite-int8/1"
	if _, err := c.kbs.RebuildKnowledgeBase(
		t.Context(),
		&granaryv1.RebuildKnowledgeBaseRequest{Name: "notes", Model: model},
	); err != nil {
		t.Fatal(err)
	}
	await(func(g *granaryv1.Generation) bool { return g.GetModel() == model && g.GetBuiltCount() > 0 })
	s.kill()
	s = start(t, data, addr)
	c = s.clients()
	finds("after the kill")
	await(func(g *granaryv1.Generation) bool {
		return g.GetModel() == model && g.GetState() == granaryv1.GenerationState_GENERATION_STATE_SERVING
	})
	finds("afterwards")
}
