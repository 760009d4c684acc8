//go:build unix

package e2e

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/pgtest"
)

var rewindFailovers = flag.Int("rewind.failovers", 0,
	"failovers of the long form, which also bounds their duration; 0: the short form")

const (
	maxStandbyLag = 5 * time.Second
	serveWithin   = 10 * time.Second
	// withoutExtras keeps background work that these tests do not need off the CPU.
	withoutExtras = "embedding: {second_model: none}\nocr: {provider: none}\n"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// operate runs a command against a node, with its operator token.
func (m *member) operate(args ...string) (string, error) {
	args = append(args, "--server", "http://"+m.api, "--token-file", filepath.Join(m.data, "dev-operator-token"))
	out, err := exec.Command(binary, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("granary %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

func (m *member) hasLogged(text string) bool {
	raw, err := os.ReadFile(m.log.Name())
	return err == nil && strings.Contains(string(raw), text)
}

// O2: after a failover to a standby that lags, only what the standby lacked is lost.
func TestFailoverToALaggingStandbyLosesNothingElse_O2(t *testing.T) {
	rounds := *rewindFailovers
	if rounds == 0 {
		testsize.Long(t)
		t.Parallel()
		rounds = 2
	}
	seed := max(*chaosSeed, 1)
	c := newCluster(t, clusterOptions{nodes: 3, seed: seed, standby: true, config: withoutExtras})
	d := &rewindDrill{t: t, c: c, load: newRewindLoad(t, c, 2+rounds), primary: c.pg, standby: c.standby}
	random := rand.New(rand.NewPCG(seed, 0))
	stop := d.load.start()
	for round := range rounds {
		if end, ok := t.Deadline(); ok && round > 1 && time.Until(end) < 3*time.Minute {
			t.Errorf("out of time after %d failovers", round)
			break
		}
		d.failOver(round, time.Duration(random.Int64N(int64(maxStandbyLag))))
	}
	stop()
	d.checkReports()
	for _, m := range c.members { // whatever only memory could decrypt is gone now
		must(t, m.kill())
	}
	must(t, c.members[0].start())
	d.load.verify()
	slices.Sort(d.outages)
	median, worst := d.outages[len(d.outages)/2], d.outages[len(d.outages)-1]
	t.Logf("%d failovers; from promotion until every node took writes for every tenant: median %v, worst %v",
		len(d.outages), median, worst)
	if *rewindFailovers > 0 && worst > serveWithin {
		t.Errorf("not every node served within %v", serveWithin)
	}
}

// rewindDrill fails a cluster's database over, back and forth between two servers.
type rewindDrill struct {
	t                *testing.T
	c                *cluster
	load             *rewindLoad
	primary, standby *pgtest.Server
	outages          []time.Duration
}

// failOver lets the standby fall behind, changes keys, tenants and members, and promotes it.
func (d *rewindDrill) failOver(round int, lag time.Duration) {
	t, l, ctx := d.t, d.load, d.t.Context()
	joiner, old, fresh := d.c.members[2], l.clients[round%2], l.clients[2+round]
	_, err := joiner.stop()
	must(t, err)
	key := &granaryv1.CreateApiKeyResponse{}
	l.insist(
		old,
		0,
		"AccessService/CreateApiKey",
		&granaryv1.CreateApiKeyRequest{Grants: []*granaryv1.AccessGrant{{Role: "viewer"}}},
		key,
	)
	replicated := time.Now()
	must(t, d.standby.CatchUp(ctx, d.primary))
	must(t, d.standby.Detach(ctx))

	lagging := time.After(lag)
	must(t, joiner.start())
	l.until("a key rotation", func() bool {
		_, err := d.c.members[1].operate("cluster", "keys", "rotate", "--tenant", old.tenant.name)
		return err == nil
	})
	l.insist(
		old,
		1,
		"AccessService/RevokeApiKey",
		&granaryv1.RevokeApiKeyRequest{Name: key.GetApiKey().GetName()},
		&granaryv1.RevokeApiKeyRequest{},
	)
	l.createKB(fresh)
	l.mustAdd(fresh, 0)
	l.mustAdd(old, 1)
	<-lagging
	must(t, d.primary.Crash())
	l.excuse(replicated, time.Now())
	must(t, d.standby.Promote(ctx))

	promoted := time.Now()
	var probes sync.WaitGroup
	for node := range d.c.members {
		for _, tenant := range l.clients[:2] {
			probes.Go(func() { l.mustAdd(tenant, node) })
		}
	}
	probes.Wait()
	d.outages = append(d.outages, time.Since(promoted).Round(time.Millisecond))
	t.Logf("failover %d: lag %v, all nodes serve after %v", round+1, lag.Round(time.Millisecond), d.outages[round])
	l.createKB(fresh)
	l.mustAdd(fresh, 1)
	d.checkRevoked(key.GetSecret())
	if t.Failed() {
		t.FailNow()
	}
	d.primary, d.standby = d.standby, d.primary
	must(t, d.standby.Follow(ctx, d.primary))
}

func (d *rewindDrill) checkRevoked(secret string) {
	holder := d.c.client(tenant{token: secret}, nil, new(leaks))
	defer holder.close()
	for node := range d.c.members {
		d.load.until("the revoked key is rejected", func() bool {
			ctx, cancel := context.WithTimeout(d.t.Context(), serveWithin)
			defer cancel()
			got := holder.send(
				ctx,
				node,
				"AccessService/WhoAmI",
				"revoked",
				false,
				&granaryv1.WhoAmIRequest{},
				&granaryv1.WhoAmIResponse{},
			)
			return got.answer.status == http.StatusUnauthorized
		})
	}
}

// checkReports expects the losses in the cluster's health, until they are acknowledged.
func (d *rewindDrill) checkReports() {
	t, m := d.t, d.c.members[0]
	var health string
	d.load.until("the health names a lost revision", func() bool {
		health, _ = m.operate("cluster", "health")
		return strings.Contains(health, "DATABASE_REWOUND") && strings.Contains(health, "tenant-1/kb revisions")
	})
	if strings.Contains(health, "CLUSTER_PAUSED") {
		t.Errorf("a failover paused the cluster: %s", health)
	}
	if !slices.ContainsFunc(d.c.members, func(m *member) bool {
		return m.hasLogged("PostgreSQL replication is asynchronous")
	}) {
		t.Error("no node warned of the asynchronous standby")
	}
	d.load.until("the reports are cleared", func() bool {
		_, err := m.operate("cluster", "acknowledge-rewind")
		health, _ = m.operate("cluster", "health")
		return err == nil && strings.Contains(health, "active nodes") && !strings.Contains(health, "DATABASE_REWOUND")
	})
}

// O2: a node on a promoted base backup knows the original's nodes, and must not reach them.
func TestANodeOnACopyLeavesTheOriginalAlone_O2(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{nodes: 1, standby: true, config: withoutExtras})
	original := c.members[0]
	drill := c.newMember(t, 1) // it even has the original as its gossip seed
	drill.program, drill.args[slices.Index(drill.args, "--store")+1] = binary, c.standby.URL("postgres")
	c.members = append(c.members, drill)
	l := newRewindLoad(t, c, 2)
	must(t, c.standby.CatchUp(t.Context(), c.pg))
	must(t, c.standby.Promote(t.Context()))
	must(t, drill.start())

	l.insist(
		l.clients[0],
		1,
		"KnowledgeBaseService/DeleteKnowledgeBase",
		&granaryv1.DeleteKnowledgeBaseRequest{Name: "kb"},
		&granaryv1.DeleteKnowledgeBaseRequest{},
	)
	l.mustAdd(l.clients[0], 0)
	if health, _ := drill.operate("cluster", "health"); !strings.Contains(health, "CLUSTER_PAUSED") {
		t.Errorf("the copy is not paused: %s", health)
	}
	if nodes, err := original.operate("cluster", "nodes"); err != nil || strings.Contains(nodes, drill.name+" ") {
		t.Errorf("the original knows the copy's node: %s, %v", nodes, err)
	}
	if original.hasLogged("the cluster is paused") || original.hasLogged("the database was replaced") {
		t.Error("the copy disturbed the original")
	}
}
