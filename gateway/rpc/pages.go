package rpc

import (
	"encoding/base64"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
)

// DefaultPage is the size of a page if the request sets none.
const DefaultPage = 50

// PageLimit returns the requested page size, or the default.
func PageLimit(asked int32) int {
	if asked <= 0 {
		return DefaultPage
	}
	return int(asked)
}

// PageToken encodes a position in the list that list identifies. It is empty at the end.
func PageToken(after string, list ...string) string {
	if after == "" {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString([]byte(strings.Join(append(list, after), "\x00")))
}

// ParsePageToken reads a page token of the same list.
func ParsePageToken(token string, list ...string) (string, error) {
	if token == "" {
		return "", nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(token)
	after, ok := strings.CutPrefix(string(raw), strings.Join(list, "\x00")+"\x00")
	if err != nil || !ok || after == "" {
		return "", InvalidPageToken()
	}
	return after, nil
}

// InvalidPageToken is the error for a page token that is malformed, or belongs to another list.
func InvalidPageToken() error {
	return Invalid(apierror.ReasonPageTokenInvalid, "page_token",
		"The page token is invalid for this list. Start again without a page token.")
}
