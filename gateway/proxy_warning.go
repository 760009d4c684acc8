package gateway

import (
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"
)

// proxyWarningInterval keeps clients from filling the log, since any of them can send X-Forwarded-For.
const proxyWarningInterval = time.Hour

// proxyWarning tells the operator of a proxy that is missing from the trusted ones. The zero value is ready.
type proxyWarning struct {
	next atomic.Int64 // the earliest time of the next warning, in Unix seconds
}

// warn logs that peer has forwarded a request, unless there was a warning recently.
func (w *proxyWarning) warn(log *slog.Logger, peer netip.Addr) {
	now, next := time.Now(), w.next.Load()
	if now.Unix() < next || !w.next.CompareAndSwap(next, now.Add(proxyWarningInterval).Unix()) {
		return
	}

	log.Warn("ignoring X-Forwarded-For from an untrusted address; if it is your proxy, add it to trusted_proxies, "+
		"or all its clients share one address in rate limits and the audit log", "peer", peer.String())
}
