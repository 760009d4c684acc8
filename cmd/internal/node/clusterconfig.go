package node

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/storage/postgres"
)

// Secret is a string that prints as [redacted].
type Secret = postgres.Secret

// ClusterConfig configures how a node joins a cluster. It requires Config.Store.
type ClusterConfig struct {
	// Gossip is the listen address for membership gossip. Default 127.0.0.1:7946.
	Gossip string `yaml:"gossip"`
	// Actors is the listen address for RPCs from other nodes. Default 127.0.0.1:7947.
	Actors string `yaml:"actors"`
	// Join are gossip addresses of other nodes; one that answers is enough.
	Join []string `yaml:"join"`
	// Advertise is the host by which others reach this node. Default: that of
	// Gossip and Actors, or the first address of this machine if they name none.
	Advertise string `yaml:"advertise"`
	// AdvertiseActors and AdvertiseGossip are host:port where others reach Actors
	// and Gossip, for a node behind a port mapping. Default: as Advertise says.
	AdvertiseActors string `yaml:"advertise_actors"`
	AdvertiseGossip string `yaml:"advertise_gossip"`
	// Roles: gateway (serves clients), host (owns knowledge bases), worker (parses and embeds for hosts).
	// Default gateway and host.
	Roles []string `yaml:"roles"`
	// Zone is the failure domain, shown to operators.
	Zone string `yaml:"zone"`
	// Installation is any text that all nodes of this deployment share, and no deployment on a copy of its
	// database; also in the environment variable GRANARY_INSTALLATION. See [postgres.Witness].
	Installation string `yaml:"installation"`
	// CAFile, CertFile and KeyFile (PEM) are for mutual TLS between nodes. They are required unless all
	// addresses are loopback.
	CAFile   string `yaml:"ca_file"`
	CertFile string `yaml:"cert_file"`
	KeyFile  string `yaml:"key_file"`
	// GossipKeyFile holds the gossip keys, one per line, each 16, 24 or 32 bytes in Base64. The first
	// encrypts, and all decrypt. It is required unless all addresses are loopback.
	GossipKeyFile string `yaml:"gossip_key_file"`
	// Lease is how long an unresponsive node keeps its partitions. It must be the same on all nodes. Default
	// 3s.
	Lease time.Duration `yaml:"lease"`
	// OutageWait is how long requests wait for the database, or for the failover of their tenant. With 0 they fail
	// at once. Default 8s.
	OutageWait *time.Duration `yaml:"outage_wait"`
	// RollbackWindow is how long the previous release can still start after all nodes were upgraded. New
	// features are enabled when it ends. Default 24h.
	RollbackWindow time.Duration `yaml:"rollback_window"`
	// MaxReplicas is how many replicas a knowledge base may have. 0 allows none. Default 2.
	MaxReplicas *int `yaml:"max_replicas"`
}

// maxStoreConnections is more than a PostgreSQL server can use from one node.
const maxStoreConnections = 1000

const (
	// defaultOutageWait covers a restart of PostgreSQL or the failover of a node, and ends before the 10 s after which
	// impatient clients and proxies give up.
	defaultOutageWait = 8 * time.Second
	// maxOutageWait is half of the longest deadline of a unary call.
	maxOutageWait = 30 * time.Second
)

// isCluster reports whether the node uses PostgreSQL, which other nodes may share.
func (c *Completed) isCluster() bool { return c.Store != "" }

// storesSigningKey reports whether the key that signs tokens is kept in the database.
func (c *Completed) storesSigningKey() bool { return c.Dev && c.isCluster() && c.Auth.KeyFile == "" }

func (c *Completed) hasRole(role string) bool {
	return !c.isCluster() || slices.Contains(c.Cluster.Roles, role)
}

func (c *Completed) defaultCluster() {
	c.Cluster.MaxReplicas = cmp.Or(c.Cluster.MaxReplicas, new(2))
	if !c.isCluster() {
		setDefault(&c.Node, "local")
		return
	}
	if c.Node == "" {
		c.Node, _ = os.Hostname()
	}
	setDefault(&c.Cluster.Installation, os.Getenv("GRANARY_INSTALLATION"))
	setDefault(&c.Cluster.Gossip, "127.0.0.1:7946")
	setDefault(&c.Cluster.Actors, "127.0.0.1:7947")
	if len(c.Cluster.Roles) == 0 {
		c.Cluster.Roles = []string{clusterops.RoleGateway, clusterops.RoleHost}
	}
	if c.Cluster.Lease == 0 {
		c.Cluster.Lease = protocol.DefaultTiming().TTL
	}
	c.Cluster.OutageWait = cmp.Or(c.Cluster.OutageWait, new(defaultOutageWait))
	if c.Cluster.RollbackWindow == 0 {
		c.Cluster.RollbackWindow = 24 * time.Hour
	}
}

