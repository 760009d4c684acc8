package inprocess

import (
	"encoding/json"
	"math"
	"net/http"
	"strconv"

	"granary.dev/granary/internal/domain/apierror"
)

// writeRefusal responds to a request whose body got no memory. The error has both the API's form and OpenAI's.
func writeRefusal(w http.ResponseWriter, refusal *apierror.Error) {
	w.Header().Del("Content-Length")
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(refusal.RetryAfter.Seconds()))))
	w.WriteHeader(http.StatusTooManyRequests)

	_ = json.NewEncoder(w).Encode(map[string]any{ // fails only if the client has gone
		"code":    "resource_exhausted",
		"message": refusal.Message,
		"error":   map[string]string{"type": "rate_limit_error", "code": refusal.Reason, "message": refusal.Message},
	})
}
