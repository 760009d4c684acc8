package storagetest_test

import (
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/storagetest"
)

func TestVectorsInMemory(t *testing.T) {
	storagetest.RunVectors(t, func(*testing.T) storeapi.VectorStore { return storagetest.NewMemory() })
}
