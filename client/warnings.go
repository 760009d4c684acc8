package client

import (
	"net/http"
	"net/url"
	"strings"
)

// OnWarning passes the server's warnings to handle. A successful call has one if it may not have done what the caller
// meant, such as a revocation that matched nothing. handle may be called from several goroutines.
func OnWarning(handle func(warning string)) Option {
	return func(o *options) { o.onWarning = handle }
}

// ParseWarnings returns the warnings in the header of a response.
func ParseWarnings(header http.Header) (warnings []string) {
	// A proxy may join the values with commas, so the server percent-encodes those in a warning.
	for text := range strings.SplitSeq(strings.Join(header.Values("Granary-Warning"), ","), ",") {
		if decoded, err := url.PathUnescape(text); err == nil {
			text = decoded
		}
		if text = strings.TrimSpace(text); text != "" {
			warnings = append(warnings, text)
		}
	}
	return warnings
}
