package doctor

import (
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/service"
)

func TestL3_AFindingGivesTheReasonInsteadOfReferringToDoctor(t *testing.T) {
	client := &service.Client{}
	status := &service.StatusError{Code: http.StatusForbidden, Message: "Region not supported"}

	var r Report
	r.Failed("", client.Error("UNAUTHORIZED", status, "denied access. %s", client.WhereToLook()))

	got := r.findings[0].GetMessage()
	if !strings.HasSuffix(got, status.Message) || strings.Contains(got, "granary doctor") {
		t.Errorf("the finding says %q", got)
	}
}
