package llm

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline/service"
)

// tuning is what the client adds to a request by its own choice. Nobody has configured it, so a service that rejects it
// gets the request again without.
type tuning struct {
	maxTokens    int
	lowEffort    bool
	cacheControl bool // overrides whether the service caches the prompt
	thinkingOff  thinkingOff
}

// thinkingOff is a way to send the effort "none" to Anthropic. Each of its models takes another, so they are tried in
// this order.
type thinkingOff uint8

const (
	offDisabled     thinkingOff = iota
	offBetweenTools             // Sonnet 5.5
	offLowEffort                // the least for a model that always thinks, such as Opus 5.5
)

// refusedTuning is what a service has rejected.
type refusedTuning struct {
	tokensAbove  int // 0: no limit was rejected
	windowBelow  int // the context window has fewer tokens; 0: unknown
	lowEffort    bool
	cacheControl bool
	thinkingOff  thinkingOff // the first that was not rejected
	expires      time.Time
}

// refusalTTL ends a refusal, because an alias can move to another model, and an account's limits change.
const refusalTTL = time.Hour

// tuneAndSend sends a request with as much tuning as the service accepts.
func (c *Client) tuneAndSend(ctx context.Context, req Request, r *reader) (outcome, error) {
	refused := refusedTuning{expires: time.Now().Add(refusalTTL)}
	if known := c.refused.Load(); known != nil && time.Now().Before(known.expires) {
		refused = *known
	}
	before := refused

	req.tuning = tuning{
		maxTokens:    req.MaxTokens,
		lowEffort:    req.Auxiliary && c.canThinkLess() && !refused.lowEffort,
		cacheControl: c.needsCacheControl(req) && !refused.cacheControl,
		thinkingOff:  refused.thinkingOff,
	}
	if refused.tokensAbove > 0 {
		req.maxTokens = min(req.maxTokens, max(refused.tokensAbove, c.Config.MaxTokens))
	}
	if refused.windowBelow > 0 {
		room := refused.windowBelow - req.EstimateTokens()
		for req.maxTokens >= room && req.maxTokens > c.minTokens(req) {
			req.maxTokens = max(req.maxTokens/2, c.minTokens(req))
		}
	}

	for {
		got, err := c.negotiateAndSend(ctx, req, r)
		if err == nil && refused != before {
			c.refused.Store(&refused)
		}

		status, ok := errors.AsType[*service.StatusError](err)
		if !ok || r.read > 0 || !mayRejectTuning(status) {
			return got, err
		}
		next := c.reduceTuning(req, status)
		if next == req.tuning {
			return got, err
		}

		refused.lowEffort = refused.lowEffort || next.lowEffort != req.lowEffort
		refused.cacheControl = refused.cacheControl || next.cacheControl != req.cacheControl
		refused.thinkingOff = next.thinkingOff
		if status.ContextOverflow {
			refused.noteOverflow(req)
		} else if next.maxTokens < req.maxTokens {
			refused.tokensAbove = next.maxTokens
		}
		req.tuning = next
	}
}

// noteOverflow bounds the context window by a request that has exceeded it. Tenants share what is learned here, so it
// counts the most tokens that a text can have, one for each byte, and learns nothing from images.
func (r *refusedTuning) noteOverflow(req Request) {
	if imageTokens, _ := req.imageSizes(); imageTokens > 0 {
		return
	}

	bound := req.EstimateTokens()*usualBytesPerToken + req.maxTokens
	if r.windowBelow == 0 || bound < r.windowBelow {
		r.windowBelow = bound
	}
}

// mayRejectTuning reports whether a request may pass with less tuning. Services compare the output limit with the
// model's, with its context window, and with the account's rate limit or credit, each with a status of its own.
func mayRejectTuning(status *service.StatusError) bool {
	switch status.Code {
	case http.StatusPaymentRequired, http.StatusRequestEntityTooLarge, http.StatusRequestedRangeNotSatisfiable:
		return true
	}
	return status.TooLarge || status.ContextOverflow || isBadRequest(status) && !isFiltered(status)
}

// reduceTuning gives up the part that a rejection names, or all if it names nothing.
func (c *Client) reduceTuning(req Request, status *service.StatusError) tuning {
	said := strings.ToLower(status.Param + " " + status.Message)
	blamesEffort := strings.Contains(said, "effort") || strings.Contains(said, "think")
	blamesLimit := status.ContextOverflow || status.TooLarge || strings.Contains(said, "tokens")

	t := req.tuning
	switch {
	case t.cacheControl && strings.Contains(said, "cache"):
		t.cacheControl = false
	case t.lowEffort && blamesEffort:
		t.lowEffort = false
	case c.Config.Provider == Anthropic && c.Config.ReasoningEffort == "none" && blamesEffort:
		t.thinkingOff = min(t.thinkingOff+1, offLowEffort)
	case t.maxTokens > c.minTokens(req) && blamesLimit:
		t.maxTokens = max(t.maxTokens/2, c.minTokens(req))
	case !status.ContextOverflow && status.Param == "":
		t = tuning{maxTokens: min(t.maxTokens, c.Config.MaxTokens), thinkingOff: t.thinkingOff}
	}
	return t
}

// needsCacheControl reports whether the service's default for caching does not suit a request. A write to the cache
// costs a quarter more than plain input.
func (c *Client) needsCacheControl(req Request) bool {
	if c.Config.Provider == Anthropic { // it caches only on request
		return req.Continues
	}
	return !req.Continues && c.Config.chargesForCaching()
}

// effort returns the reasoning effort to send, or "".
func (t tuning) effort(c Config) string {
	if t.lowEffort {
		return "low"
	}
	return c.ReasoningEffort
}
