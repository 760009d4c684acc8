package grain

import nodev1 "granary.dev/granary/proto/gen/granary/node/v1"

// Resend says whether the cluster may send a call again that reached its grain and got no reply. The first
// call may have been applied, and other clients' writes may be applied before the second one arrives.
type Resend uint8

const (
	// ResendNever is the default: the caller gets OUTCOME_UNKNOWN.
	ResendNever Resend = iota
	// ResendRead is for operations that change nothing.
	ResendRead
	// ResendWithKey is for writes that are applied once per idempotency key. A call without a key is not resent.
	ResendWithKey
	// ResendIdempotent is for writes that need no key, because a repetition succeeds, changes nothing, and cannot
	// undo another client's write. Setting or deleting something by a name that clients choose does not qualify.
	ResendIdempotent
)

// Allows reports whether a call with the header h may be resent.
func (r Resend) Allows(h *nodev1.Header) bool {
	switch r {
	case ResendRead, ResendIdempotent:
		return true
	case ResendWithKey:
		return h.GetIdempotencyKey() != ""
	default:
		return false
	}
}
