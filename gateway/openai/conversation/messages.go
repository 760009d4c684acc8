// Package conversation has what chat completions and responses share: it turns OpenAI's messages
// into a question for the API, and relays the answer as server-sent events.
//
// Invariants:
//   - Nothing in an earlier turn fails a request. Front ends resend the whole chat, so one rejected
//     picture or oversized message would break it for good.
//   - A question has only its user's words, because it is searched and may be logged. Files become
//     attachments (split.go), and a front end's own request becomes a task (task.go).
package conversation

import (
	"bytes"
	"encoding/json"
	"strings"

	"granary.dev/granary/internal/clip"
)

// SourcesHeading starts the list of sources at the end of a chat completion.
const SourcesHeading = "\n\n**Sources**\n\n"

// Message is a message of a chat. Other items, such as tool calls, have no role that counts.
type Message struct {
	Role    string  `json:"role"`
	Content Content `json:"content"`
}

func (m Message) isSystem() bool { return m.Role == "system" || m.Role == "developer" }

func (m Message) isDialog() bool { return m.Role == "user" || m.Role == "assistant" }

// Content is the text and the files of a message, given as a string or in parts.
type Content struct {
	Text        string
	files       []*file
	unsupported string // the type of a part that is neither text, a file, nor a picture with its content
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *Content) UnmarshalJSON(data []byte) error {
	if !bytes.HasPrefix(data, []byte("[")) {
		return json.Unmarshal(data, &c.Text)
	}
	var parts []struct {
		Type, Text string
		File       json.RawMessage
		Image      json.RawMessage `json:"image_url"`
		filePart
	}
	if err := json.Unmarshal(data, &parts); err != nil {
		return err
	}
	var texts []string
	for _, p := range parts {
		picture := decodePicture(p.Image)
		switch {
		case p.Type == "text", p.Type == "input_text", p.Type == "output_text":
			texts = append(texts, p.Text)
		case p.Type == "file", p.Type == "input_file":
			_ = json.Unmarshal(p.File, &p.filePart) // a file without content is reported later
			c.files = append(c.files, p.decode())
		case picture != nil:
			c.files = append(c.files, picture)
		default:
			c.unsupported = "'" + clip.Bytes(p.Type, 40) + "'"
		}
	}
	c.Text = strings.Join(texts, "\n")
	return nil
}
