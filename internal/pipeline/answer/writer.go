package answer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

// Writer generates answers with an LLM. It is safe for concurrent use.
type Writer struct {
	config      Config
	client      *service.Client
	breaker     *breaker.Breaker
	retryDelays backoff.Exponential

	chat, responses *api
	ollama          *ollama
	// Whether the model needs the Responses API for requests with tools, and for those without.
	toolsNeedResponses, textNeedsResponses atomic.Bool

	style        atomic.Int32 // how the model marks its reasoning
	slowRewrites slowStreak
}

// New checks the configuration; it does not call the service.
func New(config Config) (*Writer, error) {
	config, err := config.complete()
	if err != nil {
		return nil, err
	}

	client := service.Client{
		Name:     "language model",
		Settings: config.settingsPrefix(),
		Stage:    "answer",
		Prefix:   "ANSWERS",
		Endpoint: config.BaseURL,
		Model:    config.Model,
		Key:      config.APIKey,

		TenantTransport: config.TenantTransport,
	}.Open()
	w := &Writer{
		config:      config,
		client:      client,
		breaker:     config.Breakers.For(breaker.ExternalAPI, Operation),
		retryDelays: backoff.Exponential{Initial: firstRetryDelay, Max: maxRetryDelay},
		chat:        newChatAPI(client),
		responses:   newResponsesAPI(client),
		ollama:      newOllama(client),
	}

	// A tenant's model gets no probe, which would call an address of the tenant's choice for as long as that fails.
	if config.TenantTransport != nil {
		return w, nil
	}

	w.breaker.SetProbe(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return w.client.Reach(ctx, config.BaseURL+"/models")
	})
	return w, nil
}

const probeTimeout = 10 * time.Second

// Close closes idle connections. In-flight calls continue.
func (w *Writer) Close() { w.client.Close() }

// End describes how an answer ended.
type End struct {
	Refused   bool // the model says that the passages do not answer the question
	Partial   bool // it says so of at least a part of the question, in each of its calls
	Cited     int  // statements with a citation
	Uncited   int  // statements without one
	Truncated bool // the answer was truncated

	Unread int    // required passages that the model did not get
	Model  string // as reported by the service

	Images []int // the passages whose pictures the model got, numbered from 1

	Fallback      Fallback
	ImageFallback Fallback
}

// maxParts is the most calls in which the model reads required passages.
const maxParts = 10

// Budget returns how many bytes of passages the model reads in one call, and how many a question should require at most.
func (w *Writer) Budget() (prompt, required int) {
	const fullParts = 6 // leaves room for the passages' headers
	return w.config.MaxPrompt, fullParts * w.config.MaxPrompt
}

// Write generates an answer and passes each complete statement to emit. An error from emit stops
// the answer and is returned. Other errors are a *[pipeline.Error], a *[breaker.Error] if the
// model was not called, or the context's error.
//
// Required passages that exceed the prompt are read in parts, each of which adds its statements.
func (w *Writer) Write(ctx context.Context, q Question, emit func(Statement) error) (End, error) {
	q.Usage = cmp.Or(q.Usage, &Usage{})
	all := End{Refused: true, Partial: true}
	checker, limit, before := newFigureChecker(q), q.MaxTokens, q.Usage.Output
	images := newImagePicker(q, w.config.MaxImages)

	for parts := 1; ; parts++ {
		separate := all.Cited+all.Uncited > 0
		end, given, err := w.writePart(ctx, q, images, func(s Statement) error {
			s.Unsupported = checker.unsupported(s, q.offset)
			s.renumber(q.offset)
			if separate {
				s.startParagraph()
				separate = false
			}
			return emit(s)
		})
		if err != nil {
			return End{}, err
		}

		q.offset += given
		q.Passages = q.Passages[given:]
		q.Required -= given
		all = End{
			Refused:   all.Refused && end.Refused,
			Partial:   all.Partial && (end.Partial || end.Refused),
			Cited:     all.Cited + end.Cited,
			Uncited:   all.Uncited + end.Uncited,
			Truncated: all.Truncated || end.Truncated,
			Unread:    max(q.Required, 0),
			Model:     end.Model,
			Fallback:  cmp.Or(end.Fallback, all.Fallback),
		}
		q.MaxTokens = limit - int(q.Usage.Output-before)
		if all.Unread == 0 || parts == maxParts || limit > 0 && q.MaxTokens <= 0 || !q.Usage.allows(1) {
			all.Images = images.sent
			all.ImageFallback = w.reportImages(ctx, images)
			return all, nil
		}
	}
}

