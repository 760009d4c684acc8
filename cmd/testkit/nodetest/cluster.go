package nodetest

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/testkit/porttest"
	"granary.dev/granary/internal/testkit/proxytest"
)

// Cluster is a set of complete nodes that share one database and run in the test's process.
type Cluster struct {
	Nodes []*Member
	DB    *pgxpool.Pool // a direct connection, which no link can cut

	t      testing.TB
	store  *url.URL
	gossip string // the first node's gossip address
	edit   []func(*node.Config)
	clock  clock
}

// Member is one node of a cluster. Its database connections and its incoming calls go through links that a
// test can cut or hold. Gossip does not, because ownership does not depend on it.
type Member struct {
	*Server
	Name   string
	Store  *proxytest.Link
	Actors *proxytest.Link

	cluster *Cluster
}

// Table is the partition table of test clusters. Under the race detector the default, which the
// end-to-end tests use, takes most of the CPU time of each view change.
var Table = protocol.TableConfig{Partitions: 1021, Replication: 200, Load: protocol.DefaultLoad}

// StartCluster starts n nodes in sequence. The database must have a TCP address and be set up with
// [Prepare]. When the test ends, the nodes stop concurrently, their logs are checked for secrets, and
// [Cluster.Audit] runs.
func StartCluster(t testing.TB, store string, n int, edit ...func(*node.Config)) *Cluster {
	t.Helper()
	u, err := url.Parse(store)
	if err != nil || u.Host == "" {
		t.Fatal("the database must have a TCP address")
	}
	c := &Cluster{t: t, store: u, gossip: FreeAddr(t), edit: edit, clock: clock{start: time.Now()}}
	if c.DB, err = pgxpool.New(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	t.TempDir() // cleanups run in reverse: this makes the nodes stop before their directories are removed
	t.Cleanup(c.close)
	for range n {
		c.Add()
	}
	c.Settle(c.Nodes...)
	return c
}

// Add starts another node, and returns when it has joined.
func (c *Cluster) Add(edit ...func(*node.Config)) *Member {
	c.t.Helper()
	m := c.Make(edit...)
	if err := m.Begin(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	return m
}

// Make creates another node without starting it; see [Member.Begin].
func (c *Cluster) Make(edit ...func(*node.Config)) *Member {
	c.t.Helper()
	gossip, actors := c.gossip, FreeAddr(c.t)
	if len(c.Nodes) > 0 {
		gossip = FreeAddr(c.t)
	}
	m := &Member{cluster: c, Store: proxytest.Open(c.t, c.store.Host), Actors: proxytest.Open(c.t, actors)}
	address := *c.store
	address.Host = m.Store.Addr()
	m.Server = newServer(c.t, slices.Concat([]func(*node.Config){func(cfg *node.Config) {
		cfg.Node, cfg.Store = fmt.Sprintf("n%d", len(c.Nodes)+1), node.Secret(address.String())
		cfg.LogLevel = "info"
		cfg.Cluster = node.ClusterConfig{
			Gossip:          gossip,
			Actors:          actors,
			AdvertiseActors: m.Actors.Addr(),
			Join:            []string{c.gossip},
			Lease:           Lease,
		}
	}}, c.edit, edit)...)
	m.Name = m.cfg.Node
	m.doubles.Clock, m.doubles.RenewEvery, m.doubles.PeerTimeout = c.clock.now, renewEvery, Lease
	m.doubles.Table = Table
	c.Nodes = append(c.Nodes, m)
	return m
}

// Begin starts a node from [Cluster.Make], and returns when it has joined, is rejected, or ctx ends.
func (m *Member) Begin(ctx context.Context) error { return m.tryStart(ctx) }

// PretendVersion sets the version that a node announces. Call it before [Member.Begin].
func (m *Member) PretendVersion(version string) { m.doubles.Version = version }

// Node returns the node with this name, or nil.
func (c *Cluster) Node(name string) *Member {
	for _, m := range c.Nodes {
		if m.Name == name {
			return m
		}
	}
	return nil
}

// close stops the nodes and their links, and checks the logs and the database.
func (c *Cluster) close() {
	c.clock.running.Wait()
	var all sync.WaitGroup
	for _, m := range c.Nodes {
		m.Store.Release()
		m.Actors.Release()
		m.Store.Mend()
		m.Actors.Mend()
	}
	for _, m := range c.Nodes {
		all.Go(m.Stop)
	}
	all.Wait()
	for _, m := range c.Nodes {
		m.Store.Close()
		m.Actors.Close()
		c.checkSecrets(m)
	}
	c.Audit(c.t)
	c.DB.Close()
}

// checkSecrets fails the test if a node has logged a password or token.
func (c *Cluster) checkSecrets(m *Member) {
	password, _ := c.store.User.Password()
	secrets := []string{password}
	if m.Clients != nil {
		secrets = append(secrets, m.Token, m.Operator.Token)
	}
	for _, s := range secrets {
		if s != "" && m.Logged(s) {
			c.t.Errorf("%s has logged a secret", m.Name)
		}
	}
}

// Settle waits until each of these nodes sees exactly these as live, with no hand-over in progress.
func (c *Cluster) Settle(live ...*Member) {
	c.t.Helper()
	Await(c.t, fmt.Sprintf("%d nodes are live and nothing moves", len(live)), func() bool {
		for _, m := range live {
			if v := m.View(); !settled(v, live) {
				return false
			}
		}
		return true
	})
}

func settled(v protocol.View, live []*Member) bool {
	count := 0
	for _, x := range v.Members {
		if x.State == protocol.Live {
			count++
		}
	}
	if count != len(live) || v.Moving() {
		return false
	}
	for _, m := range live {
		if x, ok := v.Named(m.Name); !ok || x.State != protocol.Live || x.NodeID != m.node.Self() {
			return false
		}
	}
	return true
}

// KBs returns n knowledge base names that are currently placed on m. Use another prefix to get other names.
func (c *Cluster) KBs(m *Member, tenant, prefix string, n int) []string {
	c.t.Helper()
	var names []string
	for i := 0; len(names) < n; i++ {
		name := fmt.Sprintf("%s-%d", prefix, i)
		if m.node.Owner(tenant, name) == m.Name {
			names = append(names, name)
		}
		if i > 10_000 {
			c.t.Fatalf("%s owns too little", m.Name)
		}
	}
	return names
}

// Token issues a token for a tenant, with the signing key that all nodes share.
func (c *Cluster) Token(tenant, role string) string {
	c.t.Helper()
	var key []byte
	err := c.DB.QueryRow(c.t.Context(), `SELECT value FROM cluster_secret WHERE name = 'dev-signing-key'`).Scan(&key)
	if err != nil {
		c.t.Fatal(err)
	}
	authority, err := auth.FromPEM(key)
	if err != nil {
		c.t.Fatal(err)
	}
	token, err := authority.Issue(auth.Grant{Tenant: tenant, Subject: "test", Roles: []string{role}})
	if err != nil {
		c.t.Fatal(err)
	}
	return token.Reveal()
}

// Crash simulates the loss of a node's machine: it cuts the node's links, which leaves only gossip, and
// expires its lease with [Member.Expire].
func (m *Member) Crash() {
	m.Store.Cut()
	m.Actors.Cut()
	m.Expire()
}

// ID identifies the node's current incarnation.
func (m *Member) ID() protocol.NodeID { return m.node.Self() }

// View returns the node's current view.
func (s *Server) View() protocol.View { return s.node.View() }

// Await polls until ok returns true, for at most a minute. It is for state on another node, which has no
// signal to wait on.
func Await(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("not within a minute: %s", what)
		}
	}
}

// FreeAddr reserves a loopback address for a server that binds it later.
func FreeAddr(t testing.TB) string {
	t.Helper()
	return porttest.Addr(t)
}
