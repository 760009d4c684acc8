package service

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"
)

// Conversations keeps the conversations that previous_answer_id continues; [journal.TTLStore] satisfies it. A value
// is a JSON array of turns, each with its "question".
type Conversations interface {
	PutEntry(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error
	GetEntry(ctx context.Context, tenant, key string) ([]byte, error)
	ListEntries(ctx context.Context, tenant, prefix string) ([]string, error)
	DeleteEntry(ctx context.Context, tenant, key string) error
}

// ConversationPrefix starts the keys of one user's conversations.
func ConversationPrefix(user string) string {
	return fmt.Sprintf("answers/%x/", sha256.Sum256([]byte(user)))
}
