package qdrant

import (
	"slices"

	"github.com/google/uuid"
)

// The index of fieldAttempt matches only UUIDs, so a short attempt id is embedded in a version 8 UUID. Byte 6
// has the version, byte 8 the variant and the id's length, and the other bytes have the id.
const (
	customVersion   = 8
	maxShortAttempt = 14
)

// encodeAttempt returns the payload value for an attempt id.
func encodeAttempt(id string) string {
	if len(id) > maxShortAttempt {
		return id
	}
	var b [maxShortAttempt]byte
	copy(b[:], id)
	return uuid.UUID(slices.Concat(b[:6], []byte{customVersion << 4, b[6], 0x80 | byte(len(id))}, b[7:])).String()
}

func encodeAttempts(ids []string) []string {
	values := make([]string, len(ids))
	for i, id := range ids {
		values[i] = encodeAttempt(id)
	}
	return values
}

// decodeAttempt reverses [encodeAttempt].
func decodeAttempt(value string) string {
	u, err := uuid.Parse(value)
	if err != nil || u.Version() != customVersion {
		return value
	}
	return string(slices.Concat(u[:6], u[7:8], u[9:])[:min(u[8]&0x0f, maxShortAttempt)])
}
