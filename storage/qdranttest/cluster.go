//go:build unix

package qdranttest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/porttest"
)

// Cluster is a cluster of real servers behind one address, which keeps two copies of each shard.
type Cluster struct {
	Nodes []*Node

	t          testing.TB
	grpc, rest string
	turn       atomic.Int64
}

// Node is a server of a [Cluster].
type Node struct {
	*Program

	uri     string
	isReady atomic.Bool // it gets new connections, like a ready pod
}

// RealCluster starts n servers. It skips the test unless [Variable] names an executable.
func RealCluster(t testing.TB, n int) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	for range n {
		node := &Node{Program: newProgram(t, "", DefaultThresholdKB)}
		if node.Foreign() {
			t.Skip("the test cannot stop the nodes of a running Qdrant")
		}

		addr := porttest.Addr(t)
		_, port, _ := net.SplitHostPort(addr)
		node.uri = "http://" + addr
		node.env = []string{
			"QDRANT__CLUSTER__ENABLED=true",
			"QDRANT__CLUSTER__P2P__PORT=" + port,
			"QDRANT__STORAGE__COLLECTION__REPLICATION_FACTOR=2",
		}
		c.Nodes = append(c.Nodes, node)
		c.Start(node)
	}

	c.grpc = c.balance(func(n *Node) string { return n.addr })
	c.rest = c.balance(func(n *Node) string { return n.http })
	return c
}

// Addr returns the gRPC address of the cluster.
func (c *Cluster) Addr() string { return c.grpc }

// HTTPURL returns that of its REST interface.
func (c *Cluster) HTTPURL() string { return "http://" + c.rest }

// balance passes each connection to the next ready node, as a Kubernetes Service does.
func (c *Cluster) balance(addrOf func(*Node) string) string {
	listener, err := new(net.ListenConfig).Listen(c.t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}

	var running sync.WaitGroup
	c.t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			running.Go(func() { c.relay(client, addrOf) })
		}
	})
	return listener.Addr().String()
}

func (c *Cluster) relay(client net.Conn, addrOf func(*Node) string) {
	defer func() { _ = client.Close() }()
	node := c.nextReady()
	if node == nil {
		return
	}
	server, err := new(net.Dialer).DialContext(c.t.Context(), "tcp", addrOf(node))
	if err != nil {
		return
	}

	hangUp := func() { _, _ = client.Close(), server.Close() }
	defer context.AfterFunc(c.t.Context(), hangUp)()

	var upstream sync.WaitGroup
	upstream.Go(func() {
		_, _ = io.Copy(server, client)
		hangUp()
	})
	_, _ = io.Copy(client, server)
	hangUp()
	upstream.Wait()
}

func (c *Cluster) nextReady() *Node {
	for range c.Nodes {
		if n := c.Nodes[int(c.turn.Add(1))%len(c.Nodes)]; n.isReady.Load() {
			return n
		}
	}
	return nil
}

// Start starts a node, and waits until it is ready. An empty one joins the others.
func (c *Cluster) Start(n *Node) {
	c.t.Helper()
	n.args = []string{"--uri", n.uri}
	if other := c.nextReady(); other != nil {
		n.args = append(n.args, "--bootstrap", other.uri)
	}
	n.Start()

	isReady := func(ctx context.Context) bool { return n.call(ctx, http.MethodGet, "/readyz", "", nil) == nil }
	if err := n.process.Await(c.t.Context(), startTime, isReady); err != nil {
		c.t.Fatal(err)
	}
	n.isReady.Store(true)
}

// Kill ends a node with SIGKILL.
func (c *Cluster) Kill(n *Node) {
	n.isReady.Store(false)
	n.Stop()
}

// Freeze stops a node's process, whose connections stay open, until thaw is called.
func (c *Cluster) Freeze(n *Node) (thaw func()) {
	n.isReady.Store(false)
	c.signal(n, syscall.SIGSTOP)
	return func() {
		c.signal(n, syscall.SIGCONT)
		n.isReady.Store(true)
	}
}

func (c *Cluster) signal(n *Node, signal syscall.Signal) {
	if err := syscall.Kill(n.process.PID(), signal); err != nil {
		c.t.Error(err)
	}
}

// Empty deletes the data of a killed node, and removes it from the cluster, as the runbook does.
func (c *Cluster) Empty(n *Node) {
	c.t.Helper()
	if err := os.RemoveAll(filepath.Join(n.dir, "data")); err != nil {
		c.t.Fatal(err)
	}

	// The others may have to elect a leader first, and each learns of the removal in its own time.
	for _, other := range c.Nodes {
		if !other.isReady.Load() {
			continue
		}

		isRemoved := func(ctx context.Context) bool { return other.removePeer(ctx, n.uri) }
		if err := other.process.Await(c.t.Context(), startTime, isRemoved); err != nil {
			c.t.Fatal(err)
		}
	}
}

// removePeer reports whether the node knows no peer with an address, and otherwise asks it to remove that one.
func (n *Node) removePeer(ctx context.Context, uri string) bool {
	var cluster struct {
		Peers map[string]struct{ URI string }
	}
	if n.call(ctx, http.MethodGet, "/cluster", "", &cluster) != nil {
		return false
	}

	for id, peer := range cluster.Peers {
		if peer.URI == uri+"/" {
			_ = n.call(ctx, http.MethodDelete, "/cluster/peer/"+id+"?force=true", "", nil)
			return false
		}
	}
	return true
}

// Replicas counts the points of a document in each replica that a ready node has. It asks those themselves, and not
// the cluster.
func (c *Cluster) Replicas(ctx context.Context, document string) (points []int, err error) {
	for _, n := range c.Nodes {
		if !n.isReady.Load() {
			continue
		}
		var list struct{ Collections []struct{ Name string } }
		if err := n.call(ctx, http.MethodGet, "/collections", "", &list); err != nil {
			return nil, err
		}

		for _, collection := range list.Collections {
			counts, err := n.countLocally(ctx, "/collections/"+collection.Name, document)
			if err != nil {
				return nil, err
			}
			points = append(points, counts...)
		}
	}
	return points, nil
}

func (n *Node) countLocally(ctx context.Context, collection, document string) (points []int, err error) {
	var layout struct {
		Shards []struct {
			ID int `json:"shard_id"`
		} `json:"local_shards"`
	}
	if err := n.call(ctx, http.MethodGet, collection+"/cluster", "", &layout); err != nil {
		return nil, err
	}

	filter := fmt.Sprintf(`{"exact": true, "filter": {"must": {"key": "document", "match": {"value": %q}}}}`, document)
	for _, shard := range layout.Shards {
		var result struct{ Count int }
		path := fmt.Sprintf("%s/shards/%d/points/count", collection, shard.ID)
		if err := n.call(ctx, http.MethodPost, path, filter, &result); err != nil {
			return nil, err
		}
		points = append(points, result.Count)
	}
	return points, nil
}

// call makes a request to a node's REST interface. result may be nil.
func (n *Node) call(ctx context.Context, method, path, body string, result any) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+n.http+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")

	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 20 * time.Second}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	switch {
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s %s: %s", method, path, response.Status)
	case result == nil:
		return nil
	}
	return json.NewDecoder(response.Body).Decode(&struct{ Result any }{result})
}
