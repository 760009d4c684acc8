package rpc

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect/v2"
)

// HeaderWarning is the response header for what a caller should know about a call that succeeded. It is a header because
// some released methods return an empty message.
const HeaderWarning = "Granary-Warning"

// HeaderWidening is the request header that says what becomes of a write that widens access: "warn", which is the
// default, or "refuse".
const HeaderWidening = "Granary-Widening"

// maxWarningBytes keeps a few warnings within the 4 KiB that nginx allows for all headers of a response by default.
const maxWarningBytes = 900

// Warn adds warnings to the response. It is not safe for concurrent use within one call.
func Warn(ctx context.Context, warnings ...string) {
	for _, warning := range warnings {
		if info, ok := connect.CallInfoForServerContext(ctx); ok {
			info.ResponseHeader().Add(HeaderWarning, encodeWarning(warning))
		}
	}
}

// DropWarnings removes the warnings that a call has added to its headers so far.
func DropWarnings(ctx context.Context) {
	if info, ok := connect.CallInfoForServerContext(ctx); ok {
		info.ResponseHeader().Delete(HeaderWarning)
	}
}

// encodeWarning percent-encodes what a header cannot hold, and commas, with which proxies join repeated headers.
func encodeWarning(warning string) string {
	var out strings.Builder
	for _, r := range warning {
		if out.Len() >= maxWarningBytes {
			return out.String() + "..."
		}

		if r >= ' ' && r <= '~' && r != '%' && r != ',' {
			out.WriteRune(r)
			continue
		}
		for _, b := range []byte(string(r)) {
			fmt.Fprintf(&out, "%%%02X", b)
		}
	}
	return out.String()
}
