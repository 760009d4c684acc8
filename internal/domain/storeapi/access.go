package storeapi

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"
)

const (
	accessTag = "granary audit access 1\x00"
	// maxAccessField is the longest field length that ParseAccess accepts.
	maxAccessField = 1 << 12
)

// texts returns the string fields in encoding order.
func (a *Access) texts() [12]*string {
	return [...]*string{&a.Tenant, &a.Stream, &a.Phase, &a.Principal, &a.Credential, &a.KeyID, &a.Method, &a.Resource,
		&a.Remote, &a.RequestID, &a.Code, &a.Reason}
}

// AppendAccess appends the canonical encoding of a, without its hash. The same bytes are hashed
// and written to the node's local audit log.
func AppendAccess(b []byte, a Access) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(a.Seq))
	b = binary.BigEndian.AppendUint64(b, uint64(a.Time.UnixMicro()))
	b = binary.BigEndian.AppendUint64(b, uint64(a.Duration.Microseconds()))
	b = binary.BigEndian.AppendUint64(b, uint64(a.Count))
	for _, f := range a.texts() {
		b = AppendField(b, *f)
	}
	return b
}

// ParseAccess decodes the output of AppendAccess. Any other input fails with ErrCorrupt.
func ParseAccess(b []byte) (Access, error) {
	var a Access
	number := func() int64 {
		n := int64(binary.BigEndian.Uint64(b))
		b = b[8:]
		return n
	}
	if len(b) < 4*8 {
		return Access{}, fmt.Errorf("%w: audit record of %d bytes", ErrCorrupt, len(b))
	}
	a.Seq, a.Time = number(), time.UnixMicro(number()).UTC()
	us := number()
	a.Duration, a.Count = time.Duration(us)*time.Microsecond, number()
	if a.Duration.Microseconds() != us {
		return Access{}, fmt.Errorf("%w: audit record with an out-of-range duration", ErrCorrupt)
	}
	for _, f := range a.texts() {
		if len(b) < 4 {
			return Access{}, fmt.Errorf("%w: truncated audit record", ErrCorrupt)
		}
		n := binary.BigEndian.Uint32(b)
		if b = b[4:]; n > maxAccessField || int(n) > len(b) {
			return Access{}, fmt.Errorf("%w: audit record with a field of %d bytes", ErrCorrupt, n)
		}
		*f, b = string(b[:n]), b[n:]
	}
	if len(b) > 0 {
		return Access{}, fmt.Errorf("%w: %d trailing bytes after an audit record", ErrCorrupt, len(b))
	}
	return a, nil
}

// LinkAccess returns the chain hash of a, given the hash of the previous record. An empty prev
// starts a chain.
func LinkAccess(prev []byte, a Access) []byte {
	b := make([]byte, 0, 512)
	b = append(b, accessTag...)
	b = AppendField(b, prev)
	sum := sha256.Sum256(AppendAccess(b, a))
	return sum[:]
}

// FollowAccess verifies the next record of a stream, as [Chain.Follow] does for an event.
func (c *Chain) FollowAccess(a Access) error {
	if a.Seq != c.Seq+1 {
		return fmt.Errorf("%w: record %d of stream %s follows record %d", ErrChain, a.Seq, a.Stream, c.Seq)
	}
	if !bytes.Equal(LinkAccess(c.Hash, a), a.Hash) {
		return fmt.Errorf("%w: record %d of stream %s", ErrChain, a.Seq, a.Stream)
	}
	c.Seq, c.Hash = a.Seq, a.Hash
	return nil
}
