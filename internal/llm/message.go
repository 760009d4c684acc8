package llm

import (
	"crypto/rand"
	"fmt"
)

// Message is a part of the conversation as the model gets it.
type Message struct {
	Role       string     `json:"role"`
	Content    string     `json:"content,omitempty"`
	ToolCalls  []ToolCall `json:"tool_calls,omitempty"`
	ToolCallID string     `json:"tool_call_id,omitempty"`
	Reasoning

	Attachments []Attachment `json:"-"` // only of a user message
}

// NewMessages returns a system prompt and a user message.
func NewMessages(system, user string) []Message {
	return []Message{{Role: "system", Content: system}, {Role: "user", Content: user}}
}

// NewMark returns a delimiter that no document can know. It has only 40 bits, because each passage pays for its
// tokens, and a prompt has room for few guesses.
func NewMark() string { return rand.Text()[:8] }

// Block puts untrusted text between lines that begin with mark. It returns "" for no text.
func Block(mark, name, text string) string {
	if text == "" {
		return ""
	}
	return fmt.Sprintf("%s %s\n%s\n%[1]s end\n\n", mark, name, text)
}
