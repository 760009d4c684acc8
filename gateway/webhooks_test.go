package gateway_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A secret is returned only by the request that creates it, and by a repetition of that request.
func TestSecretsOfWebhooksAreShownWhenTheyAreMade_C1(t *testing.T) {
	env := start(t)
	var made *nodev1.CreateWebhook
	env.grains.setScript(func(_ context.Context, a grainCall) (proto.Message, error) {
		call := a.msg.(*nodev1.TenantCall)
		if made == nil {
			made = call.GetCreateWebhook() // the grain answers the second request as the first
		}
		return &nodev1.TenantReply{Result: &nodev1.TenantReply_Webhook{Webhook: &nodev1.WebhookRecord{
			Webhook: &v1.Webhook{Name: "webhooks/" + made.GetId()}, Salt: []byte("salt")}}}, nil
	})
	token := env.token("admin")
	const create, body = "/granary.v1.WebhookService/CreateWebhook", `{"webhook":{"url":"https://example.com/"},"requestId":"r"}`
	res, first := env.post(token, create, body)
	if want := `"secret":"whsec_acme/` + made.GetId() + `/salt"`; res.StatusCode != 200 ||
		!strings.Contains(strings.ReplaceAll(first, " ", ""), want) ||
		res.Header.Get("Cache-Control") != "no-store" {
		t.Errorf("%d %s %v, want %s", res.StatusCode, first, res.Header, want)
	}
	if _, again := env.post(token, create, body); strings.ReplaceAll(again, " ",
		"") != strings.ReplaceAll(first, " ", "") {
		t.Errorf("again: %s, was %s", again, first)
	}
	if _, read := env.post(
		token,
		"/granary.v1.WebhookService/GetWebhook",
		`{"name":"`+made.GetId()+`"}`,
	); strings.Contains(read, "whsec_") ||
		strings.Contains(read, "salt") {
		t.Errorf("read: %s", read)
	}
}