// timing scales the membership protocol's intervals to the configured lease.
func (c *Completed) timing() protocol.Timing {
	t := protocol.DefaultTiming()
	if c.Cluster.Lease != t.TTL {
		scale := func(d time.Duration) time.Duration {
			return time.Duration(float64(d) / float64(t.TTL) * float64(c.Cluster.Lease))
		}
		t.RenewEvery, t.CallTimeout, t.PauseLimit = scale(t.RenewEvery), scale(t.CallTimeout), scale(t.PauseLimit)
		t.TTL = c.Cluster.Lease
	}
	t.RenewEvery = cmp.Or(c.Doubles.RenewEvery, t.RenewEvery)
	return t
}

func (c *Completed) checkCluster() error {
	k := &c.Cluster
	if *k.MaxReplicas < 0 {
		return configErrorf("cluster.max_replicas: %d must not be negative", *k.MaxReplicas)
	}
	if !c.isCluster() {
		if c.StoreConnections != 0 {
			return configErrorf("store_connections requires a PostgreSQL database; set --store")
		}
		if k.Gossip != "" || k.Actors != "" || len(k.Join) > 0 || len(k.Roles) > 0 || k.Advertise != "" {
			return configErrorf("cluster settings require a shared PostgreSQL database; set --store")
		}
		return nil
	}
	if n := c.StoreConnections; n != 0 && (n < postgres.MinConns || n > maxStoreConnections) {
		return configErrorf(
			"store_connections: %d must be between %d and %d",
			n,
			postgres.MinConns,
			maxStoreConnections,
		)
	}
	if _, err := protocol.NewTable(protocol.DefaultTableConfig(), []string{c.Node}); err != nil {
		return configErrorf("node: %q must be 1 to 128 characters from a-z, A-Z, 0-9, '.', '_' and '-'", c.Node)
	}
	for _, r := range k.Roles {
		if r != clusterops.RoleGateway && r != clusterops.RoleHost && r != clusterops.RoleWorker {
			return configErrorf("cluster.roles: %q must be gateway, host or worker", r)
		}
	}
	if c.isWorkerOnly() && len(k.Join) == 0 {
		return configErrorf("cluster.join: a worker needs the gossip address of another node; set --join")
	}
	if k.Lease < time.Second || k.Lease > time.Minute {
		return configErrorf("cluster.lease: %v must be between 1s and 1m", k.Lease)
	}
	if *k.OutageWait < 0 || *k.OutageWait > maxOutageWait {
		return configErrorf("cluster.outage_wait: %v must be between 0s and %v", *k.OutageWait, maxOutageWait)
	}
	if k.RollbackWindow < 0 {
		return configErrorf("cluster.rollback_window: %v must not be negative", k.RollbackWindow)
	}
	for name, addr := range map[string]string{"gossip": k.Gossip, "actors": k.Actors} {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return configErrorf("cluster.%s: %w", name, err)
		}
	}
	for _, addr := range k.Join {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return configErrorf("cluster.join: %w", err)
		}
	}
	return c.checkClusterSecrets()
}

// checkClusterSecrets requires TLS and a gossip key on addresses other than loopback.
func (c *Completed) checkClusterSecrets() error {
	k := &c.Cluster
	files := 0
	for _, f := range []string{k.CAFile, k.CertFile, k.KeyFile} {
		if f != "" {
			files++
		}
	}
	if files != 0 && files != 3 {
		return configErrorf("cluster: ca_file, cert_file and key_file must be set together")
	}
	if k.GossipKeyFile != "" {
		keys, err := readGossipKeys(k.GossipKeyFile)
		if err != nil {
			return err
		}
		c.gossip = keys
	}
	if transport.IsLoopback(k.Actors) && transport.IsLoopback(k.Gossip) {
		return nil
	}
	if files == 0 || len(c.gossip) == 0 {
		return configErrorf(
			"cluster: non-loopback addresses require TLS and a gossip key; set ca_file, cert_file, key_file and "+
				"gossip_key_file (%q generates them)",
			"granary cert dev",
		)
	}
	return nil
}

// readGossipKeys reads the gossip encryption keys. Its errors never contain a key.
func readGossipKeys(path string) ([][]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, configErrorf("cluster.gossip_key_file: %w", err)
	}
	var keys [][]byte
	for line := range strings.Lines(string(data)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || len(key) != 16 && len(key) != 24 && len(key) != 32 {
			return nil, configErrorf("cluster.gossip_key_file: line %d must be 16, 24 or 32 bytes in base64",
				len(keys)+1)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, configErrorf("cluster.gossip_key_file: no key found in %s", path)
	}
	return keys, nil
}

// advertisedAddress returns the address at which other nodes reach a listener on addr.
func (c *Completed) advertisedAddress(addr string) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || port == "0" {
		return "", err // the port is not known until it is bound
	}
	if c.Cluster.Advertise != "" {
		return net.JoinHostPort(c.Cluster.Advertise, port), nil
	}
	if ip := net.ParseIP(host); host != "" && (ip == nil || !ip.IsUnspecified()) {
		return addr, nil
	}
	own, err := firstExternalAddress()
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(own, port), nil
}

// firstExternalAddress returns the machine's first address that is not loopback, or 127.0.0.1 if it has none.
func firstExternalAddress() (string, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return "", fmt.Errorf("list local addresses: %w", err)
	}
	for _, a := range all {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			return n.IP.String(), nil
		}
	}
	return "127.0.0.1", nil
}
