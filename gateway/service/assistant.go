package service

import (
	"context"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ReadAssistant returns the assistant of a knowledge base. Its instructions are for the LLM, not for the caller.
func (b *Backend) ReadAssistant(ctx context.Context, name string) (*nodev1.Assistant, error) {
	req := &v1.GetAssistantRequest{KnowledgeBase: name}
	return Forward(ctx, b, req, "", (*nodev1.KnowledgeBaseReply).GetAssistant,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetAssistant{GetAssistant: req}})
}
