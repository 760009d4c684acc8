package doc

import (
	"sync"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/domain/apierror"
)

// storageRefusals remembers the smallest new file that exceeded the tenant's storage quota. A new file of that size or
// more would exceed it too, and sending each would use up the API calls that the tenant's searches need.
type storageRefusals struct {
	mu       sync.Mutex
	smallest int64
	err      error // nil until a file has been refused
}

// predict returns the error that the upload of a step would fail with, or nil if it may fit.
func (r *storageRefusals) predict(s step) error {
	size, isKnown := addedBytes(s)

	r.mu.Lock()
	defer r.mu.Unlock()
	if !isKnown || size < r.smallest {
		return nil
	}
	return r.err
}

// record notes the outcome of a step's upload.
func (r *storageRefusals) record(s step, err error) {
	if cmdutil.ReasonOf(err) != apierror.ReasonStorageLimit {
		return
	}
	size, isKnown := addedBytes(s)

	r.mu.Lock()
	defer r.mu.Unlock()
	if isKnown && (r.err == nil || size < r.smallest) {
		r.smallest = size
		r.err = err
	}
}

// addedBytes returns the storage that a step takes. That is unknown for a new version, which may free the old one.
func addedBytes(s step) (size int64, isKnown bool) {
	if !s.isNew || s.file == "" {
		return 0, false
	}
	size, err := s.size()
	return size, err == nil
}
