package qdrant_test

import (
	"strings"
	"testing"

	qd "github.com/qdrant/go-client/qdrant"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
	"granary.dev/granary/storage/storagetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// server is a Qdrant that a test may stop.
type server interface {
	Addr() string
	Start()
	Stop()
}

// onEachServer runs a test against the fake, and against Qdrant's engine and a real server if they are installed.
func onEachServer(t *testing.T, key string, test func(t *testing.T, s server)) {
	t.Run("in process", func(t *testing.T) { test(t, qdranttest.New(t, key)) })
	if key == "" {
		t.Run("engine", func(t *testing.T) {
			testsize.Long(t)
			test(t, qdranttest.NewEngine(t, qdranttest.DefaultThresholdKB))
		})
	}
	t.Run("real", func(t *testing.T) {
		p := qdranttest.Real(t, key)
		if key != "" && p.Foreign() {
			t.Skip("the test did not start this Qdrant")
		}
		test(t, p)
	})
}

func open(t *testing.T, c qdrant.Config) *qdrant.Store {
	t.Helper()
	s, err := qdrant.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func dial(t *testing.T, s server) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(s.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// updateCollections changes the collections of a prefix, as an operator would.
func updateCollections(t *testing.T, s server, prefix string, update *qd.UpdateCollection) {
	t.Helper()
	collections := qd.NewCollectionsClient(dial(t, s))
	list, err := collections.List(t.Context(), &qd.ListCollectionsRequest{})
	must(t, err)

	for _, c := range list.GetCollections() {
		if strings.HasPrefix(c.GetName(), prefix+"_") {
			update.CollectionName = c.GetName()
			_, err := collections.Update(t.Context(), update)
			must(t, err)
		}
	}
}

func TestConformance(t *testing.T) {
	onEachServer(t, "", func(t *testing.T, s server) {
		for name, c := range map[string]qdrant.Config{
			"plain":     {},
			"quantised": {Quantization: qdrant.QuantizationScalar, OnDisk: true, Prefix: "quantised"},
		} {
			t.Run(name, func(t *testing.T) {
				c.Address = s.Addr()
				storagetest.RunVectors(t, func(t *testing.T) storeapi.VectorStore { return open(t, c) })
			})
		}
	})
}
