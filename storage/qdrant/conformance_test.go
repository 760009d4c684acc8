package qdrant_test

import (
	"testing"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/domain/storeapi"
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

// onEachServer runs a test against the fake, and against a real server if one is configured.
func onEachServer(t *testing.T, key string, test func(t *testing.T, s server)) {
	t.Run("in process", func(t *testing.T) { test(t, qdranttest.New(t, key)) })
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
