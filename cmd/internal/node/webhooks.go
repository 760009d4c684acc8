package node

import (
	"context"
	"time"

	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/internal/pipeline/fetch"
)

// webhookTimeout bounds one delivery attempt. An endpoint only has to accept the message.
const webhookTimeout = 15 * time.Second

// openWebhookSender creates the sender of webhook deliveries. Endpoints are subject to the same
// network restrictions as URL sources.
func (n *Node) openWebhookSender(ctx context.Context) error {
	key, err := n.secrets.Random(ctx, "webhook-secrets")
	if err != nil {
		return err
	}

	guard := n.cfg.fetchConfig()
	guard.Timeout = webhookTimeout
	guard.HeaderTimeout = webhookTimeout
	poster := fetch.New(guard).Poster()

	n.webhooks = webhook.NewHTTPSender(webhook.NewSecrets(key), poster)
	n.push("webhooks", func(context.Context) error {
		poster.Close()
		return nil
	})
	return nil
}
