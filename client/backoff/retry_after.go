package backoff

import (
	"net/http"
	"strconv"
	"strings"
	"time"
)

// ParseRetryAfter returns the delay that a Retry-After header asks for, but at most limit. The value is a number
// of seconds or an HTTP date (RFC 9110, section 10.2.3). Some services send fractions of seconds, so these are
// accepted too. The result is 0 and false for any other value.
func ParseRetryAfter(value string, now time.Time, limit time.Duration) (time.Duration, bool) {
	value = strings.TrimSpace(value)

	if seconds, err := strconv.ParseFloat(value, 64); err == nil && seconds >= 0 {
		return time.Duration(min(seconds, limit.Seconds()) * float64(time.Second)), true
	}
	if at, err := http.ParseTime(value); err == nil {
		return min(max(at.Sub(now), 0), limit), true
	}
	return 0, false
}
