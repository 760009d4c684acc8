package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// C5: a hit has the matching sentence as HTML with the document's text escaped, and its neighbouring chunks
// on request.
func TestHitsHaveSnippetsAndNeighbours_C5(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	createKB(t, s, "handbook")
	var b strings.Builder
	for i := range 12 {
		fmt.Fprintf(&b, "# Part %d\n\n%s",
			i, strings.Repeat(fmt.Sprintf("In part %d nothing of interest is said. ", i), 12))
		if i == 6 {
			b.WriteString("The <b>zeppelin</b> lands at noon. ")
		}
		b.WriteString("\n\n")
	}
	s.Settle(t, s.AddText(t, "handbook", "parts.md", b.String()).GetName())
	r, err := s.Search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: "handbook",
		Query:         "zeppelins",
		Neighbours:    2,
		Language:      "en",
		Retrieval:     &granaryv1.RetrievalConfig{TopN: proto.Int32(1)},
	})
	if err != nil {
		t.Fatal(err)
	}
	hit := r.GetHits()[0]
	if !strings.Contains(hit.GetSnippetHtml(), "The &lt;b&gt;<mark>zeppelin</mark>&lt;/b&gt; lands at noon.") ||
		len(hit.GetSnippetHtml()) > 400 {
		t.Errorf("snippet %q", hit.GetSnippetHtml())
	}
	around := slices.Concat(
		hit.GetBefore(),
		[]*granaryv1.Chunk{{Ordinal: hit.GetChunk(), Text: hit.GetText()}},
		hit.GetAfter(),
	)
	if len(around) != 5 {
		t.Fatalf("%d before and %d after", len(hit.GetBefore()), len(hit.GetAfter()))
	}
	for i, c := range around {
		if c.GetOrdinal() != hit.GetChunk()+int32(i)-2 || !strings.Contains(c.GetText(), "nothing of interest") {
			t.Errorf("passage %d is %d: %q", i, c.GetOrdinal(), c.GetText())
		}
	}
}

// C5, C7: diversity, which demotes similar passages, is a layered setting like the others.
func TestDiversityDemotesSimilarPassages_C5(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	createKB(t, s, "handbook")
	var b strings.Builder
	for i := range 40 {
		fmt.Fprintf(&b,
			"# Berth\n\nThe berth is free on day %d of the month, ask the harbour master for the berth.\n\n", i)
	}
	s.Settle(t, s.AddText(t, "handbook", "log.md", b.String()).GetName())
	s.Settle(t, s.AddText(t, "handbook", "guide.md",
		"Ships that look for a berth call the harbour on channel nine before they enter.").GetName())
	firsts := func(diversity *float64) (out []string) {
		r, err := s.Search.Search(t.Context(), &granaryv1.SearchRequest{
			KnowledgeBase: "handbook",
			Query:         "free berth harbour master",
			Retrieval:     &granaryv1.RetrievalConfig{TopN: proto.Int32(4), Diversity: diversity},
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range r.GetHits() {
			out = append(out, h.GetDisplayName())
		}
		return out
	}
	if got := firsts(proto.Float64(0)); slices.Contains(got, "guide.md") {
		t.Errorf("without diversity: %v", got)
	}
	if got := firsts(nil); got[0] != "log.md" || !slices.Contains(got, "guide.md") {
		t.Errorf("by default: %v", got)
	}
	if _, err := s.KBs.UpdateKnowledgeBase(t.Context(), &granaryv1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &granaryv1.KnowledgeBase{Name: "knowledgeBases/handbook",
			Config: &granaryv1.Config{Retrieval: &granaryv1.RetrievalConfig{Diversity: proto.Float64(0)}}},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"config.retrieval.diversity"}}}); err != nil {
		t.Fatal(err)
	}
	if got := firsts(nil); slices.Contains(got, "guide.md") {
		t.Errorf("as the knowledge base has it: %v", got)
	}
}
