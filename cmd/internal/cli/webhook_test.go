package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (f *fake) CreateWebhook(
	ctx context.Context,
	r *granaryv1.CreateWebhookRequest,
) (*granaryv1.CreateWebhookResponse, error) {
	return unary[*granaryv1.CreateWebhookResponse](ctx, f, r)
}

func (f *fake) GetWebhook(ctx context.Context, r *granaryv1.GetWebhookRequest) (*granaryv1.GetWebhookResponse, error) {
	return unary[*granaryv1.GetWebhookResponse](ctx, f, r)
}

func (f *fake) ListWebhooks(
	ctx context.Context,
	r *granaryv1.ListWebhooksRequest,
) (*granaryv1.ListWebhooksResponse, error) {
	return unary[*granaryv1.ListWebhooksResponse](ctx, f, r)
}

func (f *fake) UpdateWebhook(
	ctx context.Context,
	r *granaryv1.UpdateWebhookRequest,
) (*granaryv1.UpdateWebhookResponse, error) {
	return unary[*granaryv1.UpdateWebhookResponse](ctx, f, r)
}

func (f *fake) DeleteWebhook(ctx context.Context, r *granaryv1.DeleteWebhookRequest) (*emptypb.Empty, error) {
	return unary[*emptypb.Empty](ctx, f, r)
}

func (f *fake) RotateWebhookSecret(
	ctx context.Context,
	r *granaryv1.RotateWebhookSecretRequest,
) (*granaryv1.RotateWebhookSecretResponse, error) {
	return unary[*granaryv1.RotateWebhookSecretResponse](ctx, f, r)
}

func (f *fake) TestWebhook(
	ctx context.Context,
	r *granaryv1.TestWebhookRequest,
) (*granaryv1.TestWebhookResponse, error) {
	return unary[*granaryv1.TestWebhookResponse](ctx, f, r)
}

func (f *fake) ListWebhookDeliveries(
	ctx context.Context,
	r *granaryv1.ListWebhookDeliveriesRequest,
) (*granaryv1.ListWebhookDeliveriesResponse, error) {
	return unary[*granaryv1.ListWebhookDeliveriesResponse](ctx, f, r)
}

func (f *fake) ResendWebhookDeliveries(
	ctx context.Context,
	r *granaryv1.ResendWebhookDeliveriesRequest,
) (*emptypb.Empty, error) {
	return unary[*emptypb.Empty](ctx, f, r)
}

// webhookScript answers what concerns webhooks.
func webhookScript(req proto.Message) (proto.Message, error) {
	hook := &granaryv1.Webhook{
		Name:           "webhooks/w1",
		Url:            "https://example.com/hooks",
		EventTypes:     []string{"document.ready"},
		KnowledgeBases: []string{"knowledgeBases/handbook"},
	}
	failed := &granaryv1.WebhookDelivery{
		Name:                "webhooks/w1/deliveries/msg_a_7",
		EventType:           "document.ready",
		Subject:             "knowledgeBases/handbook/documents/d",
		State:               granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_FAILED,
		Attempts:            10,
		LastAttemptTime:     at(3),
		LastAttemptDuration: durationpb.New(12 * time.Millisecond),
		StatusCode:          500,
	}
	switch r := req.(type) {
	case *granaryv1.CreateWebhookRequest:
		r.GetWebhook().Name = "webhooks/w1"
		return &granaryv1.CreateWebhookResponse{Webhook: r.GetWebhook(), Secret: "whsec_c2VjcmV0"}, nil
	case *granaryv1.RotateWebhookSecretRequest:
		return &granaryv1.RotateWebhookSecretResponse{Webhook: hook, Secret: "whsec_bmV3"}, nil
	case *granaryv1.ListWebhooksRequest:
		return &granaryv1.ListWebhooksResponse{Webhooks: []*granaryv1.Webhook{hook, {
			Name:           "webhooks/w2",
			Url:            "https://example.com/b",
			Disabled:       true,
			DisabledReason: "GONE",
		},
			{Name: "webhooks/w3", Url: "https://example.com/c", FailingSince: at(0)}}}, nil
	case *granaryv1.UpdateWebhookRequest:
		return &granaryv1.UpdateWebhookResponse{Webhook: r.GetWebhook()}, nil
	case *granaryv1.TestWebhookRequest:
		return &granaryv1.TestWebhookResponse{Delivery: failed}, nil
	case *granaryv1.ListWebhookDeliveriesRequest:
		return &granaryv1.ListWebhookDeliveriesResponse{Deliveries: []*granaryv1.WebhookDelivery{failed}}, nil
	}
	return &emptypb.Empty{}, nil
}

