// Package vision has an LLM describe the pictures of documents, and read their pages.
package vision

import (
	"context"

	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/pipeline"
)

// askAboutImage adds an image to the last message, and returns the model's reply.
func askAboutImage(
	ctx context.Context,
	model *llm.Client,
	messages []llm.Message,
	image pipeline.Image,
	used *llm.Usage,
) (reply string, isTruncated bool, err error) {
	messages[len(messages)-1].Attachments = []llm.Attachment{{Image: image}}

	// A model without vision must not open the circuit breaker, which would stop answers too.
	got, err := model.Complete(ctx, llm.Request{Messages: messages, Usage: used, IsOwnFault: llm.RejectsImages})
	if err != nil {
		return "", false, err
	}
	return got.Text, got.Truncated, nil
}
