package node_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/cmd/internal/certs"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func TestANodeComesBackUnderItsName_A2_A4(t *testing.T) {
	t.Parallel()
	c := nodetest.StartCluster(t, pg.Database(t), 2)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	kb := c.KBs(n2, "dev", "mine", 1)[0]
	n1.CreateKB(t, kb)
	writeUntilAcknowledged(t, n1.Clients, kb, "kept")
	first := n2.ID()
	n2.Restart()
	c.Settle(n1, n2)
	if n2.ID() == first || n2.ID().Name != first.Name {
		t.Errorf("%v came back as %v", first, n2.ID())
	}
	if p := placement(t, n1, kb); p.GetNode() != "nodes/n2" {
		t.Errorf("its share is not the one it had: %v", p)
	}
	if got := readWithRetry(t, n2.Clients, kb); got != "kept" {
		t.Errorf("%q", got)
	}
	t.Run("second process", func(t *testing.T) { secondProcess(t, c, n2) })
}

// secondProcess starts a second process with a node's name. It logs why it waits while the first is a
// member, and replaces it afterwards.
func secondProcess(t *testing.T, c *nodetest.Cluster, m *nodetest.Member) {
	second := c.Make(func(cfg *node.Config) { cfg.Node = m.Name })
	started := make(chan error, 1)
	go func() { started <- second.Begin(t.Context()) }()
	nodetest.Await(t, "the second says why it waits", func() bool {
		return second.Logged("cannot join", "another process with this node name")
	})
	first := m.ID()
	if v := c.Nodes[0].View(); v.Gone(first) {
		t.Error("the first was pushed out")
	}
	m.Crash()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	c.Settle(c.Nodes[0], second)
	if second.ID() == first || second.ID().Name != first.Name {
		t.Errorf("%v follows %v", second.ID(), first)
	}
}

func TestIncompatibleNodesAreRejected_INV11(t *testing.T) {
	t.Parallel()
	c := nodetest.StartCluster(t, pg.Database(t), 1)
	n1 := c.Nodes[0]
	other := func(cfg *node.Config) { cfg.Cluster.Lease = 3 * time.Second }
	err := c.Make(other).Begin(t.Context())
	if !errors.Is(err, protocol.ErrFingerprint) || !strings.Contains(err.Error(), "lease=3s") ||
		!strings.Contains(err.Error(), "lease=1m0s") {
		t.Errorf("another length of the lease: %v", err)
	}
	n1.Stop()
	if _, err := c.DB.Exec(
		t.Context(),
		`UPDATE cluster_view SET version = version + 1, active = ARRAY['n9#boot'], fingerprint = 'other/lease=1m0s',
		body = jsonb_set(body, '{members,0}', '{"name":"n9","boot":"boot","addr":"127.0.0.1:1","state":"live"}')`,
	); err != nil {
		t.Fatal(err)
	}
	if err := c.Make().Begin(t.Context()); !errors.Is(err, protocol.ErrFingerprint) ||
		!strings.Contains(err.Error(), "other/lease=1m0s") {
		t.Errorf("another partition table: %v", err)
	}
}

func TestStoppedNodesLeaveNothing_A8(t *testing.T) {
	pg.Server(t) // it outlives the test
	before := goleak.IgnoreCurrent()
	var folders []string
	t.Run("two nodes", func(t *testing.T) {
		c := nodetest.StartCluster(t, pg.Database(t), 2)
		for _, m := range c.Nodes {
			kb := c.KBs(m, "dev", m.Name, 1)[0]
			c.Nodes[0].CreateKB(t, kb)
			c.Nodes[0].Settle(t, c.Nodes[0].AddText(t, kb, "keys.md", rotation).GetName())
			search(t, m.Server, kb, "signing key")
		}
		for _, m := range c.Nodes {
			m.Stop()
			folders = append(folders, files(t, m.Data)...)
		}
	})
	if err := goleak.Find(before); err != nil {
		t.Error(err)
	}
	slices.Sort(folders)
	// The audit lock file stays, because removing it could let two processes hold the lock.
	want := []string{"audit/LOCK", "dev-operator-token", "dev-token", "membership"}
	if !slices.Equal(slices.Compact(folders), want) {
		t.Errorf("left in the data folders: %v", folders)
	}
}