func TestWebhookCommandsSendAndShowWhatTheySay_C1(t *testing.T) {
	for _, c := range []struct {
		args, out, err string // out and err are substrings of the output
		code           int
		asked          proto.Message // the expected request, without its request_id
	}{
		{
			args: "webhook create https://example.com/hooks --event document.ready --kb handbook",
			out:  "whsec_c2VjcmV0",
			err:  "webhook w1: document.ready of handbook",
			asked: &granaryv1.CreateWebhookRequest{Webhook: &granaryv1.Webhook{
				Name:           "webhooks/w1",
				Url:            "https://example.com/hooks",
				EventTypes:     []string{"document.ready"},
				KnowledgeBases: []string{"knowledgeBases/handbook"},
			}},
		},
		{args: "webhook list", out: "w2 disabled: GONE -"},
		{args: "webhook list", out: "w3 failing since 2027-01-15T08:00:00Z -"},
		{args: "webhook update w1 --disabled=false --display-name x", out: "w1 ok x all events"},
		{args: "webhook update w1", err: "nothing to change", code: cmdutil.ExitUsage},
		{args: "webhook delete w1", out: "deleted webhook w1"},
		{args: "webhook test w1", err: "document.ready was not delivered: status 500", code: cmdutil.ExitFailed},
		{
			args: "webhook deliveries w1 --outcome failed",
			out:  "msg_a_7 2027-01-15T08:00:03Z failed 10 status 500 12ms document.ready knowledgeBases/handbook/documents/d",
			asked: &granaryv1.ListWebhookDeliveriesRequest{
				Parent: "w1",
				State:  granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_FAILED,
			},
		},
		{
			args: "webhook deliveries w1 --outcome lost",
			err:  "not one of delivered, retrying, failed",
			code: cmdutil.ExitUsage,
		},
		{args: "webhook resend w1 msg_a_7", out: "resending",
			asked: &granaryv1.ResendWebhookDeliveriesRequest{
				Name: "w1",
				What: &granaryv1.ResendWebhookDeliveriesRequest_Delivery{Delivery: "msg_a_7"},
			}},
		{args: "webhook resend w1 --since 2027-03-01T00:00:00Z", out: "resending"},
		{args: "webhook resend w1", err: "--since", code: cmdutil.ExitUsage},
		{args: "webhook rotate w1 --keep 7d", out: "whsec_bmV3", err: "stays valid for 7d",
			asked: &granaryv1.RotateWebhookSecretRequest{Name: "w1", KeepFormer: durationpb.New(7 * 24 * time.Hour)}},
	} {
		var asked proto.Message
		url := (&fake{answer: func(m proto.Message) (proto.Message, error) {
			asked = m
			return webhookScript(m)
		}}).serve(t, false)
		r := granary(t, url, testEnv{}, strings.Fields(c.args)...)
		wantCode(t, r, c.code)
		wantContains(t, strings.Join(strings.Fields(r.stdout), " "), c.out)
		wantContains(t, r.stderr, c.err)
		if c.asked == nil {
			continue
		}
		if id := asked.ProtoReflect().Descriptor().Fields().ByName("request_id"); id != nil {
			asked.ProtoReflect().Clear(id)
		}
		if !proto.Equal(asked, c.asked) {
			t.Errorf("%s: asked %v", c.args, asked)
		}
	}
}
