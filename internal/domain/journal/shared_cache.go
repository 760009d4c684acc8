package journal

import (
	"context"
	"crypto/sha256"
	"path"
	"time"
)

// SharedCache keeps for all nodes what took work to make. It is never the truth: a value may
// be gone at any moment, and whoever uses it can do without.
type SharedCache interface {
	// Recall gives a value; nil when there is none.
	Recall(ctx context.Context, at CachePlace) ([]byte, error)
	// Remember keeps a value until keep has passed, in place of what was there.
	Remember(ctx context.Context, at CachePlace, value []byte, keep time.Duration) error
	// Forget drops all values that a pattern names.
	Forget(ctx context.Context, p CachePattern) error
}

// The kinds of what is cached.
const (
	CachedQuestions = "questions" // their vectors
	CachedAnswers   = "answers"   // of searches
)

// CachePlace is where a cached value is.
type CachePlace struct {
	Kind, Tenant  string
	KnowledgeBase string            // its id; "" when the value is of none
	Key           [sha256.Size]byte // a hash of all that the value was made from
}

// CachePattern names cached values. What is "" may be anything.
type CachePattern struct {
	Kind, Tenant  string
	KnowledgeBase string // each * in it stands for any characters
}

// Names tells whether the value at a place is one of those.
func (p CachePattern) Names(at CachePlace) bool {
	if p.Kind != "" && p.Kind != at.Kind || p.Tenant != "" && p.Tenant != at.Tenant {
		return false
	}
	if p.KnowledgeBase == "" {
		return true
	}
	same, err := path.Match(p.KnowledgeBase, at.KnowledgeBase)
	return same && err == nil
}
