package resource

import granaryv1 "granary.dev/granary/proto/gen/granary/v1"

// IsTerminal reports whether processing has ended for a document version in this state.
func IsTerminal(s granaryv1.DocumentState) bool {
	switch s {
	case granaryv1.DocumentState_DOCUMENT_STATE_READY,
		granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY,
		granaryv1.DocumentState_DOCUMENT_STATE_FAILED,
		granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED,
		granaryv1.DocumentState_DOCUMENT_STATE_DELETING:
		return true
	}
	return false
}

// Succeeded reports whether a document version was processed successfully.
func Succeeded(s granaryv1.DocumentState) bool {
	return s == granaryv1.DocumentState_DOCUMENT_STATE_READY ||
		s == granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY
}

// AllTerminal reports whether counts, by state, include no document that is being processed.
func AllTerminal(counts map[string]int64) bool {
	for state, n := range counts {
		if n > 0 && !IsTerminal(granaryv1.DocumentState(granaryv1.DocumentState_value["DOCUMENT_STATE_"+state])) {
			return false
		}
	}
	return true
}
