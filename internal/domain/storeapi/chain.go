package storeapi

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
)

// A journal is a hash chain: each event's hash covers the previous hash and the whole event.
// Modifying, removing, inserting or reordering events requires recomputing every hash up to the
// head, which then contradicts every checkpoint signed since.
//
// The chain starts at the first event that has a hash, so journals written before hashing was
// introduced remain valid. The chain also continues after an erasure: the hash of the last erased
// event stays in the owner row ([Owner.Anchor]).

// ErrChain reports a broken link in a hash chain. It wraps [ErrCorrupt].
var ErrChain = fmt.Errorf("%w: the hash chain is broken", ErrCorrupt)

// HashSize is the length of a link in bytes.
const HashSize = sha256.Size

const eventTag = "granary journal event 1\x00"

// Link returns the chain hash of e in the journal of id, given the hash of the previous event. An
// empty prev starts a chain. Data is included by its hash, so a chain can be verified without
// access to the data, and after the data is deleted.
func Link(prev []byte, id Identity, e Event) []byte {
	return LinkData(prev, id, e, DataHash(e.Type, e.Data))
}

// DataHash returns the hash that represents an event's data in its link. For a tombstone or a redacted event, that is
// the hash of the data that it replaced.
func DataHash(eventType string, data []byte) []byte {
	if sum := hashBeforeRedaction(eventType, data); sum != nil {
		return sum
	}
	if rest, ok := bytes.CutPrefix(data, []byte(tombstonePrefix)); ok && eventType == ErasableType {
		if sum, err := hex.DecodeString(strings.TrimSuffix(string(rest), `"}`)); err == nil && len(sum) == HashSize {
			return sum
		}
	}
	sum := sha256.Sum256(data)
	return sum[:]
}

// ErasableType is the only type of event whose data may be replaced by a tombstone. It holds an end user's words.
const ErasableType = "feedback.given"

const tombstonePrefix = `{"erased_sha256":"`

// Tombstone returns the replacement of an event whose data has this hash. The chain stays valid, and the data decodes
// as an empty event.
func Tombstone(seq int64, dataHash []byte) Event {
	return Event{Seq: seq, Type: ErasableType, Data: fmt.Appendf(nil, `%s%x"}`, tombstonePrefix, dataHash)}
}

// LinkData is [Link] of an event of which only the SHA-256 of its data is known.
func LinkData(prev []byte, id Identity, e Event, data []byte) []byte {
	b := make([]byte, 0, 512)
	b = append(b, eventTag...)
	b = AppendField(b, prev)
	b = AppendField(b, id.Kind)
	b = AppendField(b, id.Tenant)
	b = AppendField(b, id.ID)
	b = binary.BigEndian.AppendUint64(b, uint64(e.Seq))
	b = binary.BigEndian.AppendUint64(b, uint64(e.Time.UnixMicro()))
	b = AppendField(b, e.Type)
	b = AppendField(b, e.Principal)
	b = AppendField(b, e.Remote)
	b = AppendField(b, e.RequestID)
	b = AppendField(b, data)
	sum := sha256.Sum256(b)
	return sum[:]
}

// AppendField appends a length-prefixed field, which makes a sequence of fields unambiguous.
func AppendField[T ~string | ~[]byte](b []byte, field T) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(field)))
	return append(b, field...)
}

// Chain verifies a journal while it is read. The zero value precedes the first event.
type Chain struct {
	Seq  int64
	Hash []byte // hash of the event at Seq; empty before the chain starts
}

// Follow verifies the next event and advances the chain.
func (c *Chain) Follow(id Identity, e Event) error {
	if c.Seq > 0 && e.Seq != c.Seq+1 {
		return fmt.Errorf("%w: event %d of %s follows event %d", ErrChain, e.Seq, id, c.Seq)
	}
	if !bytes.Equal(Link(c.Hash, id, e), e.Hash) {
		return fmt.Errorf("%w: event %d of %s", ErrChain, e.Seq, id)
	}
	c.Seq, c.Hash = e.Seq, e.Hash
	return nil
}