// files lists the files in a directory, except the PDF parser's cache.
func files(t *testing.T, dir string) (names []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if !strings.HasPrefix(name, filepath.Join("cache", "pdf")) {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// createDevCertificates creates a CA and node certificates with `granary cert dev`.
func createDevCertificates(t *testing.T, nodes ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	cmd := certs.Command()
	cmd.SetArgs([]string{"dev", "--out", dir, "--nodes", strings.Join(nodes, ",")})
	var out bytes.Buffer
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatalf("%v: %s", err, &out)
	}
	return dir
}

// withClusterTLS configures TLS with a certificate from dir, and encrypted gossip.
func withClusterTLS(dir string) func(*node.Config) {
	return func(cfg *node.Config) {
		k := &cfg.Cluster
		k.CAFile = filepath.Join(dir, "ca.pem")
		k.CertFile = filepath.Join(dir, cfg.Node+".pem")
		k.KeyFile = filepath.Join(dir, cfg.Node+"-key.pem")
		k.GossipKeyFile = filepath.Join(dir, "gossip.key")
	}
}

func TestOnlyNodesWithTheClustersCAJoin_A2(t *testing.T) {
	t.Parallel()
	dir, foreign := createDevCertificates(t, "n1", "n2"), createDevCertificates(t, "n3")
	c := nodetest.StartCluster(t, pg.Database(t), 2, func(cfg *node.Config) {
		if cfg.Node == "n1" || cfg.Node == "n2" {
			withClusterTLS(dir)(cfg)
		}
	})
	n1, n2 := c.Nodes[0], c.Nodes[1]
	for _, m := range c.Nodes { // across nodes, both ways
		kb := c.KBs(m, "dev", m.Name, 1)[0]
		n1.CreateKB(t, kb)
		if err := writeDescription(t, n2.Clients, kb, "over TLS", "", 10*time.Second); err != nil {
			t.Error(err)
		}
	}
	for name, edit := range map[string]func(*node.Config){
		"another authority": func(cfg *node.Config) { cfg.Node = "n3"; withClusterTLS(foreign)(cfg) },
		"plain text":        func(cfg *node.Config) { cfg.Node = "n3" },
	} {
		stranger := c.Make(edit)
		ctx, cancel := context.WithCancel(t.Context())
		begun := make(chan error, 1)
		go func() { begun <- stranger.Begin(ctx) }()
		nodetest.Await(t, name+": says why it may not join", func() bool {
			return stranger.Logged("cannot join", "is unreachable")
		})
		cancel()
		if err := <-begun; err == nil {
			t.Errorf("%s: a member", name)
		}
		if n1.Logged("gossip: member state changed", "member=n3#") {
			t.Errorf("%s: heard in gossip", name)
		}
	}
	if _, member := n1.View().Named("n3"); member {
		t.Error("a stranger is in the view")
	}
	checkUntrustedPeersRejected(t, n1, foreign)
}

// checkUntrustedPeersRejected calls a node's grain directly, without a certificate from the cluster's CA.
func checkUntrustedPeersRejected(t *testing.T, m *nodetest.Member, foreign string) {
	t.Helper()
	client, _, err := transport.TLSConfig(
		filepath.Join(foreign, "ca.pem"),
		filepath.Join(foreign, "n3.pem"),
		filepath.Join(foreign, "n3-key.pem"),
		nil,
	)
	if err != nil {
		t.Fatal(err)
	}
	for name, cfg := range map[string]transport.Config{"plain text": {}, "another authority": {TLS: client}} {
		cfg.Logger = slog.New(slog.DiscardHandler)
		tc := transport.NewClient(cfg)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		if r, err := tc.Call(
			ctx,
			m.Actors.Addr(),
			&nodev1.Call{Kind: "tenant", Tenant: "dev", Grain: "dev"},
		); err == nil {
			t.Errorf("%s: answered with %v", name, r)
		}
		if r, err := tc.Ping(ctx, m.Actors.Addr(), &nodev1.PingRequest{From: "n3#x"}); err == nil {
			t.Errorf("%s: answered with %v", name, r)
		}
		if r, err := tc.Admin(
			ctx,
			m.Actors.Addr(),
			&nodev1.AdminRequest{Operation: &nodev1.AdminRequest_Drain{Drain: &nodev1.DrainNode{}}},
		); err == nil {
			t.Errorf("%s: answered with %v", name, r)
		}
		cancel()
		tc.Close()
	}
}

// Plaintext between nodes is allowed only on loopback, and related TLS settings must be set together.
func TestNodesSpeakPlainTextOnLoopbackOnly_A2(t *testing.T) {
	dir := createDevCertificates(t, "n1")
	base := func(edit func(*node.ClusterConfig)) node.Config {
		cfg := node.Config{Dev: true, Node: "n1", Store: "postgres://granary@127.0.0.1/granary"}
		edit(&cfg.Cluster)
		return cfg
	}
	all := func(k *node.ClusterConfig) {
		k.CAFile = filepath.Join(dir, "ca.pem")
		k.CertFile = filepath.Join(dir, "n1.pem")
		k.KeyFile = filepath.Join(dir, "n1-key.pem")
		k.GossipKeyFile = filepath.Join(dir, "gossip.key")
	}
	for name, x := range map[string]struct {
		edit func(*node.ClusterConfig)
		want string // a part of the error; "" if valid
	}{
		"loopback":               {func(*node.ClusterConfig) {}, ""},
		"calls off loopback":     {func(k *node.ClusterConfig) { k.Actors = ":7947" }, "granary cert dev"},
		"gossip off loopback":    {func(k *node.ClusterConfig) { k.Gossip = "0.0.0.0:7946" }, "granary cert dev"},
		"everything secured":     {func(k *node.ClusterConfig) { all(k); k.Actors, k.Gossip = ":7947", ":7946" }, ""},
		"gossip not encrypted":   {func(k *node.ClusterConfig) { all(k); k.Gossip, k.GossipKeyFile = ":7946", "" }, "gossip_key_file"},
		"a certificate, no key":  {func(k *node.ClusterConfig) { all(k); k.KeyFile = "" }, "must be set together"},
		"no such gossip key":     {func(k *node.ClusterConfig) { k.GossipKeyFile = filepath.Join(dir, "none") }, "gossip_key_file"},
		"a gossip key of no use": {func(k *node.ClusterConfig) { k.GossipKeyFile = filepath.Join(dir, "ca.pem") }, "line"},
		"unknown role":           {func(k *node.ClusterConfig) { k.Roles = []string{"boss"} }, "boss"},
		"lease too short":        {func(k *node.ClusterConfig) { k.Lease = time.Millisecond }, "lease"},
		"no address":             {func(k *node.ClusterConfig) { k.Actors = "7947" }, "cluster.actors"},
		"seed without a port":    {func(k *node.ClusterConfig) { k.Join = []string{"host"} }, "cluster.join"},
	} {
		_, err := base(x.edit).Complete()
		switch {
		case x.want == "" && err != nil:
			t.Errorf("%s: %v", name, err)
		case x.want != "" && (!errors.Is(err, node.ErrConfig) || !strings.Contains(err.Error(), x.want)):
			t.Errorf("%s: %v, want it to name %q", name, err, x.want)
		}
	}
	if _, err := (node.Config{Dev: true, Cluster: node.ClusterConfig{Join: []string{"127.0.0.1:7946"}}}).Complete(); err == nil ||
		!strings.Contains(err.Error(), "--store") {
		t.Errorf("a cluster without a database: %v", err)
	}
}
