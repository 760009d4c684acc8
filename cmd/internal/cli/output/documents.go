package output

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// CountsText formats document counts: the total, and then each state in alphabetical order.
func CountsText(counts map[string]int64) string {
	if len(counts) == 0 {
		return "0"
	}
	var states []string
	var total int64
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		total += counts[state]
		states = append(states, fmt.Sprintf("%d %s", counts[state], state))
	}
	return fmt.Sprintf("%d: %s", total, strings.Join(states, ", "))
}

// StateStyle returns the color of a document state.
func StateStyle(s granaryv1.DocumentState) Style {
	switch s {
	case granaryv1.DocumentState_DOCUMENT_STATE_READY:
		return Green
	case granaryv1.DocumentState_DOCUMENT_STATE_FAILED:
		return Red
	case granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY,
		granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED,
		granaryv1.DocumentState_DOCUMENT_STATE_DELETING:
		return Dim
	default:
		return Yellow
	}
}

// ErrorText is a document's error in one line.
func ErrorText(e *granaryv1.DocumentError) string {
	if e == nil {
		return ""
	}
	text := e.GetReason()
	if e.GetMessage() != "" {
		text += ": " + e.GetMessage()
	}
	if e.GetStage() != "" {
		text += " (" + e.GetStage() + ")"
	}
	if e.GetRetryTime() != nil {
		text += ", next retry " + Time(e.GetRetryTime())
	}
	return text
}

// WaitText says why a document waits, and until when.
func WaitText(reason string, until *timestamppb.Timestamp) string {
	text := OneLine(reason)
	if reason == apierror.ReasonConcurrencyLimit { // the server reports both causes under this one reason
		text += " (the node is at capacity, or the tenant's concurrency limit is reached; granary usage shows which)"
	}
	if reason == "" || until == nil {
		return text
	}
	return text + ", until " + Time(until)
}
