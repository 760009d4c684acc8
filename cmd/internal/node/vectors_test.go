package node_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	qd "github.com/qdrant/go-client/qdrant"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
)

// withQdrant makes new knowledge bases store their vectors in the Qdrant at addr.
func withQdrant(addr string) func(*node.Config) {
	return func(c *node.Config) {
		c.Embedding.Vectors, c.Qdrant.URL = "qdrant", "http://"+addr
	}
}

// patientWithQdrant keeps a busy machine from causing a fallback.
func patientWithQdrant(c *node.Config) { c.Qdrant.Timeout = 20 * time.Second }

// onBothVectorStores runs a test with embedded vectors and, in the long tier, with Qdrant.
func onBothVectorStores(t *testing.T, test func(t *testing.T, vectors func(*node.Config))) {
	t.Helper()
	t.Run("embedded", func(t *testing.T) { test(t, func(*node.Config) {}) })
	t.Run("qdrant", func(t *testing.T) {
		testsize.Long(t)
		test(t, func(c *node.Config) {
			withQdrant(qdranttest.New(t, "").Addr())(c)
			patientWithQdrant(c)
		})
	})
}

// farm has short and long documents, in a language that the model supports and in one that it does not.
var farm = map[string]string{
	"silo": "Grain is kept dry in a silo. A fan moves air through it.",
	"mill": "The mill grinds wheat into flour. Its stones are dressed each winter.",
	"tractor": strings.Repeat("The tractor pulls the plough over the northern field before the first frost comes. ",
		30) +
		strings.Repeat("Its engine takes diesel, and its tyres need little air on soft ground. ", 30),
	"sauna": "Vilja kuivataan latossa ennen talvea, ja sauna lämmitetään lauantaina.",
}

// answersFor describes search results in a form that is independent of the time and the store.
func answersFor(t *testing.T, s *nodetest.Server, kb string) []string {
	t.Helper()
	var out []string
	none := 0.0
	for _, query := range []string{"How do I store cereals?", "machine for the field", "flour", "viljan kuivaus"} {
		for _, mode := range []granaryv1.SearchMode{granaryv1.SearchMode_SEARCH_MODE_HYBRID, granaryv1.SearchMode_SEARCH_MODE_VECTOR} {
			for _, filter := range []string{"", `name != "silo"`, `name = "mill" OR name = "sauna"`, `name = "nothing"`} {
				r, err := s.Search.Search(t.Context(), &granaryv1.SearchRequest{
					KnowledgeBase: kb,
					Query:         query,
					Filter:        filter,
					Retrieval:     &granaryv1.RetrievalConfig{Mode: &mode, Diversity: &none},
				})
				if err != nil || r.GetFallbackUsed() != "" {
					t.Fatalf("search %q: %v, %v", query, r, err)
				}
				line := fmt.Sprintf("%s %v %s:", query, mode, filter)
				for _, h := range r.GetHits() {
					line += fmt.Sprintf(" %s/%d %.2f %v",
						h.GetDisplayName(), h.GetChunk(), h.GetScore(), h.GetParts().GetHasVector())
				}
				out = append(out, line)
			}
		}
	}
	return out
}

// A9, C5: searches and writes behave the same with embedded vectors and with Qdrant.
func TestEmbeddedAndQdrantVectorsBehaveAlike_A9(t *testing.T) {
	t.Parallel()
	places := map[string]func(t *testing.T) func(*node.Config){
		"embedded":          func(*testing.T) func(*node.Config) { return func(*node.Config) {} },
		"qdrant in process": func(t *testing.T) func(*node.Config) { return withQdrant(qdranttest.New(t, "").Addr()) },
		"qdrant":            func(t *testing.T) func(*node.Config) { return withQdrant(qdranttest.Real(t, "").Addr()) },
	}
	told := make(map[string][]string)
	for _, place := range slices.Sorted(maps.Keys(places)) {
		t.Run(place, func(t *testing.T) {
			s := nodetest.Start(t, places[place](t))
			createKB(t, s, "farm")
			documents := make(map[string]string)
			for _, name := range slices.Sorted(maps.Keys(farm)) {
				documents[name] = s.AddText(t, "farm", name, farm[name]).GetName()
			}
			for _, d := range documents {
				s.Settle(t, d)
			}
			got := answersFor(t, s, "farm")
			s.Restart()
			if again := answersFor(t, s, "farm"); !slices.Equal(again, got) {
				t.Errorf("after a restart\n%s\nbefore it\n%s", strings.Join(again, "\n"), strings.Join(got, "\n"))
			}
			if _, err := s.Documents.DeleteDocument(
				t.Context(),
				&granaryv1.DeleteDocumentRequest{Name: documents["mill"]},
			); err != nil {
				t.Fatal(err)
			}
			if _, err := s.Documents.ReprocessDocument(
				t.Context(),
				&granaryv1.ReprocessDocumentRequest{Name: documents["tractor"]},
			); err != nil {
				t.Fatal(err)
			}
			s.Settle(t, documents["tractor"])
			told[place] = append(got, answersFor(t, s, "farm")...)
		})
	}
	for place, lines := range told {
		for i, line := range lines {
			if want := told["embedded"][i]; line != want {
				t.Errorf("%s: %s\nembedded: %s", place, line, want)
			}
		}
	}
}

