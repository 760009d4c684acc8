package chat

import (
	"bytes"
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// request is what is read of a request. The rest, such as a temperature, is the operator's
// to decide, or has no meaning here.
type request struct {
	Model         string    `json:"model"`
	Messages      []message `json:"messages"`
	Stream        bool      `json:"stream"`
	StreamOptions struct {
		IncludeUsage bool `json:"include_usage"`
	} `json:"stream_options"`
	MaxTokens           int32 `json:"max_tokens"`
	MaxCompletionTokens int32 `json:"max_completion_tokens"`
	N                   int   `json:"n"`
	ResponseFormat      struct {
		Type string `json:"type"`
	} `json:"response_format"`
	// Granary has fields of AskRequest, such as filter and retrieval.
	Granary json.RawMessage `json:"granary"`
}

type message struct {
	Role    string  `json:"role"`
	Content content `json:"content"`
}

// content is a text, or parts of one.
type content string

// UnmarshalJSON implements json.Unmarshaler.
func (c *content) UnmarshalJSON(data []byte) error {
	if !bytes.HasPrefix(data, []byte("[")) {
		return json.Unmarshal(data, (*string)(c))
	}
	var parts []struct{ Type, Text string }
	if err := json.Unmarshal(data, &parts); err != nil {
		return err
	}
	var texts []string
	for _, p := range parts {
		if p.Type != "text" {
			return wire.Invalid("messages", "Only text content is supported, not content of type '"+strings.ToValidUTF8(p.Type, "?")+"'.")
		}
		texts = append(texts, p.Text)
	}
	*c = content(strings.Join(texts, "\n"))
	return nil
}

// question is what the API is asked.
func (r request) question() (*v1.AskRequest, error) {
	out := &v1.AskRequest{}
	if len(r.Granary) > 0 {
		if err := protojson.Unmarshal(r.Granary, out); err != nil {
			return nil, wire.Invalid("granary", "'granary' must contain only fields of AskRequest, such as filter and retrieval.")
		}
	}
	switch {
	case r.Model == "":
		return nil, wire.Invalid("model", "Missing required parameter: 'model'. Set it to a knowledge base id.")
	case r.N > 1:
		return nil, wire.Invalid("n", "Only one choice per request is supported: 'n' must be 1.")
	case r.ResponseFormat.Type != "" && r.ResponseFormat.Type != "text":
		return nil, wire.Invalid("response_format", "Only text responses are supported.")
	case len(r.Messages) == 0 || r.Messages[len(r.Messages)-1].Role != "user":
		return nil, wire.Invalid("messages", "The last message must be a user message with the question.")
	}
	out.KnowledgeBase, out.MaxTokens = r.Model, max(r.MaxTokens, r.MaxCompletionTokens)
	var turns []*v1.Turn
	for i, m := range r.Messages {
		text := string(m.Content)
		switch m.Role {
		case "system", "developer":
			out.Style = strings.TrimSpace(out.GetStyle() + "\n" + text)
		case "user":
			if i > 0 && r.Messages[i-1].Role == "user" { // said in two messages
				last := turns[len(turns)-1]
				last.Question += "\n" + text
				continue
			}
			turns = append(turns, &v1.Turn{Question: text})
		case "assistant":
			if len(turns) > 0 {
				answer, _, _ := strings.Cut(text, sourcesHead)
				turns[len(turns)-1].Answer += answer
			}
		}
	}
	out.Question, out.History = turns[len(turns)-1].GetQuestion(), turns[:len(turns)-1]
	if most := 200; len(out.GetHistory()) > most {
		out.History = out.GetHistory()[len(out.GetHistory())-most:]
	}
	return out, nil
}