// builtPrompt is the prompt of one call.
type builtPrompt struct {
	mark     string
	maxBytes int
	messages []message
	given    int // how many of the first passages it holds
}

// writePart answers from the first passages, and returns their number. If the prompt exceeds the model's
// context window, it tries again without the optional passages, and then with half the prompt.
func (w *Writer) writePart(
	ctx context.Context,
	q Question,
	images *imagePicker,
	emit func(Statement) error,
) (End, int, error) {
	var overflow error
	var intended int // essential passages of the first prompt
	essential := len(q.Passages) - q.Optional

	for maxPrompt := w.config.MaxPrompt; ; {
		mark := newMark()
		messages, given := prompt(q, mark, maxPrompt)
		intended = max(intended, min(given, essential))
		hasOptional := given > essential

		call := builtPrompt{mark: mark, maxBytes: maxPrompt, messages: messages, given: given}
		end, given, err := w.writeWithImages(ctx, q, call, images, emit)
		if err == nil && overflow != nil {
			end.Fallback = w.reportFallback(ctx, shorterPrompt, overflow)
			// The next part has the required passages that did not fit, but not the others.
			end.Fallback.Partial = q.Required <= given && given < intended
		}

		if exceedsContext(err) && hasOptional {
			q.Passages, overflow = q.Passages[:essential], err
			continue
		}

		maxPrompt = min(maxPrompt, len(messages[len(messages)-1].Content))
		if !exceedsContext(err) || maxPrompt <= minPromptLimit {
			return end, given, err
		}
		maxPrompt = max(maxPrompt/2, minPromptLimit)
		overflow = err
	}
}

// exceedsContext reports whether the service rejected a prompt as too long.
func exceedsContext(err error) bool {
	status, ok := errors.AsType[*service.StatusError](err)
	return ok && status.ContextOverflow
}

// write answers from a prompt.
func (w *Writer) write(ctx context.Context, q Question, built builtPrompt, emit func(Statement) error) (End, error) {
	maxTokens := w.config.MaxTokens
	if q.MaxTokens > 0 {
		maxTokens = min(maxTokens, q.MaxTokens)
	}
	var r *reader
	var got outcome
	var emitErr error // returned by emit

	// A failure that images may cause is no outage, and the retry is the call without them.
	blamesImages := func(err error) bool { return q.hasImages && mayAnswerWithoutImages(err) }
	rules := breaker.Rules{
		Kind:      pipeline.ReasonOf,
		Slow:      w.config.IdleTimeout,
		IsFailure: func(err error) bool { return emitErr == nil && isOutage(err) && !blamesImages(err) },
	}
	// Statements that the caller has received cannot be taken back.
	canRepeat := func(err error) bool { return !blamesImages(err) && (r.read == 0 || errors.Is(err, errEmptyReply)) }
	err := w.retry(ctx, rules, canRepeat, func(ctx context.Context) (err error) {
		r = &reader{
			mark:     built.mark,
			style:    style(w.style.Load()),
			check:    newChecker(q.Passages[:built.given]),
			maxBytes: maxTokens*bytesPerToken + maxHeadBytes,
			emit: func(s Statement) error {
				emitErr = emit(s)
				return emitErr
			},
		}
		got, err = w.negotiateAndSend(ctx, request{Messages: built.messages}, maxTokens, r, q.Usage)
		return err
	})
	if emitErr != nil {
		return End{}, emitErr
	}
	if r != nil && r.echoed { // the answer had ended before the limit
		r.truncated, got.truncated = false, false
	}
	if err := w.conclude(r, got, maxTokens, err); err != nil {
		return End{}, err
	}
	return End{
		Refused:   r.refused || got.refused && r.emitted == 0,
		Partial:   r.partial,
		Cited:     r.cited,
		Uncited:   r.emitted - r.cited,
		Truncated: r.truncated || got.truncated,
		Model:     got.model,
	}, nil
}

