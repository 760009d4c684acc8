package llm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline"
)

// Request is what the model is asked, in any API.
type Request struct {
	Messages []Message
	Tools    []Tool
	// MaxTokens lowers the limit of [Config]; 0 leaves it unchanged.
	MaxTokens int
	// MinTokens is how far that limit may shrink to fit an allowance or a context window. 0 is [Config.MaxTokens].
	MinTokens int
	Usage     *Usage // receives the tokens of all attempts; may be nil

	// Mark is the delimiter of the prompt, or "". A reply that begins with it is broken off, because a small model
	// repeats the prompt until its tokens run out.
	Mark string

	// Auxiliary marks a simple task on the way to an answer, for which the model may think less.
	Auxiliary bool
	// Continues says that the next request will probably begin with these messages, so that caching them pays.
	Continues bool

	// Once forbids retries, for a caller with a faster fallback.
	Once bool
	// CanRepeat may forbid a retry. It may be nil.
	CanRepeat func(error) bool
	// IsOwnFault reports whether the request itself may have caused a failure, which then does not count towards
	// opening the circuit breaker. It may be nil.
	IsOwnFault func(error) bool

	tuning
	window int // the context window in tokens, for an API that can set it
}

// EstimateTokens returns the approximate number of input tokens.
func (r Request) EstimateTokens() int {
	const envelopeBytes = 256 // the model's name and the options
	body, _ := json.Marshal(
		map[string]any{"Messages": r.Messages, "Tools": r.toolDefinitions()},
	) // sending reports the error

	size := len(body) + envelopeBytes
	for _, m := range r.Messages {
		for _, item := range m.items {
			size += len(item.raw)
		}
		for _, block := range m.blocks {
			size += max(len(block.Thinking), len(block.Signature), len(block.Data))
		}
	}
	images, _ := r.imageSizes()
	return estimateTokens(size) + images
}

// Reply is what the model has written.
type Reply struct {
	Text      string // without reasoning
	ToolCalls []ToolCall
	Reasoning Reasoning // some services want it back with the tool calls
	Model     string    // as reported by the service

	Refused   bool // the service reports that the model has refused the request
	Truncated bool // at the limit of tokens
	Overran   bool // with Truncated: the service ignored that limit, so the client stopped reading
	MaxTokens int  // that limit

	readingTime time.Duration // see [outcome]
}

// Output receives a fragment of a reply, with any reasoning in tags. Its error ends the call, and is returned unless
// it is [ErrStop].
type Output func(piece string) error

// ErrStop stops reading a reply early.
var ErrStop = errors.New("llm: stopped reading")

// Complete returns the whole reply, or after an error the text that had arrived. The error is a *[pipeline.Error], a
// *[breaker.Error] if the model was not called, or the context's error.
func (c *Client) Complete(ctx context.Context, req Request) (Reply, error) {
	return c.Stream(ctx, req, nil)
}

// Stream is like [Client.Complete], and also passes the text on as it arrives. Each attempt gets a new output.
func (c *Client) Stream(ctx context.Context, req Request, newOutput func() Output) (Reply, error) {
	stop := StartHeartbeat(ctx)
	defer stop()

	hadRoom := c.needsRoom.Load()
	reply, err := c.call(ctx, req, newOutput)

	isUnused := newOutput == nil || strings.TrimSpace(reply.Text) == ""
	if err != nil || hadRoom || !reply.Truncated || !isUnused {
		return reply, err
	}

	// If this reply has shown that the model thinks, a second call has more room. Both share the caller's limit.
	if req.MaxTokens > 0 {
		req.MaxTokens = max(req.MaxTokens-reply.MaxTokens-req.EstimateTokens(), 1)
	}
	if c.affordableLimit(req) <= c.Config.MaxTokens {
		return reply, nil
	}
	return c.call(ctx, req, newOutput)
}

// call gets one reply, with the retries that it takes. newOutput may be nil.
func (c *Client) call(ctx context.Context, req Request, newOutput func() Output) (Reply, error) {
	req.MaxTokens = c.affordableLimit(req)
	if newOutput == nil {
		newOutput = func() Output { return nil }
	}

	r := &reader{}
	var got outcome
	attempt := func(ctx context.Context) (err error) {
		r = newReader(req, newOutput())
		got, err = c.tuneAndSend(ctx, req, r)
		return err
	}

	rules := breaker.Rules{Kind: pipeline.ReasonOf}
	rules.IsFailure = func(err error) bool {
		isOwnFault := r.outputErr != nil || req.IsOwnFault != nil && req.IsOwnFault(err)
		return isOutage(err) && !isOwnFault
	}
	canRepeat := func(err error) bool {
		// Text that the caller has received cannot be taken back.
		hasStreamed := r.output != nil && r.read > 0 && !errors.Is(err, errEmptyReply)
		return !hasStreamed && (req.CanRepeat == nil || req.CanRepeat(err))
	}

	var err error
	if req.Once {
		err = c.breaker.WithRules(rules).Run(ctx, attempt)
	} else {
		rules.Slow = c.Config.IdleTimeout
		err = c.retry(ctx, rules, canRepeat, attempt)
	}

	return Reply{
		Text:      withoutReasoning(r.text.String()),
		ToolCalls: got.calls.list,
		Reasoning: got.reasoning,
		Model:     got.model,
		Refused:   got.refused,
		Truncated: got.truncated || r.truncated,
		Overran:   r.truncated,
		MaxTokens: got.maxTokens,

		readingTime: got.readingTime,
	}, cmp.Or(r.outputErr, err)
}
