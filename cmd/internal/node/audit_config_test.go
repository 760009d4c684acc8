package node

import (
	"errors"
	"testing"
	"time"
)

func TestSettingsOfTheAuditThatMeanNothingAreRefused_I1(t *testing.T) {
	for _, c := range []struct {
		audit AuditConfig
		good  bool
	}{
		{AuditConfig{}, true},
		{AuditConfig{Keep: 9600 * time.Hour, MaxBacklogBytes: 16 << 20}, true},
		{AuditConfig{Keep: 24*time.Hour - 1}, false},
		{AuditConfig{Keep: -time.Hour}, false},
		{AuditConfig{MaxBacklogBytes: 16<<20 - 1}, false},
		{AuditConfig{MaxBacklogBytes: -1}, false},
		{AuditConfig{CheckpointEvery: -1}, false},
	} {
		out := &Completed{Config: Config{Audit: c.audit}}
		if err := out.checkAudit(); (err == nil) != c.good || err != nil && !errors.Is(err, ErrConfig) {
			t.Errorf("%+v: %v", c.audit, err)
		}
	}
}

func TestATrustedProxyIsAnAddressOrARange_H1(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.1": "10.0.0.1/32", "fd00::1": "fd00::1/128", "10.0.0.0/8": "10.0.0.0/8", "proxy": "",
	} {
		var c Completed
		c.TrustedProxies = []string{text}
		if err := c.checkAudit(); (err != nil) != (want == "") || err == nil && c.proxies[0].String() != want {
			t.Errorf("%s: got %v, %v", text, c.proxies, err)
		}
	}
}