// conclude learns the model's style from an answer, and returns an error if there is no usable answer.
// r is nil if the model was not called.
func (w *Writer) conclude(r *reader, got outcome, maxTokens int, err error) error {
	truncated := err == nil && (r.truncated || got.truncated)
	switch {
	case r != nil && r.untagged:
		w.style.Store(int32(styleUntagged))
	case err == nil && !truncated && !r.refused && !w.style.CompareAndSwap(int32(styleUntagged), int32(styleUnknown)):
		w.style.Store(int32(stylePlain))
	}
	switch {
	case errors.Is(err, errLateTag):
		return w.client.Error("REASONING", err,
			"sent its reasoning as the answer. Discard this answer and ask again: its reasoning is now filtered.")
	case truncated && r.emitted == 0 && !r.refused:
		return w.client.Error(
			"OUT_OF_TOKENS",
			errNoOutage,
			"used all %d output tokens before it answered, probably on reasoning. Raise %s.max_tokens, and the request's max_tokens if it is lower.",
			maxTokens,
			w.client.Settings,
		)
	}
	return err
}

// The read limit for a service that ignores the token limit. No language averages more bytes per
// token than this.
const (
	bytesPerToken = 16
	maxHeadBytes  = 4 << 10
)

// isOutage reports whether an error means that the service is unavailable. A service that rejects
// or rate-limits requests is available.
func isOutage(err error) bool {
	if errors.Is(err, errNoOutage) || errors.Is(err, errLateTag) || errors.Is(err, errEmptyReply) ||
		exceedsContext(err) {
		return false
	}
	status, ok := errors.AsType[*service.StatusError](err)
	return !ok || status.Code >= http.StatusInternalServerError
}

// errIdleTimeout cancels a request whose response has stalled.
var errIdleTimeout = fmt.Errorf("the LLM stream hit the idle timeout: %w", context.DeadlineExceeded)

// send sends one request and reads the answer.
func (w *Writer) send(parent context.Context, to *api, body []byte, r *reader) (outcome, error) {
	ctx, cancel := context.WithTimeout(parent, w.config.Timeout)
	defer cancel()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	watchdog := time.AfterFunc(w.config.IdleTimeout, func() { stop(errIdleTimeout) })
	defer watchdog.Stop()
	resp, err := to.client.Send(parent, ctx, body)
	if err != nil {
		return outcome{accepted: ctx.Err() != nil}, err // a service works on a request that is abandoned
	}
	defer func() { _ = resp.Body.Close() }()
	s := stream{
		client:      w.client,
		decode:      to.decode,
		reader:      r,
		resetIdle:   func(d time.Duration) { watchdog.Reset(min(d, w.config.IdleTimeout)) },
		idleTimeout: w.config.IdleTimeout,
	}
	s.accepted = true
	err = s.read(resp)
	if r.refused { // that is the whole answer, however the stream has ended
		return s.outcome, nil
	}
	if s.broken != nil && s.finish == "" {
		return s.outcome, w.client.TransportError(parent, ctx, s.broken)
	}
	if err == nil || errors.Is(err, errStop) {
		err = nil
		onlyReasoning := s.truncated && !r.begun && style(w.style.Load()) == styleUntagged && r.style == styleUntagged
		if (!r.truncated || !r.begun) && !onlyReasoning {
			err = r.end()
		}
		if errors.Is(err, errStop) {
			err = nil
		}
	}
	if err == nil && s.isEmpty() {
		return s.outcome, w.client.Error("EMPTY_REPLY", errEmptyReply, "sent an empty reply.")
	}
	return s.outcome, err
}
