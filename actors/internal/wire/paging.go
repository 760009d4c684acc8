package wire

import (
	"encoding/base64"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
)

// UnknownCursorError rejects a list cursor that names an unknown item.
func UnknownCursorError(name string) error {
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonPageTokenInvalid,
		"cannot list after %q: it is not in the list and was not recently deleted", name)
}

// FormatPageToken encodes the kind of a list and a position as an opaque page token.
func FormatPageToken(kind string, at int64) string {
	return base64.RawURLEncoding.EncodeToString([]byte(kind + strconv.FormatInt(at, 10)))
}

// ParsePageToken is the inverse of [FormatPageToken]. It rejects a token of another kind, and returns start
// for an empty one.
func ParsePageToken(token, kind string, start int64) (int64, bool) {
	if token == "" {
		return start, true
	}
	data, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || !strings.HasPrefix(string(data), kind) {
		return 0, false
	}
	n, err := strconv.ParseInt(string(data[len(kind):]), 10, 64)
	return n, err == nil && n >= 0
}

// PageTokenError rejects an invalid page token.
func PageTokenError() error {
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonPageTokenInvalid,
		"the page token is not valid for this list; start again without it")
}

// PageSize returns the requested page size, capped at limit. The default is 50.
func PageSize(requested int32, limit int) int {
	if requested <= 0 {
		return 50
	}
	return min(int(requested), limit)
}

// FormatNameToken returns the page token of a list that is ordered by name.
func FormatNameToken(name string) string {
	return base64.RawURLEncoding.EncodeToString([]byte("n" + name))
}

// ParseNameToken is the inverse of [FormatNameToken]. An empty token precedes all names.
func ParseNameToken(token string) (string, bool) {
	data, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(data) < 2 || data[0] != 'n' {
		return "", token == ""
	}
	return string(data[1:]), true
}
