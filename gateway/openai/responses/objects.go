package responses

import (
	"encoding/json"

	"granary.dev/granary/gateway/openai"
	"granary.dev/granary/gateway/openai/wire"
)

// The statuses of a response and of its items.
const (
	inProgress = "in_progress"
	completed  = "completed"
	incomplete = "incomplete"
	failed     = "failed"
)

// object is a JSON object.
type object = map[string]any

type response struct {
	ID                string            `json:"id"`
	Object            string            `json:"object"`
	CreatedAt         int64             `json:"created_at"`
	Status            string            `json:"status"`
	Error             object            `json:"error"`
	IncompleteDetails object            `json:"incomplete_details"`
	Output            []any             `json:"output"`
	Usage             object            `json:"usage"`
	Model             string            `json:"model"`
	Instructions      *string           `json:"instructions"`
	Previous          *string           `json:"previous_response_id"`
	MaxOutputTokens   *int32            `json:"max_output_tokens"`
	Metadata          map[string]string `json:"metadata"`
	Store             bool              `json:"store"`
	Text              object            `json:"text"`
	Tools             []json.RawMessage `json:"tools"`
	ToolChoice        any               `json:"tool_choice"`
	ParallelToolCalls bool              `json:"parallel_tool_calls"`
	Granary           *wire.Notes       `json:"granary,omitempty"`
}

type searchCall struct {
	ID      string                    `json:"id"`
	Type    string                    `json:"type"`
	Status  string                    `json:"status"`
	Queries []string                  `json:"queries"`
	Results []openai.FileSearchResult `json:"results"`
}

type message struct {
	ID      string        `json:"id"`
	Type    string        `json:"type"`
	Status  string        `json:"status"`
	Role    string        `json:"role"`
	Content []*outputText `json:"content"`
}

type outputText struct {
	Type        string       `json:"type"`
	Text        string       `json:"text"`
	Annotations []annotation `json:"annotations"`
	Logprobs    [0]any       `json:"logprobs"`
}

// annotation cites a file. Index is the end of the cited statement, in Unicode code points.
type annotation struct {
	Type     string `json:"type"`
	FileID   string `json:"file_id"`
	Filename string `json:"filename"`
	Index    int    `json:"index"`
	Granary  any    `json:"granary"`
}

func usageOf(input, output int64) object {
	return object{
		"input_tokens":          input,
		"output_tokens":         output,
		"total_tokens":          input + output,
		"input_tokens_details":  object{"cached_tokens": 0, "cache_write_tokens": 0},
		"output_tokens_details": object{"reasoning_tokens": 0},
	}
}
