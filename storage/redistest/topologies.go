//go:build unix

package redistest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/testkit/porttest"
)

// MasterName is the Sentinel's name for the primary.
const MasterName = "granary"

// StartSentinel starts a primary, its replica, and a Sentinel that fails over between them. All have the same
// password.
func StartSentinel(t testing.TB) (first, second, sentinel *Server) {
	t.Helper()
	first = Start(t, Options{})
	second = Start(t, Options{
		Password: first.Password,
		Settings: []string{"--replicaof", "127.0.0.1 " + strconv.Itoa(first.port)},
	})
	sentinel = Start(t, Options{
		Password: first.Password,
		Sentinel: fmt.Sprintf(`sentinel monitor %[1]s 127.0.0.1 %[2]d 1
sentinel auth-pass %[1]s %[3]s
sentinel down-after-milliseconds %[1]s 500
sentinel failover-timeout %[1]s 3000
`, MasterName, first.port, first.Password),
	})
	db := redis.NewSentinelClient(&redis.Options{Addr: sentinel.Addr(), Password: sentinel.Password})
	defer func() { _ = db.Close() }()
	await(t, "the Sentinel knows the replica", func(ctx context.Context) bool {
		replicas, err := db.Replicas(ctx, MasterName).Result()
		return err == nil && len(replicas) == 1 && replicas[0]["master-link-status"] == "ok"
	})
	return first, second, sentinel
}

// StartCluster starts a Redis Cluster of three servers, each with a third of the slots. All
// have the same password.
func StartCluster(t testing.TB) []*Server {
	t.Helper()
	const slots = 16384
	servers := make([]*Server, 3)
	clients := make([]*redis.Client, len(servers))
	for i := range servers {
		bus := porttest.Row(t, 1)
		o := Options{
			Settings: []string{
				"--cluster-enabled",
				"yes",
				"--cluster-port",
				strconv.Itoa(bus),
				"--cluster-node-timeout",
				"2000",
			},
		}
		if i > 0 {
			o.Password = servers[0].Password
		}
		servers[i] = Start(t, o)
		clients[i] = servers[i].Client()
		defer func() { _ = clients[i].Close() }()
		err := clients[i].ClusterAddSlotsRange(t.Context(), i*slots/len(servers), (i+1)*slots/len(servers)-1).Err()
		if err == nil && i > 0 {
			err = clients[0].Do(t.Context(), "CLUSTER", "MEET", "127.0.0.1", servers[i].port, bus).Err()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	await(t, "the cluster is whole", func(ctx context.Context) bool {
		for _, c := range clients {
			parts, err := c.ClusterShards(ctx).Result()
			info, more := c.ClusterInfo(ctx).Result()
			if errors.Join(err, more) != nil || len(parts) != len(servers) ||
				!strings.Contains(info, "cluster_state:ok") {
				return false
			}
		}
		return true
	})
	return servers
}

// await polls until ok returns true. The servers are other processes, and give no signal.
func await(t testing.TB, what string, ok func(context.Context) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	for !ok(ctx) {
		if ctxtime.Sleep(ctx, 20*time.Millisecond) != nil {
			t.Fatalf("redistest: not in time: %s", what)
		}
	}
}
