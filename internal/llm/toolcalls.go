package llm

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Tool describes a tool to the model.
type Tool struct {
	Name        string `json:"name"`
	Description string `json:"description"`
	Parameters  any    `json:"parameters"` // a JSON schema
}

type toolDefinition struct {
	Type     string `json:"type"`
	Function Tool   `json:"function"`
}

func (r Request) toolDefinitions() (out []toolDefinition) {
	for _, t := range r.Tools {
		out = append(out, toolDefinition{"function", t})
	}
	return out
}

// ToolCall is a complete call, as it is sent back to the model.
type ToolCall struct {
	ID       string `json:"id"`
	Type     string `json:"type"`
	Function struct {
		Name      string `json:"name"`
		Arguments string `json:"arguments"`
	} `json:"function"`
	// Extra has Gemini's thought signature, without which it rejects the next request.
	Extra json.RawMessage `json:"extra_content,omitempty"`

	index int
}

// Repair makes a call fit to follow the earlier messages, because servers reject a transcript with a broken one.
func (c *ToolCall) Repair(tools []Tool, earlier []Message) {
	if !isObject(c.Function.Arguments) {
		c.Function.Arguments = "{}"
	}
	if !slices.ContainsFunc(tools, func(t Tool) bool { return t.Name == c.Function.Name }) {
		c.Function.Name = "unknown"
	}
	if c.ID == "" || slices.ContainsFunc(earlier, func(m Message) bool { return m.ToolCallID == c.ID }) {
		c.ID = fmt.Sprintf("call%05d", len(earlier))
	}
}

// toolCallDelta is a call, or a streamed fragment of one.
type toolCallDelta struct {
	Index    *int   `json:"index"`
	ID       string `json:"id"`
	Function struct {
		Name      string          `json:"name"`
		Arguments json.RawMessage `json:"arguments"` // a string, or on some servers an object
	} `json:"function"`
	Extra json.RawMessage `json:"extra_content"`
}

// Limits of the tool calls of one response.
const (
	maxCallsRead  = 64
	maxCallsBytes = 256 << 10
)

// toolCalls assembles the calls of one response. Only OpenAI's numbering can be relied on: other servers omit the index
// or the id, give all calls the same, or do not count from 0. The finish reason is ignored, because Gemini says "stop".
type toolCalls struct {
	list  []ToolCall
	bytes int
}

// add reports whether the response is still within the limits.
func (t *toolCalls) add(deltas []toolCallDelta) bool {
	for _, d := range deltas {
		var arguments string
		if json.Unmarshal(d.Function.Arguments, &arguments) != nil {
			arguments = string(d.Function.Arguments)
		}
		t.bytes += len(arguments) + len(d.Extra) + len(d.ID) + len(d.Function.Name)
		if t.bytes > maxCallsBytes || len(t.list) > maxCallsRead {
			return false
		}
		c := t.callOf(d, arguments)
		if c.Function.Arguments == "{}" && arguments != "" { // a placeholder in the first fragment
			c.Function.Arguments = ""
		}
		c.ID, c.Function.Name = cmp.Or(c.ID, d.ID), cmp.Or(c.Function.Name, d.Function.Name)
		c.Function.Arguments += arguments
		if isObject(string(d.Extra)) {
			c.Extra = d.Extra
		}
	}
	return true
}

// callOf returns the call that a fragment continues or begins.
func (t *toolCalls) callOf(d toolCallDelta, arguments string) *ToolCall {
	for i, c := range slices.Backward(t.list) {
		if d.Index != nil && *d.Index != c.index {
			continue
		}
		if d.Function.Name == "" ||
			(d.ID == "" || d.ID == c.ID) && (arguments == "" || !isObject(c.Function.Arguments)) {
			return &t.list[i]
		}
		break
	}
	t.list = append(t.list, ToolCall{Type: "function", index: *cmp.Or(d.Index, new(0))})
	return &t.list[len(t.list)-1]
}

func isObject(text string) bool {
	return strings.HasPrefix(strings.TrimSpace(text), "{") && json.Valid([]byte(text))
}
