package gateway

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnUntrustedProxyIsLoggedOnceAnHour_H1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		g := &Gateway{log: slog.New(slog.NewTextHandler(&log, nil))}
		g.cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}
		forwarded := []string{"203.0.113.7"}

		g.clientAddress("10.1.0.1:4000", forwarded)
		g.clientAddress("10.2.0.1:4000", nil)
		if log.Len() > 0 {
			t.Fatalf("a trusted proxy or a direct client caused %s", &log)
		}

		for range 4 {
			g.clientAddress("10.2.0.1:4000", forwarded)
			time.Sleep(proxyWarningInterval / 2)
		}
		if strings.Count(log.String(), "peer=10.2.0.1") != 2 {
			t.Errorf("want two warnings in two hours, got\n%s", &log)
		}
	})
}
