package service

import "granary.dev/granary/internal/domain/chathistory"

// Conversations keeps users' chat history, and the conversations that previous_answer_id continues;
// [storeapi.TTLStore] satisfies it.
type Conversations = chathistory.Entries
