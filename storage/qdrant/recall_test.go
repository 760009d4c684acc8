package qdrant_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	qd "github.com/qdrant/go-client/qdrant"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

const (
	minRecall = 0.95
	// Each measurement has this many queries, each with another random set of visible documents.
	recallQueries = 50
	// candidates is the number of points that a search requests by default.
	candidates = 100

	// The vectors have the low intrinsic dimension of real embeddings, and cluster by document.
	latentDims        = 32
	chunksPerDocument = 10
)

// corpus generates documents, and finds their nearest chunks by brute force.
type corpus struct {
	*testing.T
	random    *rand.Rand
	basis     [][]float32 // maps the latent space to the vectors' space
	scope     storeapi.Scope
	documents []document
}

type document struct {
	attempt string
	chunks  [][]float32
}

func newCorpus(t *testing.T, dims int) *corpus {
	c := &corpus{T: t, random: rand.New(rand.NewPCG(1, 2)), scope: attempt().Scope}
	for range dims {
		c.basis = append(c.basis, c.noise(latentDims))
	}
	return c
}

func (c *corpus) noise(dims int) []float32 {
	v := make([]float32, dims)
	for i := range v {
		v[i] = float32(c.random.NormFloat64())
	}
	return v
}

func dot(a, b []float32) (sum float32) {
	for i := range a {
		sum += a[i] * b[i]
	}
	return sum
}

// vectorNear returns a unit vector near a point of the latent space.
func (c *corpus) vectorNear(center []float32) []float32 {
	latent := c.noise(latentDims)
	for i := range latent {
		latent[i] += center[i]
	}

	v := make([]float32, len(c.basis))
	for i := range v {
		v[i] = dot(c.basis[i], latent)
	}
	length := float32(math.Sqrt(float64(dot(v, v))))
	for i := range v {
		v[i] /= length
	}
	return v
}

// forTenant returns an empty corpus of another tenant, with vectors of the same kind.
func (c *corpus) forTenant(name string) *corpus {
	scope := attempt().Scope
	scope.Tenant = name
	return &corpus{T: c.T, random: c.random, basis: c.basis, scope: scope}
}

func (c *corpus) addDocuments(s *qdrant.Store, n int) {
	c.addDocumentsOfLength(s, n, chunksPerDocument)
}

func (c *corpus) addDocumentsOfLength(s *qdrant.Store, n, chunks int) {
	for range n {
		a := attempt()
		a.Scope, a.Document = c.scope, fmt.Sprint("d", len(c.documents))
		d, center := document{attempt: a.ID}, c.noise(latentDims)

		var points []storeapi.Point
		for ordinal := range chunks {
			d.chunks = append(d.chunks, c.vectorNear(center))
			points = append(points, storeapi.Point{Ordinal: ordinal, Vectors: d.chunks[ordinal:]})
		}
		must(c.T, s.PutPoints(c.Context(), a, "m", points))
		c.documents = append(c.documents, d)
	}
}

// split divides the documents at random.
func (c *corpus) split(share float64) (chosen, rest []document) {
	shuffled := slices.Clone(c.documents)
	c.random.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	n := int(share * float64(len(shuffled)))
	return shuffled[:n], shuffled[n:]
}

func attemptsOf(documents []document) (ids []string) {
	for _, d := range documents {
		ids = append(ids, d.attempt)
	}
	return ids
}

// recallAt10 returns the share of the ten nearest visible chunks that are among the first ten results.
func recallAt10(found []storeapi.NearPoint, query []float32, visible []document) float64 {
	var all []storeapi.NearPoint
	for _, d := range visible {
		for ordinal, chunk := range d.chunks {
			ref := storeapi.PointRef{Attempt: d.attempt, Ordinal: ordinal}
			all = append(all, storeapi.NearPoint{PointRef: ref, Cosine: dot(query, chunk)})
		}
	}
	slices.SortFunc(all, func(a, b storeapi.NearPoint) int { return cmp.Compare(b.Cosine, a.Cosine) })

	best, hits := all[:min(len(all), 10)], 0
	for _, p := range found[:min(len(found), 10)] {
		isSame := func(want storeapi.NearPoint) bool { return want.Attempt == p.Attempt && want.Ordinal == p.Ordinal }
		if slices.ContainsFunc(best, isSame) {
			hits++
		}
	}
	return float64(hits) / float64(len(best))
}

// measure returns the mean recall and the number of empty results, with a share of the documents visible.
func (c *corpus) measure(s *qdrant.Store, share float64) (recall float64, empty int) {
	for range recallQueries {
		visible, hidden := c.split(share)
		vector := c.vectorNear(make([]float32, latentDims))
		query := storeapi.NearestQuery{Model: "m", Limit: candidates, Vectors: []storeapi.SpaceVector{{Vector: vector}}}
		query.Matches = len(visible) * chunksPerDocument
		if len(hidden) < len(visible) {
			query.Attempts, query.Except = attemptsOf(hidden), true
		} else {
			query.Attempts = attemptsOf(visible)
		}

		found, _, err := s.NearestPoints(c.Context(), c.scope, query)
		must(c.T, err)
		if len(found) == 0 {
			empty++
		}
		recall += recallAt10(found, vector, visible) / recallQueries
	}
	return recall, empty
}

