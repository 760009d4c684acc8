package service

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
)

func TestM6_ErrorsTellAWrongURLFromAnUnknownModel(t *testing.T) {
	const unknownModel, wrongPath = `does not have the model "small"`, "llm.url, which for most services ends in /v1"
	client := &Client{Key: Secret(""), Name: "language model", Settings: "llm", Prefix: "ANSWERS", Model: "small"}

	for _, c := range []struct {
		name   string
		status int
		body   string
		reason string
		advice string
	}{
		{"model in the message", 404, `{"error":{"message":"model 'small' not found"}}`, "NOT_FOUND", unknownModel},
		{"model in a plain error", 404, `{"error":"model 'small' not found"}`, "NOT_FOUND", unknownModel},
		{"deployment in the code", 404, `{"error":{"code":"DeploymentNotFound"}}`, "NOT_FOUND", unknownModel},
		{"unknown path", 404, "404 page not found", "NOT_FOUND", wrongPath},
		{"unknown path in JSON", 404, `{"detail":"Not Found"}`, "NOT_FOUND", wrongPath},
		{"web page", 405, "<html></html>", "REJECTED", wrongPath},
		{"redirect", 308, "", "REJECTED", "Set llm.url to the final URL"},
	} {
		err := client.statusError(&http.Response{StatusCode: c.status, Body: io.NopCloser(strings.NewReader(c.body))})

		got, ok := errors.AsType[*pipeline.Error](err)
		if !ok || got.Reason != "ANSWERS_"+c.reason || !strings.Contains(got.Message, c.advice) {
			t.Errorf("%s: got %v, want %s with %q", c.name, err, c.reason, c.advice)
		}
	}
}
