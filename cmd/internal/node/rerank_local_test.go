package node_test

import (
	"errors"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/pipeline/transformer/transformertest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestALocalModelReranks_N4(t *testing.T) {
	t.Setenv(hub.DirVariable, t.TempDir())
	s := nodetest.Start(t, func(c *node.Config) {
		c.Rerank = node.RerankConfig{
			Provider: "local",
			Model:    transformertest.Write(t, "xlm-roberta", transformer.CrossEncoder),
			Timeout:  time.Hour,
		}
	})
	createKB(t, s, "handbook")
	s.AddText(t, "handbook", "north", "The north pump needs oil.")
	s.AddText(t, "handbook", "south", "The south pump is new.")
	var response *granaryv1.SearchResponse
	nodetest.Await(t, "both documents are found", func() bool {
		response = search(t, s, "handbook", "pump")
		return len(response.GetHits()) == 2
	})
	if hits := response.GetHits(); response.GetFallbackUsed() != "" || hits[0].GetScore() < hits[1].GetScore() ||
		math.Abs(hits[0].GetScore()-0.5) >= 0.5 {
		t.Errorf("got %v", response)
	}
	if !s.Logged("reranked by a local model", "tiny-xlm-roberta") {
		t.Error("the model is not logged")
	}
}

func TestANodeDoesNotStartWithoutItsRerankingModel_N4(t *testing.T) {
	t.Setenv(hub.DirVariable, t.TempDir())
	for says, rerank := range map[string]node.RerankConfig{
		"granary model pull " + hub.RecommendedReranker: {Provider: "local"},
		"is an embedding model": {
			Provider: "local",
			Model:    transformertest.Write(t, "bert", transformer.Embedder),
		},
		"takes no url": {Provider: "local", URL: "http://reranker.invalid"},
	} {
		config := node.Config{Dev: true, Data: t.TempDir(), Listen: "127.0.0.1:0", Rerank: rerank}
		config.Metrics.Listen, config.Tracing.Endpoint, config.OCR.Provider = "127.0.0.1:0", "none", "none"
		completed, err := config.Complete()
		if err == nil {
			_, err = node.Start(t.Context(), completed, io.Discard)
		}
		if !errors.Is(err, node.ErrConfig) || !strings.Contains(err.Error(), says) {
			t.Errorf("want %q, got %v", says, err)
		}
	}
}
