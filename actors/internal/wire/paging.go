package wire

import (
	"encoding/base64"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/kb"
)

// UnknownCursorError refuses to go on after something that nobody remembers.
func UnknownCursorError(name string) error {
	return kb.Errorf(kb.CodeInvalidArgument, kb.ReasonPageTokenInvalid, "%q is not in the list, nor was it a short time ago", name)
}

// Page tokens are opaque to clients: kind and position, encoded.

func FormatPageToken(kind string, at int64) string {
	return base64.RawURLEncoding.EncodeToString([]byte(kind + strconv.FormatInt(at, 10)))
}

func ParsePageToken(token, kind string) (int64, bool) {
	data, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || !strings.HasPrefix(string(data), kind) {
		return 0, false
	}
	n, err := strconv.ParseInt(string(data[len(kind):]), 10, 64)
	return n, err == nil && n >= 0
}

func PageTokenError() error {
	return kb.Errorf(kb.CodeInvalidArgument, kb.ReasonPageTokenInvalid, "the page token is not one of this list")
}

func PageSize(asked int32, most int) int {
	if asked <= 0 {
		return 50
	}
	return min(int(asked), most)
}

// Lists that are ordered by name continue after a name.

func FormatNameToken(name string) string {
	return base64.RawURLEncoding.EncodeToString([]byte("n" + name))
}

func ParseNameToken(token string) (string, bool) {
	data, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(data) < 2 || data[0] != 'n' {
		return "", false
	}
	return string(data[1:]), true
}
