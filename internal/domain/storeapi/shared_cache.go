package storeapi

import (
	"context"
	"crypto/sha256"
	"path"
	"time"
)

// SharedCache caches expensive results for all nodes. It is never the source of truth: a value may
// disappear at any time.
type SharedCache interface {
	// Recall returns a cached value, or nil on a miss.
	Recall(ctx context.Context, at CacheKey) ([]byte, error)
	// Remember stores a value with the TTL keep, replacing any existing one.
	Remember(ctx context.Context, at CacheKey, value []byte, keep time.Duration) error
	// Forget deletes all values that match the pattern.
	Forget(ctx context.Context, p CachePattern) error
}

// Kinds of cached values.
const (
	CachedQueryVectors  = "questions" // query embeddings
	CachedSearchResults = "answers"   // search results
)

// CacheKey is the key of a cached value.
type CacheKey struct {
	Kind, Tenant  string
	KnowledgeBase string            // id; "" if the value belongs to no knowledge base
	Key           [sha256.Size]byte // hash of all inputs of the value
}

// CachePattern selects cached values. An empty field matches anything.
type CachePattern struct {
	Kind, Tenant  string
	KnowledgeBase string // * matches any characters
}

// Matches reports whether the pattern matches a cache key.
func (p CachePattern) Matches(at CacheKey) bool {
	if p.Kind != "" && p.Kind != at.Kind || p.Tenant != "" && p.Tenant != at.Tenant {
		return false
	}
	if p.KnowledgeBase == "" {
		return true
	}
	same, err := path.Match(p.KnowledgeBase, at.KnowledgeBase)
	return same && err == nil
}
