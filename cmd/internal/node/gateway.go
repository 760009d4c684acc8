package node

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"granary.dev/granary/actors/sourcesync"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/memory"
	"granary.dev/granary/cmd/internal/storeops"
	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/connector/registry"
	"granary.dev/granary/internal/outage"
)

// startGateway starts to serve the API on the port that listen has opened.
func (n *Node) startGateway(ctx context.Context) error {
	if n.listener == nil {
		return nil // the node has no gateway role
	}

	var err error
	cfg := n.newGatewayConfig()
	if cfg.Importer, err = n.newImporter(); err != nil {
		return err
	}
	if n.gateway, err = gateway.New(cfg); err != nil {
		return err
	}

	if err := n.metrics.Gateway(n.gateway.InFlight, n.gateway.Connections); err != nil {
		return err
	}
	if err := n.metrics.RequestMemory(n.gateway.RequestMemory); err != nil {
		return err
	}
	if n.cfg.Doubles.OnServe != nil {
		n.cfg.Doubles.OnServe(n.gateway.Handler())
	}

	// ctx belongs to the start. Requests must outlive it, and end through Shutdown.
	go func() { n.served <- n.gateway.Serve(context.WithoutCancel(ctx), n.listener) }()

	n.push("gateway", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, gatewayStopTimeout)
		defer cancel()

		return n.gateway.Shutdown(ctx)
	})
	return nil
}

func (n *Node) newGatewayConfig() gateway.Config {
	return gateway.Config{
		Grains:    n.gatewayAsker(),
		Blobs:     n.store,
		Verifier:  n.tokens,
		UploadKey: n.uploadKey,
		Gate:      n.gate,

		Access: gateway.Access{
			Operators:            n.tokens,
			Meters:               meterAdapter{n.meters},
			KeyPepper:            n.pepper,
			CheckScopeFilter:     checkScopeFilter,
			AccessTimeout:        n.cfg.Doubles.AccessTimeout,
			RefuseUnknownTenants: n.cfg.Tenants.RefuseUnknown,
			Passwords:            n.cfg.Auth.Passwords,
			HasTenant:            storeops.Tenants{Store: n.store}.Exists,
			Providers:            n.startIdentityProviders(),
			Issuers:              n.cfg.loginIssuers(),
			Apps:                 n.cfg.Auth.Apps,
			AppMetadata:          n.cfg.appMetadataTransport(),
		},
		TenantAPI: gateway.TenantAPI{
			Files:          n.store,
			ConnectorTypes: (&sourcesync.Sources{Types: registry.Types()}).DescribeTypes(),
			MultiSearcher:  n.grains.MultiSearcher(),
			Answers:        n.newAnswers(),
			TenantLLMs:     n.tenantLLMs(),
			AnswersAtOnce:  n.cfg.Answers.PerTenant,
			OnConsumption:  n.billing.Record,
			Conversations:  n.store,
			Receipts:       n.store,
			ReceiptKey:     n.receiptPublicKey(),
			WebhookSecrets: n.webhooks,
			Trail:          n.auditChain,

			ParseAttachment: n.grains.ParseAttachment,
			AttachedTables:  n.grains.AttachedTables(),
		},
		OperatorAPI: n.newOperatorAPI(),
		HTTP: gateway.HTTP{
			PublicURL:         n.cfg.PublicURL,
			AllowedOrigins:    n.cfg.AllowedOrigins,
			AllowLocalOrigins: n.cfg.Dev,
			TrustedProxies:    n.cfg.proxies,
			RequestMemory:     memory.ForRequests(),
			Spool:             newRequestSpool(n.cfg.Data),
			Pages:             n.startConsole(),
		},
		Status: gateway.Status{
			Version:  version(),
			Ready:    n.ready,
			Writable: n.writable,
			Outages:  n.outages(),
			Full:     n.isDiskFull,
			Allows:   n.allows,
		},
		Observers: gateway.Observers{
			Logger:   n.log,
			Audit:    n.audit,
			Tracer:   n.tracer,
			Observer: observers{n.metrics.Calls, n.load},
			Reads:    &n.reads,
		},
	}
}

func (n *Node) newOperatorAPI() gateway.OperatorAPI {
	api := gateway.OperatorAPI{
		SingleNode: n.clusterOps,
		Caches:     n.clusterOps,
		Keys:       storeops.Keys{Store: n.sealed},
		Backups:    n.backups(),
		Bucket:     n.bucket,
		Doctor:     diagnostics{n}.service(),
		Tenants:    storeops.Tenants{Store: n.store},
		Usage:      n.usage,
	}

	// On a single node, Cluster stays nil, and the gateway answers CLUSTER_SINGLE_NODE.
	if n.cfg.isCluster() {
		api.Cluster = n.clusterOps
	}
	return api
}

// listen opens the API's port, with TLS if a certificate is set. Connections wait in the backlog until the
// gateway serves.
func (n *Node) listen(ctx context.Context) error {
	if !n.cfg.hasRole(clusterops.RoleGateway) {
		return nil
	}
	conf, err := n.serverTLS("h2", "http/1.1")
	if err != nil {
		return err
	}
	l, err := n.openPort(ctx)
	if err != nil {
		return err
	}
	if conf != nil {
		l = tls.NewListener(l, conf)
	}
	n.listener = l
	n.push("port", func(context.Context) error {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	})
	return nil
}

// gatewayAsker returns the gateway's route to the grains. In a cluster, it embeds queries before it forwards
// them to an owner or a replica.
func (n *Node) gatewayAsker() rpc.Grains {
	if n.cfg.isCluster() {
		return n.grains.EmbeddingQueries(n.grains.UsingReplicas(n.asker))
	}
	return n.asker
}

// outages says how long requests wait for the database or another node. The embedded store has neither.
func (n *Node) outages() outage.Config {
	if !n.cfg.isCluster() {
		return outage.Config{}
	}

	wait := *n.cfg.Cluster.OutageWait
	return outage.Config{Wait: wait, DatabaseDownFor: func() time.Duration {
		// A database that was replaced never returns, and the node rejoins only after its requests have ended.
		if n.database.Replaced().Err() != nil {
			return wait
		}
		return n.heartbeat.FailingFor()
	}}
}

// Addr returns the address of the API. Call it only on a node with the gateway role.
func (n *Node) Addr() net.Addr { return n.listener.Addr() }

// Served receives the gateway's error, or nil, when it stops serving.
func (n *Node) Served() <-chan error { return n.served }

// URL returns where clients on this machine reach the API.
func (n *Node) URL() string {
	if n.cfg.TLS.CertFile != "" {
		return "https://" + n.Addr().String()
	}
	return "http://" + n.Addr().String()
}