// E3: killing Qdrant during ingestion and searches only degrades ranking and delays documents. The server
// also starts without it.
func TestQdrantIsKilledUnderLoad_E3(t *testing.T) {
	type killable interface {
		Addr() string
		Start()
		Stop()
	}
	for kind, open := range map[string]func(t *testing.T) killable{
		"in process": func(t *testing.T) killable { return qdranttest.New(t, "") },
		"real": func(t *testing.T) killable {
			p := qdranttest.Real(t, "")
			if p.Foreign() {
				t.Skip("this Qdrant is somebody else's")
			}
			return p
		},
	} {
		t.Run(kind, func(t *testing.T) {
			q := open(t)
			q.Stop()
			s := nodetest.Start(t, withQdrant(q.Addr()))
			nodetest.Await(t, "the log tells that it is away", func() bool {
				return s.Logged("the vector store is unavailable", "qdrant.url")
			})
			createKB(t, s, "farm")
			var documents []string
			for round := range 3 {
				for i := range 5 {
					if i == 3 {
						if round%2 == 0 {
							q.Start()
						} else {
							q.Stop()
						}
					}
					name := fmt.Sprintf("pump%dx%d", round, i)
					documents = append(documents, s.AddText(t, "farm", name, "The "+name+" needs oil.").GetName())
					nodetest.Await(t, name+" is found", func() bool {
						r := search(t, s, "farm", name)
						if r.GetFallbackUsed() != "" && r.GetMessage() == "" {
							t.Fatalf("a fallback without a message: %v", r)
						}
						return len(r.GetHits()) > 0 && r.GetHits()[0].GetDisplayName() == name
					})
				}
			}
			for _, d := range documents {
				if d := s.Settle(t, d); d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
					t.Errorf("%v", d)
				}
			}
			nodetest.Await(t, "searches by meaning", func() bool {
				r := search(t, s, "farm", "What needs lubrication?")
				return r.GetFallbackUsed() == "" && len(r.GetHits()) > 0 && r.GetHits()[0].GetParts().GetHasVector()
			})
		})
	}
}

func TestWrongSettingsOfQdrantAreNamed(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for want, edit := range map[string]func(*node.Config){
		"embedding.vectors":      func(c *node.Config) { c.Embedding.Vectors = "elsewhere" },
		"qdrant.url is required": func(c *node.Config) { c.Embedding.Vectors = "qdrant" },
		"qdrant.url must be":     func(c *node.Config) { c.Qdrant.URL = "localhost:6334" },
		"qdrant.quantization": func(c *node.Config) {
			c.Qdrant = node.QdrantConfig{
				URL:          "http://localhost",
				Quantization: "much",
			}
		},
		"qdrant.collection_prefix": func(c *node.Config) {
			c.Qdrant = node.QdrantConfig{
				URL:              "http://localhost",
				CollectionPrefix: "a_b",
			}
		},
		"qdrant.api_key_file": func(c *node.Config) {
			c.Qdrant = node.QdrantConfig{
				URL:        "http://localhost",
				APIKeyFile: "/none",
			}
		},
		"requires an https://": func(c *node.Config) {
			c.Qdrant = node.QdrantConfig{
				URL:    "http://localhost",
				CAFile: empty,
			}
		},
		"no certificate found": func(c *node.Config) {
			c.Qdrant = node.QdrantConfig{
				URL:    "https://localhost",
				CAFile: empty,
			}
		},
	} {
		c := node.Config{Dev: true}
		edit(&c)
		if _, err := c.Complete(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want something of %q", err, want)
		}
	}
}

func TestAReceiptWaitsForQdrantsReplicasAndIngestionDoesNot_A9_M4(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	var refused atomic.Int32
	server := qdranttest.New(t, "")
	server.On(func(_ context.Context, _ string, request any) error {
		if count, _ := request.(*qd.CountPoints); count.GetReadConsistency() != nil {
			refused.Add(1)
			return errors.New("too few active replicas")
		}
		return nil
	})

	s := nodetest.Start(t, withQdrant(server.Addr()))
	createKB(t, s, "farm")
	silo := s.AddText(t, "farm", "silo", farm["silo"]).GetName()
	s.Settle(t, silo)
	hasReceipt := func() bool {
		request := &granaryv1.ListErasureReceiptsRequest{Document: silo}
		return len(ok(s.Erasures.ListErasureReceipts(t.Context(), request))(t).GetReceipts()) > 0
	}

	ok(s.Documents.DeleteDocument(t.Context(), &granaryv1.DeleteDocumentRequest{Name: silo}))(t)
	await(func() bool { return refused.Load() > 1 && server.Points() == 0 })
	s.Settle(t, s.AddText(t, "farm", "mill", farm["mill"]).GetName())
	if hasReceipt() || server.Points() == 0 {
		t.Errorf("while a replica is down: receipt %v, %d new points", hasReceipt(), server.Points())
	}

	server.On(nil)
	await(hasReceipt)
}
