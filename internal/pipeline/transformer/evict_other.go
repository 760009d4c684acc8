//go:build !linux

package transformer

// evictSources does nothing, because only containers on Linux are charged for the page cache.
func evictSources(string) {}
