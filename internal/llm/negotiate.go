package llm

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

// api is a protocol of LLM services.
type api struct {
	name   string
	client *service.Client
	// variants are the forms of a request, the most common first. Each service takes some of them.
	variants []variant
	encode   func(c Config, v variant, req Request) any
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
	anthropicVersion    string
}

// clientFor returns the client that sends the headers of a variant.
func (a *api) clientFor(v variant) *service.Client {
	client := *a.client
	if v.anthropicVersion != "" {
		client.Header = map[string]string{"Anthropic-Version": v.anthropicVersion}
	}
	return &client
}

// negotiateAndSend sends a request to the API that the service needs.
func (c *Client) negotiateAndSend(ctx context.Context, req Request, r *reader) (outcome, error) {
	switch c.Config.Provider {
	case Ollama:
		return c.sendToOllama(ctx, req, r)
	case Anthropic:
		return c.negotiateVariant(ctx, c.messages, req, r)
	default:
		return c.sendToOpenAI(ctx, req, r)
	}
}

// sendToOpenAI sends a request to the Chat Completions API, or to the Responses API if the model takes it
// only there. OpenAI's reasoning models do so with tools.
func (c *Client) sendToOpenAI(ctx context.Context, req Request, r *reader) (outcome, error) {
	needsResponses := &c.textNeedsResponses
	if len(req.Tools) > 0 {
		needsResponses = &c.toolsNeedResponses
	}

	if needsResponses.Load() {
		got, err := c.negotiateVariant(ctx, c.responses, req, r)
		if !isMissingEndpoint(err) {
			return got, err
		}
		needsResponses.Store(false) // the service has changed
	}

	got, chatErr := c.negotiateVariant(ctx, c.chat, req, r)
	status, ok := errors.AsType[*service.StatusError](chatErr)
	if !ok || !mayNeedResponses(req, status) {
		return got, chatErr
	}

	got, err := c.negotiateVariant(ctx, c.responses, req, r)
	switch {
	case err == nil:
		needsResponses.Store(true)
		c.Config.Log.InfoContext(ctx, "the language model needs the Responses API", "cause", status)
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
func mayNeedResponses(req Request, status *service.StatusError) bool {
	if status.NeedsResponsesAPI {
		return true
	}
	return len(req.Tools) > 0 && isBadRequest(status) && !status.ContextOverflow && !isFiltered(status)
}

// negotiateVariant sends a request to one API. It tries the next variant after a rejection, until a request
// has succeeded. After that it does so only if the service names an unsupported parameter, as when
// an alias has moved to another model.
func (c *Client) negotiateVariant(ctx context.Context, to *api, req Request, r *reader) (outcome, error) {
	settled, first := to.accepted.Load(), int(to.variant.Load())
	var rejection *service.StatusError // of the previous variant

	for tried := 0; ; tried++ {
		index := (first + tried) % len(to.variants)
		body, err := json.Marshal(to.encode(c.Config, to.variants[index], req))
		if err != nil {
			return outcome{}, fmt.Errorf("encode request: %w", err)
		}

		began := time.Now()
		got, err := c.send(ctx, to, to.variants[index], body, r)
		got.maxTokens = req.maxTokens
		if got.accepted {
			c.noteThinking(got, r.text.String())

			images, imageBytes := req.imageSizes()
			call := usageOf(got, estimateTokens(len(body)-imageBytes)+images, r.read, req.maxTokens)
			req.Usage.add(call)
			if c.Config.OnCall != nil {
				c.Config.OnCall(ctx, began, call)
			}
		}
		if err == nil {
			to.variant.Store(int32(index))
			to.accepted.Store(true)
			if rejection != nil {
				c.Config.Log.InfoContext(ctx, "the language model needs other request parameters",
					"api", to.name, "parameters", fmt.Sprintf("%+v", to.variants[index]), "cause", rejection)
			}
			return got, nil
		}

		status, ok := errors.AsType[*service.StatusError](err)
		if !ok || !isBadRequest(status) {
			return outcome{}, err
		}
		if err := c.explainRejection(to, status); err != nil {
			return outcome{}, err
		}

		isLast := tried == len(to.variants)-1
		if isLast || settled && !strings.Contains(status.Detail, "unsupported_") {
			return outcome{}, c.service.Error("REJECTED", status,
				"rejected the request with %v. %s", status, c.service.WhereToLook())
		}
		rejection = status
	}
}

// explainRejection returns the error for a rejection that no other variant avoids, or else nil.
func (c *Client) explainRejection(from *api, status *service.StatusError) error {
	switch {
	case isFiltered(status):
		return filteredError(c.service, status)
	case status.ContextOverflow:
		return c.service.Error("REJECTED", status,
			"has too small a context window for this question. Enlarge it, or lower %s.max_tokens.", c.service.Settings)
	case status.NeedsResponsesAPI && from == c.chat:
		return c.service.Error(
			"REJECTED",
			status,
			"takes this request only in the Responses API. Serve that API at %s.url, or set %[1]s.reasoning_effort to none.",
			c.service.Settings,
		)
	case strings.Contains(status.Message, "anthropic-workspace-id"):
		return c.service.Error("REJECTED", status,
			"needs an API key that belongs to one workspace. In Anthropic's console, create a key with that scope.")
	case c.Config.Temperature != nil && status.Param == "temperature":
		return c.service.Error("REJECTED", status, "rejected the temperature. Change or remove answers.temperature.")
	case c.Config.ReasoningEffort != "" && strings.HasPrefix(status.Param, "reasoning"):
		return c.service.Error("REJECTED", status,
			"rejected the reasoning effort. Change or remove %s.reasoning_effort.", c.service.Settings)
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
