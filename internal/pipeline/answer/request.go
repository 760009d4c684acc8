package answer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/pipeline/service"
)

// request is what the model is asked, in any API.
type request struct {
	Messages []message
	Tools    []toolDefinition

	window int // the context window in tokens, for an API that can set it
}

// estimateTokens returns the approximate number of input tokens.
func (r request) estimateTokens() int {
	const envelopeBytes = 256  // the model's name and the options
	body, _ := json.Marshal(r) // sending reports the error

	size := len(body) + envelopeBytes
	for _, m := range r.Messages {
		for _, item := range m.items {
			size += len(item.raw)
		}
	}
	images, _ := r.imageSizes()
	return estimateTokens(size) + images
}

// api is a protocol of LLM services.
type api struct {
	name   string
	client *service.Client
	// variants are the forms of a request, the most common first. Each service takes some of them.
	variants []variant
	encode   func(c Config, v variant, req request, maxTokens int) any
	decode   func(s *stream, event []byte) error

	variant  atomic.Int32 // index of the variant to try first
	accepted atomic.Bool  // the service has accepted that variant
}

// variant says which optional parameters a request has.
type variant struct {
	stream              bool
	streamUsage         bool
	maxCompletionTokens bool // in place of max_tokens
	lowTemperature      bool // unless one is configured
}

// negotiateAndSend sends a request to the API that the service needs.
func (w *Writer) negotiateAndSend(
	ctx context.Context,
	req request,
	maxTokens int,
	r *reader,
	used *Usage,
) (outcome, error) {
	if w.config.Provider == Ollama {
		return w.sendToOllama(ctx, req, maxTokens, r, used)
	}
	return w.sendToOpenAI(ctx, req, maxTokens, r, used)
}

// sendToOpenAI sends a request to the Chat Completions API, or to the Responses API if the model takes it
// only there. OpenAI's reasoning models do so with tools.
func (w *Writer) sendToOpenAI(
	ctx context.Context,
	req request,
	maxTokens int,
	r *reader,
	used *Usage,
) (outcome, error) {
	needsResponses := &w.textNeedsResponses
	if len(req.Tools) > 0 {
		needsResponses = &w.toolsNeedResponses
	}

	if needsResponses.Load() {
		got, err := w.negotiateVariant(ctx, w.responses, req, maxTokens, r, used)
		if !isMissingEndpoint(err) {
			return got, err
		}
		needsResponses.Store(false) // the service has changed
	}

	got, chatErr := w.negotiateVariant(ctx, w.chat, req, maxTokens, r, used)
	status, ok := errors.AsType[*service.StatusError](chatErr)
	if !ok || !mayNeedResponses(req, status) {
		return got, chatErr
	}

	got, err := w.negotiateVariant(ctx, w.responses, req, maxTokens, r, used)
	switch {
	case err == nil:
		needsResponses.Store(true)
		w.config.Log.InfoContext(ctx, "the language model needs the Responses API", "cause", status)
		return got, nil
	case isMissingEndpoint(err):
		return outcome{}, chatErr
	case status.NeedsResponsesAPI, isRateLimit(err), ctx.Err() != nil:
		return got, err
	}
	return outcome{}, chatErr // the second API was only a guess
}

// mayNeedResponses reports whether the Responses API may take a request that Chat Completions has rejected.
// Proxies replace the message that says so.
func mayNeedResponses(req request, status *service.StatusError) bool {
	if status.NeedsResponsesAPI {
		return true
	}
	return len(req.Tools) > 0 && isBadRequest(status) && !status.ContextOverflow && !isFiltered(status)
}

// negotiateVariant sends a request to one API. It tries the next variant after a rejection, until a request
// has succeeded. After that it does so only if the service names an unsupported parameter, as when
// an alias has moved to another model.
func (w *Writer) negotiateVariant(
	ctx context.Context,
	to *api,
	req request,
	maxTokens int,
	r *reader,
	used *Usage,
) (outcome, error) {
	settled, first := to.accepted.Load(), int(to.variant.Load())
	var rejection *service.StatusError // of the previous variant

	for tried := 0; ; tried++ {
		index := (first + tried) % len(to.variants)
		body, err := json.Marshal(to.encode(w.config, to.variants[index], req, maxTokens))
		if err != nil {
			return outcome{}, fmt.Errorf("encode request: %w", err)
		}

		began := time.Now()
		got, err := w.send(ctx, to, body, r)
		if got.accepted {
			images, imageBytes := req.imageSizes()
			call := usageOf(got, estimateTokens(len(body)-imageBytes)+images, r.read, maxTokens)
			used.add(call)
			if w.config.OnCall != nil {
				w.config.OnCall(ctx, began, call)
			}
		}
		if err == nil {
			to.variant.Store(int32(index))
			to.accepted.Store(true)
			if rejection != nil {
				w.config.Log.InfoContext(ctx, "the language model needs other request parameters",
					"api", to.name, "parameters", fmt.Sprintf("%+v", to.variants[index]), "cause", rejection)
			}
			return got, nil
		}

		status, ok := errors.AsType[*service.StatusError](err)
		if !ok || !isBadRequest(status) {
			return outcome{}, err
		}
		if err := w.explainRejection(to, status); err != nil {
			return outcome{}, err
		}

		isLast := tried == len(to.variants)-1
		if isLast || settled && !strings.Contains(status.Detail, "unsupported_") {
			return outcome{}, w.client.Error(
				"REJECTED",
				status,
				"rejected the request with %v. If the prompt exceeds the model's context window, lower %s.max_prompt_bytes.",
				status,
				w.client.Settings,
			)
		}
		rejection = status
	}
}

// explainRejection returns the error for a rejection that no other variant avoids, or else nil.
func (w *Writer) explainRejection(from *api, status *service.StatusError) error {
	switch {
	case isFiltered(status):
		return filteredError(w.client, status)
	case status.ContextOverflow:
		return w.client.Error("REJECTED", status,
			"has too small a context window for this question. Enlarge it, or lower %s.max_tokens.", w.client.Settings)
	case status.NeedsResponsesAPI && from == w.chat:
		return w.client.Error(
			"REJECTED",
			status,
			"takes this request only in the Responses API. Serve that API at %s.url, or set %[1]s.reasoning_effort to none.",
			w.client.Settings,
		)
	case w.config.Temperature != nil && status.Param == "temperature":
		return w.client.Error("REJECTED", status, "rejected the temperature. Change or remove answers.temperature.")
	case w.config.ReasoningEffort != "" && strings.HasPrefix(status.Param, "reasoning"):
		return w.client.Error("REJECTED", status,
			"rejected the reasoning effort. Change or remove %s.reasoning_effort.", w.client.Settings)
	}
	return nil
}

// isBadRequest reports whether the service objects to the request itself, and not to the account.
func isBadRequest(status *service.StatusError) bool {
	if status.NoCredit || status.BadKey {
		return false
	}
	return status.Code == http.StatusBadRequest || status.Code == http.StatusUnprocessableEntity
}

func isFiltered(status *service.StatusError) bool {
	return strings.Contains(status.Detail, "content_filter") || strings.Contains(status.Detail, "content_policy")
}

func isMissingEndpoint(err error) bool {
	switch statusCode(err) {
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return true
	}
	return false
}

// statusCode returns the HTTP status that caused err, or 0.
func statusCode(err error) int {
	if status, ok := errors.AsType[*service.StatusError](err); ok {
		return status.Code
	}
	return 0
}
