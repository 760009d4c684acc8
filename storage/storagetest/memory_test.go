package storagetest_test

import (
	"testing"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/storage/storagetest"
)

func TestVectorsInMemory(t *testing.T) {
	storagetest.RunVectors(t, func(*testing.T) journal.VectorStore { return storagetest.NewMemory() })
}
