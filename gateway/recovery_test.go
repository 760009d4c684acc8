package gateway_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/gateway"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestANodeThatCannotWriteIsOnlyReadyForReading_O2(t *testing.T) {
	env := start(t, func(c *gateway.Config) { c.Writable = func() error { return errors.New("no writes") } })
	for query, ready := range map[string]bool{"": false, "?for=writing": false, "?for=reading": true} {
		res, body := env.do(http.MethodGet, "/ready"+query, "")
		if (res.StatusCode == http.StatusOK) != ready || strings.Contains(body, "no writes") == ready {
			t.Errorf("/ready%s: %s %s", query, res.Status, body)
		}
	}
}

func TestOperatorsResumeAClusterAndAcknowledgeARewind_O2(t *testing.T) {
	_, s, c := startCluster(t)
	if got, err := c.ResumeCluster(
		t.Context(),
		&v1.ResumeClusterRequest{},
	); err != nil || !got.GetResumed() ||
		s.last() != "resume" {
		t.Errorf("%v, %v, asked %q", got, err, s.last())
	}
	if got, err := c.AcknowledgeRewind(
		t.Context(),
		&v1.AcknowledgeRewindRequest{},
	); err != nil || got.GetReportCount() != 2 ||
		s.last() != "acknowledge" {
		t.Errorf("%v, %v, asked %q", got, err, s.last())
	}
}
