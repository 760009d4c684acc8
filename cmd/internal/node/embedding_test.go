package node_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/proxytest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// outages is 20 in `make chaos`.
var outages = flag.Int("outages", 3, "how often a service goes away and comes back")

// embeddingService embeds a text as its length and its first letter.
func embeddingService(t *testing.T) *httptest.Server {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct{ Input []string }
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			return // the connection was cut
		}
		items := make([]string, len(q.Input))
		for i, text := range q.Input {
			items[i] = fmt.Sprintf(`{"index":%d,"embedding":[%d,%d,1]}`, i, len(text), text[0])
		}
		_, _ = fmt.Fprintf(w, `{"data":[%s]}`, strings.Join(items, ","))
	}))
	t.Cleanup(s.Close)
	return s
}

// E3, E4: during an embedding outage, new documents are found by keyword and searches report the fallback.
// Processing resumes when the service recovers, with or without a restart.
func TestNothingIsLostWhileTheEmbeddingServiceComesAndGoes_E3_E4(t *testing.T) {
	t.Parallel()
	link := proxytest.NewLink(t, embeddingService(t).Listener.Addr().String())
	s := nodetest.Start(t, func(c *node.Config) {
		c.Embedding = node.EmbedderConfig{
			Provider: "openai",
			URL:      "http://" + link.Addr() + "/v1",
			Model:    "m",
			Dims:     3,
			Timeout:  time.Second,
		}
	})
	createKB(t, s, "handbook")
	var documents []string
	for i := range *outages {
		away, back := link.Cut, link.Mend
		if i%2 == 1 { // it hangs
			away, back = link.Hold, link.Release
		}
		away()
		for j := range 3 {
			name := fmt.Sprintf("pump%dx%d", i, j)
			d := s.AddText(t, "handbook", name, "The "+name+" needs oil.").GetName()
			documents = append(documents, d)
			nodetest.Await(t, name+" is found by words", func() bool {
				r := search(t, s, "handbook", name)
				if r.GetFallbackUsed() != "keyword_search" || r.GetMessage() == "" {
					t.Fatalf("a search without the service says %q, %q", r.GetFallbackUsed(), r.GetMessage())
				}
				return len(r.GetHits()) > 0 && r.GetHits()[0].GetDocument() == d
			})
		}
		if i == 0 {
			s.Restart()
		}
		back()
		nodetest.Await(t, "searches by meaning", func() bool {
			return search(t, s, "handbook", fmt.Sprintf("oil after outage %d", i)).GetFallbackUsed() == ""
		})
	}
	for _, name := range documents {
		if d := s.Settle(t, name); d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY ||
			d.GetEmbeddedChunkCount() != 1 {
			t.Errorf("%v", d)
		}
	}
}
