package client

import (
	"net/http"

	"connectrpc.com/connect/v2/connecthttp"

	"granary.dev/granary/client/bodylimit"
)

// responseChecker is an HTTP client that reads what Connect ignores in a response: a proxy's rejection, and warnings.
type responseChecker struct {
	next      connecthttp.HTTPClient
	onWarning func(string) // may be nil
}

// Do implements connecthttp.HTTPClient.
func (c responseChecker) Do(request *http.Request) (*http.Response, error) {
	response, err := c.next.Do(request)
	if err != nil {
		return nil, err
	}
	if err := bodylimit.Check(response); err != nil {
		return nil, err
	}

	if c.onWarning != nil {
		for _, warning := range ParseWarnings(response.Header) {
			c.onWarning(warning)
		}
	}
	return response, nil
}
