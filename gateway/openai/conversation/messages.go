// Package conversation has what chat completions and responses share: it turns OpenAI's messages
// into a question for the API, and relays the answer as server-sent events.
//
// Invariant: nothing in an earlier turn fails a request. Front ends resend the whole chat, so one
// rejected picture or oversized message would break it for good.
package conversation

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/gateway/openai/wire"
	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// SourcesHeading starts the list of sources at the end of a chat completion.
const SourcesHeading = "\n\n**Sources**\n\n"

// Limits of AskRequest's question and style, and of the history that is passed on.
const (
	maxTextBytes = 8192
	maxTurnBytes = 2048
	maxTurns     = 200
	// recentTurns keep up to maxTextBytes, because a follow-up may refer to their code.
	recentTurns = 3
)

// Message is a message of a chat. Other items, such as tool calls, have no role that counts.
type Message struct {
	Role    string  `json:"role"`
	Content Content `json:"content"`
}

// Content is the text and the files of a message, given as a string or in parts.
type Content struct {
	Text        string
	files       []*file
	unsupported string // the type of a part that is neither text nor a file
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *Content) UnmarshalJSON(data []byte) error {
	if !bytes.HasPrefix(data, []byte("[")) {
		return json.Unmarshal(data, &c.Text)
	}
	var parts []struct {
		Type, Text string
		File       json.RawMessage
		filePart
	}
	if err := json.Unmarshal(data, &parts); err != nil {
		return err
	}
	var texts []string
	for _, p := range parts {
		switch p.Type {
		case "text", "input_text", "output_text":
			texts = append(texts, p.Text)
		case "file", "input_file":
			_ = json.Unmarshal(p.File, &p.filePart) // a file without content is reported later
			c.files = append(c.files, p.decode())
		default:
			c.unsupported = "'" + clip.Bytes(p.Type, 40) + "'"
		}
	}
	c.Text = strings.Join(texts, "\n")
	return nil
}

// NewRequest returns the request for the last question of a chat. options holds further fields of
// AskRequest, and param names the messages in errors.
func NewRequest(options json.RawMessage, param string, messages []Message) (*v1.AskRequest, error) {
	out := &v1.AskRequest{}
	if len(options) > 0 {
		if err := protojson.Unmarshal(options, out); err != nil {
			return nil, wire.Invalid("granary",
				"'granary' must contain only fields of AskRequest, such as filter and retrieval.")
		}
	}
	style := []string{out.GetStyle()}
	var dialog []Message
	for _, m := range messages {
		switch m.Role {
		case "system", "developer":
			own, context := splitContext(m.Content.Text)
			style = append(style, own)
			out.Attachments = append(out.Attachments, contextAttachments(context)...)
		case "user", "assistant":
			dialog = append(dialog, m)
		}
	}
	if len(dialog) == 0 || dialog[len(dialog)-1].Role != "user" {
		return nil, wire.Invalid(param, "The last message must be a user message with the question.")
	}
	if kind := dialog[len(dialog)-1].Content.unsupported; kind != "" {
		return nil, wire.Invalid(param, "The question must have only text and files, but has content of type "+kind+".")
	}

	files, err := attachmentsOf(dialog)
	if err != nil {
		return nil, err
	}
	_, context := splitContext(dialog[len(dialog)-1].Content.Text)
	out.Attachments = slices.Concat(out.GetAttachments(), files, contextAttachments(context))

	turns := turnsOf(dialog)
	out.Style = clip.Bytes(strings.TrimSpace(strings.Join(style, "\n")), maxTextBytes)
	out.Question, out.History = turns[len(turns)-1].GetQuestion(), turns[:len(turns)-1]
	if strings.TrimSpace(out.GetQuestion()) == "" {
		return nil, wire.Invalid(param, "The question must not be empty.")
	}
	for _, t := range out.GetHistory()[:max(0, len(out.GetHistory())-recentTurns)] {
		t.Question = clip.Middle(t.GetQuestion(), maxTurnBytes, "\n")
		t.Answer = clip.Bytes(t.GetAnswer(), maxTurnBytes)
	}
	return out, nil
}

// turnsOf pairs the latest questions with their answers. Consecutive messages of one role are joined.
func turnsOf(dialog []Message) (turns []*v1.Turn) {
	dialog = dialog[max(0, len(dialog)-2*maxTurns):] // each turn but the last has at least two
	for i, m := range dialog {
		own, _ := splitContext(m.Content.Text)
		switch last := len(turns) - 1; {
		case m.Role == "user" && i > 0 && dialog[i-1].Role == "user":
			turns[last].Question = clip.Middle(turns[last].GetQuestion()+"\n"+own, maxTextBytes, "\n")
		case m.Role == "user":
			turns = append(turns, &v1.Turn{Question: clip.Middle(own, maxTextBytes, "\n")})
		case last >= 0:
			answer, _, _ := strings.Cut(m.Content.Text, SourcesHeading)
			turns[last].Answer = clip.Bytes(turns[last].GetAnswer()+answer, maxTextBytes)
		}
	}
	return turns
}

// SetKnowledgeBases names the one or several knowledge bases that a question is answered from.
func SetKnowledgeBases(req *v1.AskRequest, names []string) {
	if len(names) == 1 {
		req.KnowledgeBase = names[0]
		return
	}
	for _, name := range names {
		req.KnowledgeBases = append(req.KnowledgeBases, &v1.SearchTarget{KnowledgeBase: name})
	}
}
