package slack

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"regexp"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/httpapi"
)

// Slack recommends pages of 200, and allows 999 messages.
const (
	pageSize        = "200"
	messagePageSize = "999"
)

// quotable keeps anything but Slack's codes and scopes out of errors.
var quotable = regexp.MustCompile(`^[a-z_.:, ]{1,200}$`)

// inspect finds the failures that Slack reports with the status 200, and records the token's scopes.
func (s *source) inspect(resp *http.Response, body []byte) error {
	if scopes := resp.Header.Get("X-OAuth-Scopes"); scopes != "" {
		s.scopes.Store(&scopes)
	}

	var result struct {
		OK            bool
		Error, Needed string
	}
	if err := json.Unmarshal(body, &result); err != nil {
		return httpapi.Malformed(err)
	}
	if result.OK {
		return nil
	}
	if !quotable.MatchString(result.Error) {
		return httpapi.Malformed(nil)
	}

	switch code := result.Error; code {
	case "invalid_auth", "not_authed", "account_inactive", "token_revoked", "token_expired":
		return connector.SettingErrorf(connector.WrongCredentials, "token",
			"Slack rejected the token (%s); copy it from the app's page OAuth & Permissions", code)
	case "missing_scope":
		if !quotable.MatchString(result.Needed) {
			result.Needed = "a scope"
		}
		return scopeError(result.Needed)
	case "not_allowed_token_type":
		return connector.SettingErrorf(connector.MissingScope, "token",
			"Slack does not accept this type of token here; use the app's user token (xoxp-…)")
	case "no_permission", "access_denied", "team_access_not_granted", "missing_argument":
		return connector.SettingErrorf(connector.MissingScope, "token",
			"Slack denied the request (%s); install the app in one workspace, not in an organization", code)
	case "channel_not_found", "not_in_channel", "thread_not_found":
		return connector.Errorf(connector.Gone, "the app can no longer read the channel or thread (%s)", code)
	case "ratelimited":
		throttled := httpapi.StatusError(resp) // for Retry-After
		throttled.Kind = connector.Throttled
		throttled.Message = "Slack is limiting requests"
		return throttled
	}
	return connector.Errorf(connector.Unavailable, "Slack failed (%s)", result.Error)
}

func scopeError(scopes string) error {
	return connector.SettingErrorf(connector.MissingScope, "token",
		"the token lacks %s; add the scopes under OAuth & Permissions, and reinstall the app", scopes)
}

// page is a response of a method that lists something. Each method fills one of the lists.
type page[T any] struct {
	Channels, Members, Messages []T

	HasMore  bool `json:"has_more"`
	Metadata struct {
		NextCursor string `json:"next_cursor"`
	} `json:"response_metadata"`
}

func (p *page[T]) results() []T {
	switch {
	case p.Channels != nil:
		return p.Channels
	case p.Members != nil:
		return p.Members
	}
	return p.Messages
}

// errEnough ends [each] early, without an error.
var errEnough = errors.New("slack: no more results are needed")

// each calls visit for all results of a method. A short or empty page is not the last one unless it lacks a cursor.
func each[T any](ctx context.Context, s *source, method string, query url.Values, visit func(T) error) error {
	for pages := (httpapi.Pages{}); ; {
		var p page[T]
		if err := s.api.Get(ctx, "/"+method, query, &p); err != nil {
			return err
		}

		cursor := p.Metadata.NextCursor
		if p.results() == nil || p.HasMore && cursor == "" {
			return httpapi.Malformed(nil)
		}

		for _, result := range p.results() {
			if err := visit(result); errors.Is(err, errEnough) {
				return nil
			} else if err != nil {
				return err
			}
		}

		if cursor == "" {
			return nil
		}
		if err := pages.Visit(cursor); err != nil {
			return err
		}
		query.Set("cursor", cursor)
	}
}
