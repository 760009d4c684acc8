package qdrant

import (
	"testing"

	"github.com/google/uuid"
)

func TestAttemptIDsAreStoredAsUUIDsAndReadBack(t *testing.T) {
	const released = "6f0c8a2e-4b53-4a0e-9d0e-6f2b8c3a1d74"
	for _, id := range []string{"a", "Zm9v-_YmFy0", "fourteen-bytes", released} {
		value := encodeAttempt(id)
		if err := uuid.Validate(value); err != nil || decodeAttempt(value) != id {
			t.Errorf("%q is stored as %q (%v) and read as %q", id, value, err, decodeAttempt(value))
		}
	}
	if got := encodeAttempt(released); got != released {
		t.Errorf("a UUID is stored as %q", got)
	}
}
