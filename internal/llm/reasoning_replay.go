package llm

import (
	"encoding/json"
	"slices"
	"strings"
)

// maxReplayBytes limits the signed or encrypted reasoning of one response.
const maxReplayBytes = 4 << 20

// Reasoning is what a service sent beside a reply. Many services reject the next request unless it comes back
// with the tool calls, and Mistral rejects fields that it does not know. So only what was received is sent.
type Reasoning struct {
	// ReasoningContent is DeepSeek's, which wants it back even if it is empty.
	ReasoningContent *string `json:"reasoning_content,omitempty"`
	// ReasoningText is that of Ollama and vLLM, which can do without it.
	ReasoningText string `json:"reasoning,omitempty"`
	// ReasoningDetails are OpenRouter's blocks, with the signatures of the model's vendor.
	ReasoningDetails []ReasoningDetail `json:"reasoning_details,omitempty"`

	items       []outputItem   // all that the Responses API sent
	blocks      []contentBlock // all that the Messages API sent
	replayBytes int            // of the details, the items and the blocks
}

// ReasoningDetail is a map, so that unknown fields go back too.
type ReasoningDetail map[string]any

// add appends a fragment of a chat completion. Each text stops growing at maxBytes.
func (r *Reasoning) add(p part, maxBytes int) {
	if p.ReasoningContent != nil {
		if r.ReasoningContent == nil {
			r.ReasoningContent = new("")
		}
		if len(*r.ReasoningContent) < maxBytes {
			*r.ReasoningContent += string(*p.ReasoningContent)
		}
	}

	// These two fields are no standard, so a value of another type is ignored.
	var text string
	if json.Unmarshal(p.Reasoning, &text) == nil && len(r.ReasoningText) < maxBytes {
		r.ReasoningText += text
	}
	var details []ReasoningDetail
	if json.Unmarshal(p.ReasoningDetails, &details) == nil && r.replayBytes < maxReplayBytes {
		r.replayBytes += len(p.ReasoningDetails)
		for _, d := range details {
			r.addDetail(d)
		}
	}
}

// addDetail joins the fragments of a block of text, because its signature covers the whole.
func (r *Reasoning) addDetail(d ReasoningDetail) {
	if d == nil {
		return
	}
	last := len(r.ReasoningDetails) - 1
	if last < 0 || !d.continues(r.ReasoningDetails[last]) {
		r.ReasoningDetails = append(r.ReasoningDetails, d)
		return
	}

	block := r.ReasoningDetails[last]
	for key, value := range d {
		switch {
		case key == "text" || key == "summary":
			block[key] = block.field(key) + d.field(key)
		case value != nil && value != "":
			block[key] = value
		}
	}
}

// continues reports whether d is a further fragment of block. A signature ends a block.
func (d ReasoningDetail) continues(block ReasoningDetail) bool {
	kind := d.field("type")
	if kind != "reasoning.text" && kind != "reasoning.summary" {
		return false
	}
	index, _ := d["index"].(float64)
	blockIndex, _ := block["index"].(float64)
	return kind == block.field("type") && index == blockIndex && block.field("signature") == ""
}

func (d ReasoningDetail) field(key string) string {
	text, _ := d[key].(string)
	return text
}

// addItem appends an item of the Responses API, and reports whether the response is still within the limit.
func (r *Reasoning) addItem(item outputItem) bool {
	r.replayBytes += len(item.raw)
	if r.replayBytes > maxReplayBytes {
		return false
	}
	r.items = append(r.items, item)
	return true
}

// textBytes returns the length of the readable reasoning. Some services send it in both fields.
func (r *Reasoning) textBytes() int {
	size := len(r.ReasoningText)
	for _, b := range r.blocks {
		size += len(b.Thinking)
	}

	if r.ReasoningContent == nil {
		return size
	}
	return max(size, len(*r.ReasoningContent))
}

// DropOptional prepares for a shortened transcript. Claude's signatures cover all earlier messages, so they
// would become invalid. Those of Gemini and OpenAI must stay.
func (r *Reasoning) DropOptional() {
	r.ReasoningDetails = slices.DeleteFunc(r.ReasoningDetails, func(d ReasoningDetail) bool {
		return strings.HasPrefix(d.field("format"), "anthropic")
	})
	r.ReasoningText = ""
	r.blocks = nil
}
