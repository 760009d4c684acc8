package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"sync"
	"time"

	"granary.dev/granary/internal/connector"
)

// OAuthError is the error response of a token endpoint (RFC 6749, section 5.2). Description may quote the request.
type OAuthError struct {
	Code        string `json:"error"`
	Description string `json:"error_description"`
}

// OAuth returns a [Client.Authorize] that gets access tokens from an endpoint, and renews them before they
// expire. form makes each request's parameters. explain may improve the error of a refusal.
func OAuth(
	cfg connector.Config,
	endpoint string,
	form func() (url.Values, error),
	explain func(*connector.Error, OAuthError),
) (func(context.Context) (string, error), error) {
	api, err := New(cfg, endpoint)
	if err != nil {
		return nil, err
	}
	api.Classify = func(e *connector.Error, _ *http.Response, body []byte) {
		var refusal OAuthError
		if json.Unmarshal(body, &refusal) == nil && refusal.Code != "" && e.Kind != connector.Throttled &&
			e.Kind != connector.Unavailable {
			e.Kind = connector.WrongCredentials
			explain(e, refusal)
		}
		e.Err = nil // the status is not that of the request which needed the token
	}
	return (&tokenSource{api: api, form: form}).authorize, nil
}

type tokenSource struct {
	api  *Client
	form func() (url.Values, error)

	mu      sync.Mutex
	header  string
	renewAt time.Time
}

func (s *tokenSource) authorize(ctx context.Context) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.renewAt) {
		return s.header, nil
	}
	form, err := s.form()
	if err != nil {
		return "", err
	}
	var token struct {
		AccessToken string `json:"access_token"`
		ExpiresIn   int    `json:"expires_in"`
	}
	if err := s.api.JSON(ctx, Request{
		Method: http.MethodPost,
		Body:   []byte(form.Encode()),
		Header: http.Header{"Content-Type": {"application/x-www-form-urlencoded"}},
	}, &token); err != nil {
		return "", err
	}
	if token.AccessToken == "" {
		return "", Malformed(nil)
	}
	s.header, s.renewAt = "Bearer "+token.AccessToken, time.Now().Add(time.Duration(token.ExpiresIn)*time.Second*3/4)
	return s.header, nil
}
