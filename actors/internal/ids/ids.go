// Package ids generates the identifiers under which a knowledge base stores its chunks and vectors.
package ids

import (
	"crypto/rand"
	"encoding/base64"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// NewUID returns the UID of a new knowledge base. It selects [journal.Scope.HasShortKeys] unless
// an earlier release may have to read the rows.
func NewUID(format int) string {
	if format < kb.FormatThird {
		return uuid.NewString()
	}
	return uuid.Must(uuid.NewV7()).String()
}

// NewAttempt returns an id that is unique within the scope. A short one has 66 random bits.
func NewAttempt(sc journal.Scope) string {
	if !sc.HasShortKeys() {
		return uuid.NewString()
	}
	var random [9]byte
	_, _ = rand.Read(random[:]) // never fails
	return base64.RawURLEncoding.EncodeToString(random[:])[:11]
}