func (c *corpus) expectRecall(s *qdrant.Store, when string) {
	c.Helper()
	for _, share := range []float64{0.3, 0.5, 0.9, 1} {
		recall, empty := c.measure(s, share)
		c.Logf("%s, %.0f%% visible: recall@10 %.3f, %d empty results", when, 100*share, recall, empty)
		if recall < minRecall || empty > 0 {
			c.Errorf("%s, %.0f%% visible: the recall is too low", when, 100*share)
		}
	}
}

func (c *corpus) deleteATenth(s *qdrant.Store) {
	deleted, kept := c.split(0.1)
	must(c.T, s.DeletePoints(c.Context(), c.scope, attemptsOf(deleted)))
	c.documents = kept
}

// allowExact turns exact searches on or off. With them off, a measurement shows what the graph alone finds.
func allowExact(t *testing.T, server server, s *qdrant.Store, allow bool) {
	strict := &qd.StrictModeConfig{Enabled: qd.PtrOf(true), SearchAllowExact: &allow}
	updateCollections(t, server, qdrant.DefaultPrefix, &qd.UpdateCollection{StrictModeConfig: strict})
	s.ReloadSettings()
}

// indexingServer is a Qdrant that builds real graphs.
type indexingServer interface {
	server
	Optimize() (indexed int)
}

// onEachIndexingServer runs a test against Qdrant's engine and a real server, if they are installed.
func onEachIndexingServer(t *testing.T, thresholdKB int, test func(t *testing.T, s indexingServer)) {
	testsize.Long(t)
	testsize.Large(t)
	t.Run("engine", func(t *testing.T) { test(t, qdranttest.NewEngine(t, thresholdKB)) })
	t.Run("real", func(t *testing.T) { test(t, qdranttest.RealWithThreshold(t, thresholdKB)) })
}

// buildGraphs makes sure that a measurement covers graphs. A real server keeps its newest points outside them.
func buildGraphs(t *testing.T, server indexingServer, points int) {
	t.Helper()
	indexed := server.Optimize()
	t.Logf("%d of %d points are in a graph", indexed, points)
	if indexed < points/2 {
		t.Fatal("most points are not in a graph")
	}
}

// At Qdrant's default thresholds, it uses the graph once a filter matches about 1,700 of these vectors.
func TestRecallInAnUpgradedCollection_A9(t *testing.T) {
	onEachIndexingServer(t, qdranttest.DefaultThresholdKB, testRecallInAnUpgradedCollection)
}

func testRecallInAnUpgradedCollection(t *testing.T, server indexingServer) {
	const dims, documents = 1536, 700
	config := qdrant.Config{Address: server.Addr(), Timeout: time.Minute}

	c, earlier := newCorpus(t, dims), open(t, config)
	c.addDocuments(earlier, documents)
	removeGlobalGraph(t, server)
	buildGraphs(t, server, documents*chunksPerDocument)

	s := open(t, config)
	c.expectRecall(s, "before the rebuild")

	// From here on, only the graph is searched. The first measurement is a control, which engine 0.6.0 fails.
	allowExact(t, server, s, false)
	recall, empty := c.measure(s, 0.5)
	t.Logf(
		"control without a global graph or exact searches, 50%% visible: recall@10 %.3f, %d empty results",
		recall,
		empty,
	)

	buildGraphs(t, server, documents*chunksPerDocument)
	s.ReloadSettings()
	c.expectRecall(s, "after the rebuild")

	c.deleteATenth(s)
	c.expectRecall(s, "after deleting a tenth")
}

// In a shared collection, a filter leaves few links and entry points of the global graph. The threshold is lowered
// to 400 vectors, so that all searches of the large knowledge base use the graph, and the small one is just above
// the threshold.
func TestRecallInASharedCollection_A9(t *testing.T) {
	const dims, thresholdVectors = 64, 400
	onEachIndexingServer(t, thresholdVectors*dims*4>>10, func(t *testing.T, server indexingServer) {
		testRecallInASharedCollection(t, server, dims)
	})
}

func testRecallInASharedCollection(t *testing.T, server indexingServer, dims int) {
	s := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute})

	other := newCorpus(t, dims)
	other.addDocuments(s, 2850)
	large, small := other.forTenant("large"), other.forTenant("small")
	large.addDocuments(s, 1000)
	small.addDocuments(s, 150)
	buildGraphs(t, server, 4000*chunksPerDocument)

	for _, c := range []*corpus{large, small} {
		// These go to a new segment. They fill a result even if the indexed segment returns nothing.
		c.addDocuments(s, 50)
		c.expectRecall(s, c.scope.Tenant+" tenant")

		c.deleteATenth(s)
		c.expectRecall(s, c.scope.Tenant+" tenant after deleting a tenth")
	}
}
