package service

import (
	"crypto/sha256"
	"fmt"

	"granary.dev/granary/internal/domain/answertext"
)

// Conversations keeps the conversations that previous_answer_id continues; [journal.TTLStore] satisfies it. A value
// is a JSON array of turns, each with its "question".
type Conversations = answertext.Entries

// ConversationPrefix starts the keys of one user's conversations.
func ConversationPrefix(user string) string {
	return fmt.Sprintf("answers/%x/", sha256.Sum256([]byte(user)))
}
