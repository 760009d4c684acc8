package prompts

import (
	"context"
	"fmt"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm"
)

// CheckAnswer returns an error unless the model writes a short answer.
func (w *Writer) CheckAnswer(ctx context.Context) error {
	question := Question{
		Text:     "What is this? Answer in three words.",
		Passages: []answercheck.Passage{{Text: "This is a connection test."}},
	}
	_, err := w.Write(ctx, question, func(answercheck.Statement) error { return nil })
	return err
}

// CheckTools returns an error unless the model calls a tool and accepts its result, as research requires.
func (w *Writer) CheckTools(ctx context.Context) error {
	tool := llm.Tool{
		Name:        "query",
		Description: "Searches the documents.",
		Parameters: map[string]any{
			"type":       "object",
			"properties": map[string]any{"query": map[string]string{"type": "string"}},
			"required":   []string{"query"},
		},
	}
	req := llm.Request{
		Messages: llm.NewMessages(
			"This is a connection test.",
			`Call the tool query with "test". Then reply `+done+".",
		),
		Tools: []llm.Tool{tool},
	}
	r := &research{Writer: w, q: Question{Usage: &llm.Usage{}}}

	_, got := r.ask(ctx, req)
	switch {
	case r.Cause != nil:
		return r.Cause
	case r.Limit != "":
		return fmt.Errorf("research stops at %s", r.Limit)
	case len(got.ToolCalls) == 0:
		return errNoToolCall
	}

	// Some services reject only the second request, which has the call and its reasoning.
	call := got.ToolCalls[0]
	call.Repair([]llm.Tool{tool}, req.Messages)
	req.Messages = append(req.Messages,
		llm.Message{Role: "assistant", ToolCalls: []llm.ToolCall{call}, Reasoning: got.Reasoning},
		llm.Message{Role: "tool", ToolCallID: call.ID, Content: "The test has passed."},
	)
	r.ask(ctx, req)
	return r.Cause
}
