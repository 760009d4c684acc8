package gateway

import "net/http"

// disableProxyBuffering tells nginx to pass each response on as it arrives. By default nginx holds back the events of a
// stream until its buffer is full, and writes large downloads to its disk, unencrypted. The header is on every response,
// so that no streaming route can lack it. nginx removes it.
func disableProxyBuffering(next http.Handler) http.Handler {
	no := []string{"no"} // shared, so that a request allocates nothing
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header()["X-Accel-Buffering"] = no
		next.ServeHTTP(w, r)
	})
}
