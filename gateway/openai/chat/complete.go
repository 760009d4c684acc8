package chat

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/openai/conversation"
	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// completion is a whole answer, or a part of a stream.
type completion struct {
	ID      string   `json:"id"`
	Object  string   `json:"object"`
	Created int64    `json:"created"`
	Model   string   `json:"model"`
	Choices []choice `json:"choices"`
	Usage   *usage   `json:"usage,omitempty"`
	// Open WebUI shows the sources below the answer: it takes them from events of a stream.
	Event   *event   `json:"event,omitempty"`
	Sources []source `json:"sources,omitempty"`
}

type choice struct {
	Index   int     `json:"index"`
	Message *said   `json:"message,omitempty"`
	Delta   *said   `json:"delta,omitempty"`
	Finish  *string `json:"finish_reason"`
}

type said struct {
	Role    string  `json:"role,omitempty"`
	Content *string `json:"content,omitempty"`
	// Reasoning has the steps of research, which front ends show above the answer.
	Reasoning string `json:"reasoning_content,omitempty"`
}

type usage struct {
	Prompt     int64 `json:"prompt_tokens"`
	Completion int64 `json:"completion_tokens"`
	Total      int64 `json:"total_tokens"`
}

type event struct {
	Type string `json:"type"`
	Data source `json:"data"`
}

// usageOf returns the LLM's token usage, if it reports any.
func usageOf(e *v1.AnswerEnd) *usage {
	if e.GetInputTokens()+e.GetOutputTokens() == 0 {
		return nil
	}
	return &usage{e.GetInputTokens(), e.GetOutputTokens(), e.GetInputTokens() + e.GetOutputTokens()}
}

func finishOf(e *v1.AnswerEnd) *string {
	if e.GetCutShort() {
		return new("length")
	}
	return new("stop")
}

// complete answers the last question of a conversation.
func (s server) complete(w http.ResponseWriter, r *http.Request) {
	var in request
	err := s.api.Read(w, r, &in)
	var asked conversation.Request
	if err == nil {
		s.api.LoadFiles(r.Context(), in.Messages)
		asked, err = in.question(r.Header)
	}
	if err != nil {
		s.api.Reject(w, r, err)
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	relay, err := s.api.Ask(ctx, w, asked.Ask, in.ReasoningEffort)
	if err != nil {
		wire.Fail(w, err)
		return
	}
	c := reply{
		relay: relay,
		text:  &text{links: inprocess.LinksFor(r.Context(), inprocess.BaseURL(s.publicURL, r))},
		head:  completion{ID: "chatcmpl-" + uuid.NewString(), Created: time.Now().Unix(), Model: in.Model},
	}
	if in.Stream {
		// Open WebUI appends the sources of a stream to its own. Those of a whole answer replace them.
		c.text.skipped = asked.OwnSources
		c.stream(in.StreamOptions.IncludeUsage)
	} else if err := c.whole(); err != nil {
		wire.Fail(w, err)
	}
}

// reply writes one answer.
type reply struct {
	relay *conversation.Relay
	text  *text
	head  completion
	sent  int // sources
}

// read passes on the text of each step and statement.
func (c *reply) read(step, statement func(string)) (*v1.AnswerEnd, error) {
	// A description quotes the model. As code, it cannot become a link or an image.
	if err := c.relay.Steps(
		func(s *v1.ResearchStep) { step("- `" + strings.ReplaceAll(s.GetDescription(), "`", "'") + "`\n") },
	); err != nil {
		return nil, err
	}
	found := c.relay.First.GetFound()
	c.text.hits, c.text.corrections = found.GetHits(), found.GetCorrections()
	return c.relay.Statements(
		func(s *v1.AnswerStatement) { statement(c.text.statement(s)) },
		func(m *v1.AskResponse) { c.text.hits = m.GetFound().GetHits() },
	)
}

// whole writes the answer once it is complete.
func (c *reply) whole() error {
	var steps, all strings.Builder
	end, err := c.read(func(s string) { steps.WriteString(s) }, func(s string) { all.WriteString(s) })
	if err != nil {
		return err
	}
	all.WriteString(c.text.end(end))
	c.head.Object, c.head.Usage, c.head.Sources = "chat.completion", usageOf(end), c.text.sources
	c.head.Choices = []choice{{Message: &said{"assistant", new(all.String()), steps.String()}, Finish: finishOf(end)}}
	c.relay.Respond(c.head)
	return nil
}

// stream writes the answer as server-sent events.
func (c *reply) stream(withUsage bool) {
	c.head.Object = "chat.completion.chunk"
	c.relay.BeginStream()
	c.sendDelta(said{Role: "assistant", Content: new("")}, nil)
	end, err := c.read(func(s string) { c.sendDelta(said{Reasoning: s}, nil) }, c.sendText)
	if err != nil { // clients raise it
		e := wire.ErrorOf(err)
		c.relay.Event("", map[string]any{"error": map[string]any{
			"message": e.Message,
			"type":    wire.TypeServer,
			"code":    e.Code,
		}})
		return
	}
	c.sendText(c.text.end(end))
	c.sendDelta(said{}, finishOf(end))
	if used := usageOf(end); withUsage && used != nil {
		last := c.head
		last.Choices, last.Usage = []choice{}, used
		c.relay.Event("", last)
	}
	c.relay.Write("data: [DONE]\n\n")
}

// sendText sends text, after the sources that it is the first to cite.
func (c *reply) sendText(text string) {
	for ; c.sent < len(c.text.sources); c.sent++ {
		part := c.head
		part.Event = &event{"source", c.text.sources[c.sent]}
		part.Choices = []choice{{Delta: &said{Content: new("")}}}
		c.relay.Event("", part)
	}
	if text != "" {
		c.sendDelta(said{Content: &text}, nil)
	}
}

func (c *reply) sendDelta(delta said, finish *string) {
	part := c.head
	part.Choices = []choice{{Delta: &delta, Finish: finish}}
	c.relay.Event("", part)
}
