package httpapi

import (
	"context"
	"encoding/base64"
)

// Basic returns a [Client.Authorize] for a user name and password.
func Basic(user, password string) func(context.Context) (string, error) {
	return constant("Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

// Bearer returns a [Client.Authorize] for a token that does not expire.
func Bearer(token string) func(context.Context) (string, error) { return constant("Bearer " + token) }

func constant(header string) func(context.Context) (string, error) {
	return func(context.Context) (string, error) { return header, nil }
}
