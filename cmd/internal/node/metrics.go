package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/storeapi"
)

// MetricsConfig configures the Prometheus endpoint.
type MetricsConfig struct {
	// Listen is the address of GET /metrics: for Prometheus, without credentials, with
	// the API's certificate if there is one. Default 127.0.0.1:9464; "none": nowhere.
	Listen string `yaml:"listen"`
	// Tenants lists up to 100 tenants that get their own series. Their names are visible to anyone who reads
	// the metrics. Default: none.
	Tenants []string `yaml:"tenants"`
}

const (
	defaultMetrics = "127.0.0.1:9464"
	noMetrics      = "none"
)

func (c *Completed) checkMetrics() error {
	m := &c.Metrics
	c.metricsByDefault = m.Listen == ""
	setDefault(&m.Listen, defaultMetrics)
	if len(m.Tenants) > metrics.MaxTenants {
		return configErrorf("metrics.tenants: %d entries exceed the limit of %d", len(m.Tenants), metrics.MaxTenants)
	}
	seen := make(map[string]bool, len(m.Tenants))
	for _, t := range m.Tenants {
		if !rpc.ValidTenant(t) || seen[t] {
			return configErrorf("metrics.tenants: %q is invalid or duplicated", t)
		}
		seen[t] = true
	}
	if m.Listen == noMetrics {
		return nil
	}
	if _, _, err := net.SplitHostPort(m.Listen); err != nil {
		return configErrorf("metrics.listen: %w", err)
	}
	if !transport.IsLoopback(m.Listen) && !c.encrypted() {
		return configErrorf(
			"metrics.listen: the non-loopback address %q requires TLS; set tls.cert_file and tls.key_file, or tls.upstream "+
				"if a proxy terminates TLS",
			m.Listen,
		)
	}
	return nil
}

// startMetrics creates the registry and serves it.
func (n *Node) startMetrics(ctx context.Context) error {
	var err error
	if n.metrics, err = metrics.New(version(), n.cfg.Node, n.cfg.Metrics.Tenants); err != nil {
		return err
	}
	l, err := n.listenMetrics(ctx)
	if err != nil {
		return err
	}
	if n.certificate != nil {
		if err := errors.Join(
			watchFiles(n.metrics, "api", n.certificate),
			n.metrics.Certificate("api", func() time.Time { return n.certificate.Current().Leaf.NotAfter }),
		); err != nil {
			return err
		}
	}
	if l == nil {
		return nil
	}
	n.metricsAddr = l.Addr()
	server := n.metrics.Serve(l, n.probe.Ready, n.log)
	n.push("metrics", server.Stop)
	n.log.Info("metrics are served", "address", l.Addr().String())
	return nil
}

// listenMetrics opens the metrics port, or returns nil if metrics are off. Another node on this machine may
// have the default port, which must not keep this one from starting.
func (n *Node) listenMetrics(ctx context.Context) (net.Listener, error) {
	addr := n.cfg.Metrics.Listen
	if addr == noMetrics {
		return nil, nil
	}
	conf, err := n.serverTLS("http/1.1")
	if err != nil {
		return nil, err
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", addr)
	switch {
	case err != nil && n.cfg.metricsByDefault:
		n.log.Warn("metrics are disabled because their address is in use; set --metrics to another address",
			"address", addr, "error", err)
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("metrics.listen: %w", err)
	case conf != nil:
		l = tls.NewListener(l, conf)
	}
	return l, nil
}

// MetricsAddr returns the address of the metrics endpoint, or nil if there is none.
func (n *Node) MetricsAddr() net.Addr { return n.metricsAddr }

// instrumentStore registers the store's metrics, and wraps it to count commits.
func (n *Node) instrumentStore() error {
	err := errors.Join(n.metrics.Encryption(n.sealed.Stats), n.metrics.Disk(n.isDiskFull))
	if n.database != nil {
		isWritable := func() bool { return n.heartbeat.IsWritable(n.cfg.timing().TTL) }
		err = errors.Join(err, n.metrics.Database(n.database.Stats), n.metrics.DatabaseWritable(isWritable))
	}
	n.store = countedStore{n.store, n.metrics.Appends}
	return err
}

func (n *Node) instrumentAudit() error {
	err := n.metrics.Trail(n.auditChain.Stats)
	if n.audit != nil {
		err = errors.Join(err, n.metrics.Audit(n.audit, n.cfg.Audit.MaxBacklogBytes))
	}
	return err
}

func (n *Node) instrumentGrains() error {
	return errors.Join(
		n.metrics.Gate(n.gate),
		n.metrics.Grains(n.grains.Stats),
		n.metrics.Cluster(n.cluster.Stats, n.cfg.isCluster()),
		n.metrics.Tokens(n.meters),
	)
}

// countedStore counts and traces the commits of a store.
type countedStore struct {
	Store
	appends *metrics.Appends
}

// Append implements storeapi.Store.
func (s countedStore) Append(ctx context.Context, f storeapi.Fence, b storeapi.Batch) error {
	return s.appends.Observe(ctx, s.Store, f, b)
}

// observers reports each API call to the metrics and the load meter.
type observers struct {
	*metrics.Calls
	load *clusterops.LoadMeter
}

// Called implements gateway.Observer.
func (o observers) Called(c gateway.Outcome) {
	o.Calls.Called(c)
	if !c.Stream {
		o.load.RecordCall(c.Took)
	}
}

// recordSearch counts a search on the node that owns the knowledge base.
func (n *Node) recordSearch(t *retrieval.SearchStats) {
	n.metrics.Searches.Searched(t)
	n.usage.Searched(t.Relevance)
	if t.Vectors > 0 {
		n.load.RecordVectorSearch(t.Vectors)
	}
}
