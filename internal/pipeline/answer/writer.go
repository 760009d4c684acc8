package answer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

// Writer has a model write answers. It is safe for concurrent use.
type Writer struct {
	config  Config
	client  *service.Client
	calls   *breaker.Breaker
	form    atomic.Int32 // of requests, as the service wants them
	settled atomic.Bool  // it has taken one in that form
}

// New checks the configuration; it does not call the service.
func New(config Config) (*Writer, error) {
	config, endpoint, models, err := config.complete()
	if err != nil {
		return nil, err
	}
	client := service.Client{Name: "language model", Settings: "answers", Stage: "answer", Prefix: "ANSWERS", Endpoint: endpoint, Model: config.Model, Key: config.APIKey}
	w := &Writer{config: config, client: client.Open()}
	w.calls = config.Breakers.For(breaker.ExternalAPI, Operation)
	w.calls.Probe(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, probeLimit)
		defer cancel()
		return w.client.Reach(ctx, models)
	})
	return w, nil
}

const probeLimit = 10 * time.Second

// Close ends idle connections. Calls under way go on.
func (w *Writer) Close() { w.client.Close() }

// End is how an answer ended.
type End struct {
	Refused bool // the passages do not answer the question, as the model says
	Cited   int  // statements that name a passage
	Uncited int  // statements that name none
	Cut     bool // it is longer than it may be

	Model         string // as it calls itself
	Input, Output int    // tokens; 0 if the service does not tell
}

// Write has the question answered. Each statement is told when it is whole; an error of tell
// ends the answer, and is returned. Other errors are a *[pipeline.Error], a *[breaker.Error] if
// the model was not asked, or the context's.
func (w *Writer) Write(ctx context.Context, q Question, tell func(Statement) error) (End, error) {
	most := w.config.MaxTokens
	if q.MaxTokens > 0 {
		most = min(most, q.MaxTokens)
	}
	messages, given := prompt(q, w.config.MaxPrompt)
	var r *reader
	var got ended
	var own error // of tell
	rules := breaker.Rules{Kind: pipeline.ReasonOf, Slow: w.config.Silence, Fails: func(err error) bool { return own == nil && away(err) },
		Repeat: func(err error) bool { return r.read == 0 && service.Hiccup(err) }}
	err := w.calls.By(rules).Retry(ctx, func(ctx context.Context) (err error) {
		r = &reader{check: newChecker(q.Passages[:given]), most: most*bytesPerToken + longestHead, tell: func(s Statement) error {
			own = tell(s)
			return own
		}}
		got, err = w.ask(ctx, messages, most, r)
		return err
	})
	if own != nil {
		return End{}, own
	}
	if err != nil {
		return End{}, err
	}
	return End{Refused: r.refused || got.refused && r.told == 0, Cited: r.cited, Uncited: r.told - r.cited, Cut: r.cut || got.cut,
		Model: got.model, Input: got.input, Output: got.output}, nil
}

// An answer that goes on, whatever the service was told, is read so far: no word of any language
// has more bytes a token than this on average.
const (
	bytesPerToken = 16
	longestHead   = 4 << 10
)

// away tells whether a failure says that the service cannot answer anybody. One that refuses
// requests, or limits them, is there.
func away(err error) bool {
	status, ok := errors.AsType[*service.StatusError](err)
	return !ok || status.Code >= http.StatusInternalServerError
}

// request has the fields of all forms.
type request struct {
	Model               string         `json:"model"`
	Messages            []message      `json:"messages"`
	Stream              bool           `json:"stream"`
	StreamOptions       *streamOptions `json:"stream_options,omitempty"`
	MaxTokens           int            `json:"max_tokens,omitempty"`
	MaxCompletionTokens int            `json:"max_completion_tokens,omitempty"`
	Temperature         float64        `json:"temperature,omitempty"`
}

type streamOptions struct {
	IncludeUsage bool `json:"include_usage"`
}

// temperature keeps models that may choose their words to those of the passages.
const temperature = 0.2

// requests are the forms that services take, the usual one first. Newer models of OpenAI refuse
// max_tokens and temperatures; some servers know nothing of usage, and some do not stream.
var requests = []func(r request, most int) request{
	func(r request, most int) request {
		r.Stream, r.StreamOptions, r.MaxTokens, r.Temperature = true, &streamOptions{true}, most, temperature
		return r
	},
	func(r request, most int) request {
		r.Stream, r.StreamOptions, r.MaxCompletionTokens = true, &streamOptions{true}, most
		return r
	},
	func(r request, most int) request { r.Stream, r.MaxTokens = true, most; return r },
	func(r request, most int) request { r.MaxTokens = most; return r },
}

// ask sends the messages, in another form if the service refuses the first one that it gets.
func (w *Writer) ask(ctx context.Context, messages []message, most int, r *reader) (ended, error) {
	settled := w.settled.Load()
	for form := w.form.Load(); ; form++ {
		body, err := json.Marshal(requests[form](request{Model: w.config.Model, Messages: messages}, most))
		if err != nil {
			return ended{}, fmt.Errorf("encode request: %w", err)
		}
		got, err := w.send(ctx, body, r)
		status, refused := errors.AsType[*service.StatusError](err)
		refused = refused && (status.Code == http.StatusBadRequest || status.Code == http.StatusUnprocessableEntity)
		switch {
		case err == nil:
			w.form.Store(form)
			w.settled.Store(true)
			return got, nil
		case !refused:
			return ended{}, err
		case settled || int(form) == len(requests)-1:
			return ended{}, w.client.Error("REJECTED", status, "rejected the request with status %d. Check whether answers.max_prompt_bytes exceeds the model's context window.", status.Code)
		}
	}
}

// errSilent ends a request whose answer does not go on.
var errSilent = fmt.Errorf("the LLM stream hit the idle timeout: %w", context.DeadlineExceeded)

// send sends one request and reads the answer.
func (w *Writer) send(parent context.Context, body []byte, r *reader) (ended, error) {
	ctx, cancel := context.WithTimeout(parent, w.config.Timeout)
	defer cancel()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	watchdog := time.AfterFunc(w.config.Silence, func() { stop(errSilent) })
	defer watchdog.Stop()
	resp, err := w.client.Send(parent, ctx, body)
	if err != nil {
		return ended{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	s := stream{client: w.client, reader: r, more: func(d time.Duration) { watchdog.Reset(min(d, w.config.Silence)) }, silence: w.config.Silence}
	err = s.read(resp)
	if s.broken != nil && s.finish == "" {
		return ended{}, w.client.Broken(parent, ctx, s.broken)
	}
	if err == nil || errors.Is(err, errEnough) {
		err = nil
		if !r.refused && !r.cut {
			err = r.end()
		}
		if errors.Is(err, errEnough) {
			err = nil
		}
	}
	return s.ended, err
}
