package chat

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/gateway/inside"
	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// beat is how often a client that waits hears that the server is there: proxies end
	// connections on which nothing happens.
	beat = 15 * time.Second
	// writeTime is the longest pause of a client while it receives.
	writeTime = 30 * time.Second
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

// usageOf is what the model used, if it says so.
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
	err := wire.ReadKnown(w, r, &in)
	var ask *v1.AskRequest
	if err == nil {
		ask, err = in.question()
	}
	if err != nil {
		// Who has no good credential hears only that.
		if _, denied := s.access.WhoAmI(r.Context(), &v1.WhoAmIRequest{}); denied != nil {
			err = denied
		}
		wire.Fail(w, err)
		return
	}
	// The answer takes its time; how long, the API decides.
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // fails on writers without deadlines only
	_ = control.SetWriteDeadline(time.Time{})
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	answer := s.follow(ctx, ask)
	first, ok := <-answer
	if !ok {
		return // the client has gone
	}
	if first.err != nil {
		wire.Fail(w, first.err)
		return
	}
	c := conversation{out: w, control: control, text: &text{hits: first.GetFound().GetHits(), server: inside.BaseURL(s.publicURL, r)},
		head: completion{ID: "chatcmpl-" + uuid.NewString(), Created: time.Now().Unix(), Model: in.Model}}
	if in.Stream {
		c.stream(answer, in.StreamOptions.IncludeUsage)
		return
	}
	c.whole(answer)
}

// item is a message of the API, or the error that the answer ended with; io.EOF if that is none.
type item struct {
	*v1.AskResponse
	err error
}

// follow asks, and passes on what comes until ctx ends. Nothing comes after an error.
func (s server) follow(ctx context.Context, ask *v1.AskRequest) <-chan item {
	items := make(chan item)
	go func() {
		defer close(items)
		pass := func(i item) bool {
			select {
			case items <- i:
				return i.err == nil
			case <-ctx.Done():
				return false
			}
		}
		stream, err := s.ask.Ask(ctx, ask)
		if err != nil {
			pass(item{err: err})
			return
		}
		defer func() { _ = stream.Close() }()
		for {
			m, err := stream.Receive()
			if !pass(item{m, err}) {
				return
			}
		}
	}()
	return items
}

// conversation writes one answer.
type conversation struct {
	out     http.ResponseWriter
	control *http.ResponseController
	text    *text
	head    completion
	told    int // sources
}

// whole writes the answer when it is there.
func (c *conversation) whole(answer <-chan item) {
	all, last := "", &v1.AnswerEnd{}
	for i := range answer {
		if i.err != nil && !errors.Is(i.err, io.EOF) {
			wire.Fail(c.out, i.err)
			return
		}
		if s := i.GetStatement(); s != nil {
			all += c.text.statement(s)
		}
		if e := i.GetEnd(); e != nil {
			last = e
			all += c.text.end(e)
		}
	}
	c.head.Object, c.head.Usage, c.head.Sources = "chat.completion", usageOf(last), c.text.sources
	c.head.Choices = []choice{{Message: &said{"assistant", &all}, Finish: finishOf(last)}}
	_ = c.control.SetWriteDeadline(time.Now().Add(writeTime))
	wire.Answer(c.out, http.StatusOK, c.head)
}

// stream writes the answer as server-sent events.
func (c *conversation) stream(answer <-chan item, withUsage bool) {
	c.head.Object = "chat.completion.chunk"
	c.out.Header().Set("Content-Type", "text/event-stream")
	c.out.Header().Set("X-Accel-Buffering", "no") // nginx would gather the answer
	ticks := time.NewTicker(beat)
	defer ticks.Stop()
	if !c.say(said{Role: "assistant", Content: new("")}, nil) {
		return
	}
	for {
		select {
		case <-ticks.C:
			if !c.write(": the answer is being written\n\n") {
				return
			}
		case i, ok := <-answer:
			switch {
			case !ok:
				return
			case errors.Is(i.err, io.EOF):
				c.write("data: [DONE]\n\n")
				return
			case i.err != nil:
				c.fail(i.err)
				return
			case !c.pass(i.AskResponse, withUsage):
				return
			}
		}
	}
}

// pass writes a message of the API, and tells whether the client is still there.
func (c *conversation) pass(m *v1.AskResponse, withUsage bool) bool {
	if s := m.GetStatement(); s != nil {
		text := c.text.statement(s)
		return c.newSources() && c.say(said{Content: &text}, nil)
	}
	e := m.GetEnd()
	if e == nil {
		return true // from a newer server
	}
	text := c.text.end(e)
	if !c.newSources() || text != "" && !c.say(said{Content: &text}, nil) || !c.say(said{}, finishOf(e)) {
		return false
	}
	if used := usageOf(e); withUsage && used != nil {
		last := c.head
		last.Choices, last.Usage = []choice{}, used
		return c.event(last)
	}
	return true
}

// newSources tells of sources before the text that names them.
func (c *conversation) newSources() bool {
	for ; c.told < len(c.text.sources); c.told++ {
		part := c.head
		part.Event = &event{"source", c.text.sources[c.told]}
		part.Choices = []choice{{Delta: &said{Content: new("")}}}
		if !c.event(part) {
			return false
		}
	}
	return true
}

func (c *conversation) say(delta said, finish *string) bool {
	part := c.head
	part.Choices = []choice{{Delta: &delta, Finish: finish}}
	return c.event(part)
}

// fail ends a stream with an error, which clients raise.
func (c *conversation) fail(err error) {
	e := wire.ErrorOf(err)
	c.event(map[string]any{"error": map[string]any{"message": e.Message, "type": wire.TypeServer, "code": e.Code}})
}

func (c *conversation) event(v any) bool {
	data, err := json.Marshal(v)
	return err == nil && c.write("data: "+string(data)+"\n\n")
}

func (c *conversation) write(s string) bool {
	_ = c.control.SetWriteDeadline(time.Now().Add(writeTime))
	_, err := io.WriteString(c.out, s)
	return err == nil && c.control.Flush() == nil
}
