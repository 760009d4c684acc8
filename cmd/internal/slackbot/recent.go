package slackbot

import "sync"

// recent remembers the values of the latest keys. It is safe for concurrent use.
type recent[V any] struct {
	mu     sync.Mutex
	values map[string]V
	keys   []string // a ring
	oldest int
}

func newRecent[V any](size int) *recent[V] {
	return &recent[V]{values: make(map[string]V), keys: make([]string, size)}
}

// add reports false, and changes nothing, if the key is known.
func (r *recent[V]) add(key string, value V) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, isKnown := r.values[key]; isKnown {
		return false
	}

	delete(r.values, r.keys[r.oldest])
	r.keys[r.oldest], r.values[key] = key, value
	r.oldest = (r.oldest + 1) % len(r.keys)
	return true
}

// get returns the zero value for an unknown key.
func (r *recent[V]) get(key string) V {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.values[key]
}
