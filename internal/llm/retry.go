package llm

import (
	"context"
	"errors"
	"net/http"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/pipeline/service"
)

// The delays and maxFailureRetries are those of OpenAI's SDK. A rate limit gets more retries, because a
// rejected request costs nothing and the limit is sure to end.
const (
	firstRetryDelay = 500 * time.Millisecond
	maxRetryDelay   = 8 * time.Second

	maxFailureRetries   = 2
	maxRateLimitRetries = 5
)

// retry calls the model through the circuit breaker, and repeats the call after a rate limit, overload or a
// brief failure, if canRepeat agrees. It holds no permit of the breaker while it waits.
func (c *Client) retry(
	ctx context.Context,
	rules breaker.Rules,
	canRepeat func(error) bool,
	call func(context.Context) error,
) error {
	// The breaker itself retries a broken connection, at once.
	rules.IsRetryable = func(err error) bool {
		return statusCode(err) == 0 && service.IsTransient(err) && canRepeat(err)
	}
	guarded := c.breaker.WithRules(rules)

	// To the caller, the retries are part of the wait for the first token.
	deadline := time.Now().Add(min(c.Config.retryTime, c.Config.Timeout))
	if callers, ok := ctx.Deadline(); ok && callers.Before(deadline) {
		deadline = callers
	}

	err := guarded.Retry(ctx, call)
	for retries := 0; retries < maxRetries(err) && canRepeat(err); retries++ {
		asked, _ := service.RetryAfter(err)
		delay := max(asked, backoff.EqualJitter(c.retryDelays.Delay(retries)))
		if delay >= time.Until(deadline) {
			break
		}

		c.Config.Log.InfoContext(ctx, "retrying a call of the language model", "delay", delay, "error", err)
		if err := ctxtime.Sleep(ctx, delay); err != nil {
			return err
		}

		next := guarded.Retry(ctx, call)
		if breaker.IsRejected(next) {
			break // the service's own error says more
		}
		err = next
	}
	return err
}

// maxRetries returns how often a call that failed with err is worth repeating.
func maxRetries(err error) int {
	switch code := statusCode(err); {
	case isRateLimit(err):
		return maxRateLimitRetries
	case ExceedsContext(err), isMissingEndpoint(err):
		return 0
	case code >= http.StatusInternalServerError, code == http.StatusRequestTimeout: // Anthropic's overload is 529
		return maxFailureRetries
	case errors.Is(err, errFailed), errors.Is(err, errEmptyReply):
		return maxFailureRetries
	}
	return 0
}

// isRateLimit reports whether err is a rate limit that waiting ends.
func isRateLimit(err error) bool {
	status, ok := errors.AsType[*service.StatusError](err)
	if !ok || status.Code != http.StatusTooManyRequests {
		return false
	}
	return !status.NoCredit && !status.TooLarge
}
