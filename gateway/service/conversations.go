package service

import (
	"path"

	"granary.dev/granary/internal/domain/answertext"
	"granary.dev/granary/internal/domain/kb"
)

// Conversations keeps the conversations that previous_answer_id continues; [storeapi.TTLStore] satisfies it. A value
// is a JSON array of turns, each with its "question".
type Conversations = answertext.Entries

// ConversationPrefix starts the keys of one user's conversations.
func ConversationPrefix(user string) string { return ConversationPrefixOf(kb.UserTarget(user)) }

// ConversationPrefixOf is [ConversationPrefix] for the target of a user's erasure receipt.
func ConversationPrefixOf(target string) string { return "answers/" + path.Base(target) + "/" }
