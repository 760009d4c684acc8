package node

import (
	"context"
	"time"

	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/internal/pipeline/fetch"
)

// webhookTimeout is how long an address has for its answer: to take a message is all that it
// has to do.
const webhookTimeout = 15 * time.Second

// openCourier makes what signs and sends to webhooks. Their addresses are judged as those of
// URL sources.
func (n *Node) openCourier(ctx context.Context) error {
	key, err := n.randomSecret(ctx, "webhook-secrets")
	if err != nil {
		return err
	}
	f := n.cfg.Fetch
	poster := fetch.New(fetch.Config{AllowedNetworks: n.cfg.networks, NAT64: n.cfg.nat64, Ports: f.Ports, Timeout: webhookTimeout,
		HeaderTimeout: webhookTimeout, UserAgent: f.userAgent()}).Poster()
	n.courier = webhook.NewSender(webhook.NewSecrets(key), poster)
	n.push("webhooks", func(context.Context) error {
		poster.Close()
		return nil
	})
	return nil
}
