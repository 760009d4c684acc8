package slackbot

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/slack-go/slack"

	"granary.dev/granary/client"
)

// maxFailures makes a call outlast about 15 seconds of errors.
const maxFailures = 8

// retry repeats a call of Slack's API after transient errors. It waits out rate limits until ctx ends.
func (b *Bot) retry(ctx context.Context, call func() error) error {
	for failures := 0; ; {
		err := call()
		if !isTransient(err) {
			return err
		}

		delay := client.Backoff(failures)
		if limit, isLimited := errors.AsType[*slack.RateLimitedError](err); isLimited {
			delay = max(limit.RetryAfter, time.Second)
		} else {
			failures++
		}
		if failures == maxFailures || b.cfg.Sleep(ctx, delay) != nil {
			return err
		}
	}
}

func isTransient(err error) bool {
	if refused, ok := errors.AsType[slack.SlackErrorResponse](err); ok {
		return slices.Contains([]string{
			"ratelimited", "rate_limited", "internal_error", "fatal_error", "service_unavailable", "request_timeout",
		}, refused.Err)
	}
	if status, ok := errors.AsType[slack.StatusCodeError](err); ok {
		return status.Code >= http.StatusInternalServerError || status.Code == http.StatusTooManyRequests
	}

	_, isRefusal := errors.AsType[refusal](err)
	return err != nil && !isRefusal
}
