package storeapi

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
)

// A redacted event has lost what describes an erased document or file. Like a [Tombstone], its data starts with the
// hash of the original, so the chain and its signed checkpoints stay valid. The remaining fields follow.

// IsRedactable reports whether events of a type describe a document or a file.
func IsRedactable(eventType string) bool {
	switch eventType {
	case "document.added", "document.updated", "document.synced", "document.fetched", "document.unchanged",
		"document.chunked", "document.indexed", "document.built", "document.retried", "document.failed",
		"document.table_declared", "document.verified", "tenant.file_added":
		return true
	}
	return false
}

// IsRedacted reports whether the data of an event is the result of [Redacted].
func IsRedacted(eventType string, data []byte) bool {
	return hashBeforeRedaction(eventType, data) != nil
}

// Redacted returns the data that replaces that of e. remainder is a JSON object with at least one field.
func Redacted(e Event, remainder []byte) []byte {
	return fmt.Appendf(nil, `%s%x",%s`, tombstonePrefix, DataHash(e.Type, e.Data), remainder[1:])
}

// hashBeforeRedaction returns the hash of the original data, or nil if this is the original.
func hashBeforeRedaction(eventType string, data []byte) []byte {
	rest, found := bytes.CutPrefix(data, []byte(tombstonePrefix))
	if !found || !IsRedactable(eventType) {
		return nil
	}

	digits, _, _ := bytes.Cut(rest, []byte(`"`))
	sum, err := hex.AppendDecode(nil, digits)
	if err != nil || len(sum) != HashSize {
		return nil
	}
	return sum
}

// Rewriter changes stored values in place, for erasures. It needs no fence: a committed deletion holds for every
// owner, and each row is replaced by compare-and-swap.
//
// rewrite returns the new value, or nil to keep it. It is called sequentially, and again after a conflict. Rows that
// cannot be decrypted are skipped, because they reveal nothing and must not block erasures.
type Rewriter interface {
	// RewriteEvents replaces the data of the events that [Store.Events] would return, and of those that share a row
	// with them. New data must have the same [DataHash].
	RewriteEvents(ctx context.Context, id Identity, after int64, limit int, rewrite func(Event) ([]byte, error)) error
	// RewriteResponses replaces the responses of all idempotency records of a grain, including expired ones.
	RewriteResponses(ctx context.Context, id Identity, rewrite func(response []byte) ([]byte, error)) error
}
