package llm

import (
	"context"
	"encoding/json"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Sizes in tokens.
const (
	// defaultWindow is Ollama's default num_ctx with little GPU memory. A larger context window is a multiple of it,
	// because Ollama reloads the model whenever num_ctx changes.
	defaultWindow = 4096
	// instructionTokens is for the system prompt, the chat template and the definitions of tools.
	instructionTokens = 1500
	// A window has room for an answer of the configured length up to maxAnswerRoom, because it takes memory.
	maxAnswerRoom = 8192
	// minAnswerRoom is kept free in a window that cannot be set.
	minAnswerRoom = 512
)

// contextWindow returns a window that holds a request and its answer. It is the same for all ordinary requests, and
// larger for one with unusually many tokens.
func contextWindow(c Config, req Request) int {
	ordinary := estimateTokens(c.MaxPrompt) + instructionTokens
	tokens := max(ordinary, req.countTokens()) + min(c.MaxTokens, maxAnswerRoom)
	return (tokens + defaultWindow - 1) / defaultWindow * defaultWindow
}

// outputRoom returns how many tokens the model may write. Thinking gets what is free in the window, and does not enlarge
// it, because that takes memory and a reload.
func outputRoom(c Config, req Request) int {
	const margin = 256 // for the chat template, and the error of the estimate
	return max(req.window-req.countTokens()-margin, c.MaxTokens)
}

// fitsUnknownWindow reports whether a request fits a window that cannot be set. An operator who has raised the limit
// of the prompt is taken to have raised the window in proportion.
func fitsUnknownWindow(c Config, req Request) bool {
	bytesPerWindowToken := DefaultMaxPrompt(Ollama) / defaultWindow
	return req.countTokens()+minAnswerRoom <= max(defaultWindow, c.MaxPrompt/bytesPerWindowToken)
}

// loadedWindow returns the window with which the model is loaded, or 0. Asking for a smaller one would make Ollama
// reload the model whenever another node or application takes its turn.
func (o *ollama) loadedWindow(ctx context.Context) int {
	const timeout, maxBytes = 2 * time.Second, 1 << 20

	var loaded struct {
		Models []struct {
			Name   string `json:"name"`
			Window int    `json:"context_length"`
		} `json:"models"`
	}
	data, err := o.client.Get(ctx, o.root+"/api/ps", timeout, maxBytes)
	if err != nil || json.Unmarshal(data, &loaded) != nil {
		return 0 // the request itself reports an outage
	}

	for _, m := range loaded.Models {
		if strings.EqualFold(m.Name, o.client.Model) || strings.EqualFold(m.Name, o.client.Model+":latest") {
			return m.Window
		}
	}
	return 0
}

// countTokens estimates the tokens of a request for a local model. Ollama has no API that counts them.
func (r Request) countTokens() int {
	tools, _ := json.Marshal(r.toolDefinitions()) // sending reports the error
	tokens, _ := r.imageSizes()

	for _, m := range r.Messages {
		tokens += countTextTokens(m.Content) + countTextTokens(m.ReasoningText)
		for _, c := range m.ToolCalls {
			tokens += countTextTokens(c.Function.Arguments)
		}
	}
	return tokens + estimateTokens(len(tools))
}

// countTextTokens weighs characters by their kind. Many local models have a token for each digit, and for the space
// before a number.
func countTextTokens(text string) int {
	var tokens float64
	var previous rune

	for _, c := range text {
		switch {
		case c >= utf8.RuneSelf:
			tokens += float64(utf8.RuneLen(c)) - 1.5 // a half for Cyrillic or Greek, one and a half for CJK
		case unicode.IsDigit(c) && previous == ' ':
			tokens += 2
		case unicode.IsLower(c), c == previous && !unicode.IsDigit(c):
			tokens += 0.25
		case unicode.IsUpper(c):
			tokens += 0.5
		case c != ' ':
			tokens++
		}
		previous = c
	}
	return int(tokens)
}
