package llm

import (
	"cmp"
	"encoding/json"
	"errors"
)

// messagesEvent is an event of a stream, or with the type "message" a whole response.
type messagesEvent struct {
	Type    string           `json:"type"`
	Index   int              `json:"index"`
	Message messagesResponse `json:"message"`
	Block   contentBlock     `json:"content_block"`
	Delta   messagesDelta    `json:"delta"`
	Error   streamError      `json:"error"`
	messagesResponse
}

type messagesResponse struct {
	Model      string         `json:"model"`
	Content    []contentBlock `json:"content"`
	StopReason string         `json:"stop_reason"`
	Usage      messagesUsage  `json:"usage"`
}

type messagesUsage struct {
	Input      int `json:"input_tokens"` // without the two that follow
	CacheWrite int `json:"cache_creation_input_tokens"`
	CacheRead  int `json:"cache_read_input_tokens"`
	Output     int `json:"output_tokens"`
}

func (u messagesUsage) allInput() int { return u.Input + u.CacheWrite + u.CacheRead }

// contentBlock is a text, a tool call or a piece of thinking.
type contentBlock struct {
	Type string `json:"type"`
	Text string `json:"text"`

	Thinking  string `json:"thinking"`
	Signature string `json:"signature"`
	Data      string `json:"data"` // of redacted thinking

	ID    string          `json:"id"`
	Name  string          `json:"name"`
	Input json.RawMessage `json:"input"`
}

func (b contentBlock) isThinking() bool { return b.Type == "thinking" || b.Type == "redacted_thinking" }

// messagesDelta continues a block, or ends the message.
type messagesDelta struct {
	Text        string          `json:"text"`
	Thinking    string          `json:"thinking"`
	Signature   string          `json:"signature"`
	PartialJSON json.RawMessage `json:"partial_json"`
	StopReason  string          `json:"stop_reason"`
}

// maxBlocks leaves room for a thought and a text beside each call.
const maxBlocks = 4 * maxCallsRead

// errNoMessage replaces the decoder's error, which may quote tenant data.
var errNoMessage = errors.New("the response is not JSON of the Messages API")

func decodeMessages(s *stream, event []byte) error {
	var e messagesEvent
	if json.Unmarshal(event, &e) != nil || e.Type == "" {
		return s.client.BadResponse(errNoMessage)
	}

	switch e.Type {
	case "message":
		return s.readMessage(e.messagesResponse)
	case "message_start":
		s.model = e.Message.Model
		s.input = e.Message.Usage.allInput()
	case "content_block_start":
		return s.startBlock(e.Block)
	case "content_block_delta":
		return s.continueBlock(e.Index, e.Delta)
	case "message_delta":
		s.finishMessage(e.Delta.StopReason, e.Usage)
	case "error":
		return s.failure(e.Error)
	}
	return nil
}

func (s *stream) readMessage(m messagesResponse) error {
	s.model = m.Model
	for _, b := range m.Content {
		if err := s.startBlock(b); err != nil {
			return err
		}
	}

	s.finishMessage(m.StopReason, m.Usage)
	return nil
}

func (s *stream) startBlock(b contentBlock) error {
	index := len(s.reasoning.blocks)
	size := len(b.Type) + len(b.Text) + len(b.Thinking) + len(b.Signature) + len(b.Data) +
		len(b.ID) + len(b.Name) + len(b.Input)
	if s.reasoning.replayBytes += size; s.reasoning.replayBytes > maxReplayBytes || index == maxBlocks {
		s.truncated = true
		return ErrStop
	}

	s.reasoning.blocks = append(s.reasoning.blocks, b)
	s.thought = s.thought || b.isThinking()
	return s.passOn(index, b)
}

func (s *stream) continueBlock(index int, d messagesDelta) error {
	if index < 0 || index >= len(s.reasoning.blocks) {
		return s.client.BadResponse(errNoMessage)
	}
	b := &s.reasoning.blocks[index]

	s.reasoning.replayBytes += len(d.Text) + len(d.Thinking) + len(d.Signature)
	if s.reasoning.replayBytes > maxReplayBytes || len(b.Thinking) > s.reader.maxBytes {
		s.truncated = true
		return ErrStop
	}

	b.Text += d.Text
	b.Thinking += d.Thinking
	b.Signature += d.Signature
	return s.passOn(index, contentBlock{Type: b.Type, Text: d.Text, Input: d.PartialJSON})
}

// passOn adds a piece of the block with an index to the reply's text or tool calls.
func (s *stream) passOn(index int, piece contentBlock) error {
	if piece.Type == "text" && piece.Text != "" {
		return s.reader.add(piece.Text)
	}
	if piece.Type != "tool_use" {
		return nil
	}

	call := toolCallDelta{Index: &index, ID: piece.ID}
	call.Function.Name = piece.Name
	call.Function.Arguments = piece.Input
	if !s.calls.add([]toolCallDelta{call}) {
		return ErrStop
	}
	return nil
}

func (s *stream) finishMessage(stopReason string, used messagesUsage) {
	// The counts are cumulative, and may leave out the input.
	s.input = max(s.input, used.allInput())
	s.output = used.Output

	s.finish = cmp.Or(stopReason, s.finish)
	if stopReason == "refusal" { // for safety, and not for lack of an answer
		s.finish = "content_filter"
	}
}
