package slackbot

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/slack-go/slack"
)

// messagePage is a response of conversations.replies or conversations.history.
type messagePage struct {
	slack.SlackResponse
	Messages []*message `json:"messages"`
}

// listMessages calls one of those methods without the library, see [message]. It returns the library's errors.
func (b *Bot) listMessages(ctx context.Context, method string, form url.Values) (page messagePage, err error) {
	address := strings.TrimRight(b.cfg.SlackURL, "/") + "/" + method

	err = b.retry(ctx, func() error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, strings.NewReader(form.Encode()))
		if err != nil {
			return err
		}
		request.Header.Set("Authorization", "Bearer "+b.cfg.BotToken)
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")

		response, err := b.slackHTTP.Do(request)
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()

		page, err = readPage(response)
		return err
	})
	return page, err
}

func readPage(response *http.Response) (page messagePage, _ error) {
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusTooManyRequests:
		seconds, _ := strconv.Atoi(response.Header.Get("Retry-After")) // a retry waits at least one
		return page, &slack.RateLimitedError{RetryAfter: time.Duration(seconds) * time.Second}
	default:
		return page, slack.StatusCodeError{Code: response.StatusCode, Status: response.Status}
	}

	if err := json.NewDecoder(response.Body).Decode(&page); err != nil {
		return page, fmt.Errorf("read messages: %w", err)
	}
	return page, page.Err()
}
