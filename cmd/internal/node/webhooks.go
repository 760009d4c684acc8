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
	key, err := n.randomSecret(ctx, "webhook-secrets")
	if err != nil {
		return err
	}
	f := n.cfg.Fetch
	poster := fetch.New(fetch.Config{
		AllowedNetworks: n.cfg.networks,
		NAT64:           n.cfg.nat64,
		Ports:           f.Ports,
		Timeout:         webhookTimeout,
		HeaderTimeout:   webhookTimeout,
		UserAgent:       f.userAgent(),
		Proxy:           n.cfg.proxy,
		ProxyResolves:   f.ProxyResolves,
	}).Poster()
	n.webhooks = webhook.NewHTTPSender(webhook.NewSecrets(key), poster)
	n.push("webhooks", func(context.Context) error {
		poster.Close()
		return nil
	})
	return nil
}
