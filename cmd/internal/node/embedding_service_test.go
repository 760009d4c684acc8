package node_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAKnowledgeBaseKeepsItsPrefixesAndUsesARotatedKey_H4(t *testing.T) {
	t.Parallel()
	var last atomic.Value // the key and the body of a request
	ollama := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		last.Store(r.Header.Get("Authorization") + string(body))
		_, _ = io.WriteString(w, `{"embeddings": [[1, 0]]}`)
	}))
	t.Cleanup(ollama.Close)

	data, key := t.TempDir(), filepath.Join(t.TempDir(), "key")
	ok(0, os.WriteFile(key, []byte("first-key"), 0o600))(t)
	startAndFill := func(kb string, prefix *string) *nodetest.Server {
		s := nodetest.Start(t, func(c *node.Config) {
			c.Data = data
			c.Embedding = node.EmbedderConfig{
				Provider:    "ollama",
				URL:         ollama.URL + "/v1",
				Model:       "embeddinggemma",
				Dims:        2,
				APIKeyFile:  key,
				QueryPrefix: prefix,
			}
		})
		s.CreateKB(t, kb)
		s.Settle(t, s.AddText(t, kb, "yard", "A tandem is in the yard.").GetName())
		return s
	}

	// An empty prefix results in what earlier releases stored.
	startAndFill("old", new("")).Stop()
	s := startAndFill("new", nil)
	ok(0, os.WriteFile(key, []byte("second-key"), 0o600))(t)

	for kb, want := range map[string]string{"old": `"tandem"`, "new": `"task: search result | query: tandem"`} {
		ok(s.Search.Search(t.Context(), &granaryv1.SearchRequest{KnowledgeBase: kb, Query: "tandem"}))(t)
		if got := last.Load().(string); !strings.Contains(got, want) || !strings.Contains(got, "second-key") {
			t.Errorf("%s: the service got %s, want %s", kb, got, want)
		}

		state := ok(s.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: kb}))(t)
		if generations := state.GetKnowledgeBase().GetGenerations(); len(generations) != 1 {
			t.Errorf("%s was reindexed: %v", kb, generations)
		}
	}
}
