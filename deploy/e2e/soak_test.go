//go:build unix

package e2e

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/webdav"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	granary "granary.dev/granary/client"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/pgtest"
)

var (
	soakFaultEvery = flag.Duration("soak.fault-every", 3*time.Minute, "time between two faults of the soak")
	soakRate       = flag.Float64("soak.rate", 5, "requests per second that measure the soak's availability")
)

const (
	// soakThink is the longest pause of a client whose history is checked against the model.
	soakThink = 8 * time.Second
	// soakPatience is how long a step may take before it counts as stuck. It outlasts any fault.
	soakPatience = 2 * time.Minute
)

// soak is a cluster of three nodes and a worker, with the services around it.
type soak struct {
	t       *testing.T
	cluster *cluster
	workers *workerNodes
	chaos   *chaos

	front     *balancer
	transport *http.Transport // from the balancer to the nodes

	share    webdav.FileSystem // what the connectors sync
	shareURL string

	settings *v1.CreateKnowledgeBaseRequest // of every second knowledge base

	injected []injectedFault // read only after the faults have ended
}

type injectedFault struct {
	name  string
	began time.Time
}

// A4, E5, I3: a cluster serves a steady data set for a long time, through faults, erasures, revocations, syncs and
// backups. Nothing acknowledged is lost, nothing removed returns, and nothing grows without a stated bound.
func TestSoak_A4_E5_I3(t *testing.T) {
	if *soakDuration == 0 {
		t.Skip("make soak runs this")
	}

	s := newSoak(t)
	visitors := s.newVisitors()
	churn := s.newChurn()
	model := s.startModelTraffic()
	backups := s.newBackups(churn, model.bases)
	trends := s.newTrends()

	// The end of running only keeps new steps from starting, so the outcome of each is known.
	running, cancel := context.WithTimeout(t.Context(), *soakDuration)
	defer cancel()
	var parts sync.WaitGroup
	for _, run := range []func(context.Context){visitors.run, churn.run, backups.run, trends.run, s.injectFaults} {
		parts.Go(func() { run(running) })
	}
	parts.Wait()

	visitors.report()
	trends.report()

	must(t, s.cluster.heal(t.Context()))
	model.finish()
	s.checkDocumentsAreReady(model)
	churn.checkEveryNode()
	for _, tn := range s.chaos.tenants {
		s.runAsOperator(s.cluster.members[0].api, "audit", "verify", "--tenant", tn.name)
	}
	backups.restoreAndCheck()
}

func newSoak(t *testing.T) *soak {
	s := &soak{t: t, share: webdav.NewMemFS(), settings: &v1.CreateKnowledgeBaseRequest{}}
	if settings := os.Getenv("SOAK_KB"); settings != "" {
		must(t, protojson.Unmarshal([]byte(settings), s.settings))
	}

	share := httptest.NewServer(&webdav.Handler{FileSystem: s.share, LockSystem: webdav.NewMemLS()})
	t.Cleanup(share.Close)
	s.shareURL = share.URL

	config := strings.Join([]string{
		withoutExtras,
		behindBalancer,
		"memory: {trim_after: 1m, passivate_after: 2m}", // by default, idle grains would pile up for half the run
		fmt.Sprintf("fetch: {allow_addresses: [%q]}", share.Listener.Addr()),
		fmt.Sprintf("backup: {directory: %q, keep: 3, incremental: true}", t.TempDir()),
		os.Getenv("SOAK_CONFIG"),
	}, "\n")
	s.cluster = newCluster(t, clusterOptions{nodes: 3, seed: rand.Uint64(), fsync: true, metrics: true, config: config})
	s.workers = s.cluster.addWorkerNodes(t, 1)
	s.chaos = newChaos(t, s.cluster, nil)

	s.front = newBalancer(s.cluster)
	t.Cleanup(s.front.end)
	s.transport = &http.Transport{ResponseHeaderTimeout: proxyTimeout, IdleConnTimeout: 30 * time.Second}
	t.Cleanup(s.transport.CloseIdleConnections)
	return s
}

// createRequest describes a knowledge base of the soak. Those with an even number get the settings of SOAK_KB.
func (s *soak) createRequest(id string, number int) *v1.CreateKnowledgeBaseRequest {
	req := &v1.CreateKnowledgeBaseRequest{KnowledgeBaseId: id, Config: proto.CloneOf(smallChunks)}
	if number%2 == 0 {
		proto.Merge(req, s.settings)
	}
	return req
}

// startModelTraffic starts the clients of the chaos tests. Their knowledge bases last for the whole run.
func (s *soak) startModelTraffic() *traffic {
	const basesPerTenant, clientsPerBase = 2, 2
	tr := &traffic{
		load:    newLoad("soak", soakThink),
		t:       s.t,
		cluster: s.cluster,
		owners:  s.chaos.owners,
		leaks:   s.chaos.leaks,
		stop:    make(chan struct{}),
	}

	var tenants []tenant // of each knowledge base
	for _, tn := range s.chaos.tenants {
		for n := range basesPerTenant {
			id := fmt.Sprint("model-", n)
			res, err := granary.Call(s.t.Context(), s.connect(tn.token).kbs.CreateKnowledgeBase, s.createRequest(id, n))
			must(s.t, err)

			created := res.GetKnowledgeBase()
			tenants = append(tenants, tn)
			tr.bases = append(tr.bases, &sharedKBState{
				base:     kbRef{tn.name, id},
				begin:    kbState{revision: created.GetRevision(), config: 1},
				revision: created.GetRevision(),
				config:   1,
				uid:      created.GetUid(),
			})
		}
	}

	for n := range clientsPerBase * len(tr.bases) {
		base := n % len(tr.bases)
		w := &worker{
			load:   tr.load,
			client: s.cluster.client(tenants[base], s.chaos.tenants, tr.leaks),
			shared: tr.bases[base],
			number: n,
			random: rand.New(rand.NewPCG(s.cluster.seed, uint64(n))),

			longTexts: n < basesPerTenant, // they keep the worker busy
		}
		tr.workers = append(tr.workers, w)
		tr.running.Go(func() { w.run(s.t.Context(), tr.stop) })
	}
	tr.follow()
	return tr
}

// checkDocumentsAreReady checks that no fault has stranded or failed a document of the model's clients.
func (s *soak) checkDocumentsAreReady(tr *traffic) {
	for _, w := range tr.workers[:len(tr.bases)] {
		retryUntil(s.t, w.shared.base.String(), settleTime, func(ctx context.Context) error {
			open, states := s.chaos.unended(ctx, w)
			delete(states, "READY")
			if len(open)+len(states) > 0 {
				return fmt.Errorf("unfinished: %v; ended as: %v", open, states)
			}
			return nil
		})
	}
}

// injectFaults goes round the kinds of faults, one at a time. It never restarts the first node, because a restart
// would hide a leak.
func (s *soak) injectFaults(running context.Context) {
	c, worker := s.cluster, s.workers.members[0]
	faults := []struct {
		name   string
		run    func(context.Context, *rand.Rand, *member) error
		victim *member
	}{
		{"kill -9 of n2", faultKill, c.members[1]},
		{"restart of PostgreSQL", c.faultStore(pgtest.Fast), nil},
		{"SIGTERM of n3", faultStop, c.members[2]},
		{"kill -9 of the worker", faultKill, worker},
		{"SIGSTOP of n1", faultFreeze(15 * time.Second), c.members[0]},
		{"crash of PostgreSQL", c.faultStore(pgtest.Immediate), nil},
		{"kill -9 of n3", faultKill, c.members[2]},
		{"partition of the worker", faultHold(s.workers.calls, s.workers.store), worker},
		{"SIGSTOP of n2", faultFreeze(15 * time.Second), c.members[1]},
		{"outage of PostgreSQL", c.faultPause, nil},
	}

	random := rand.New(rand.NewPCG(c.seed, 0))
	repeat(running, *soakFaultEvery, func(n int) {
		f, began := faults[n%len(faults)], time.Now()
		s.injected = append(s.injected, injectedFault{f.name, began})
		if err := f.run(s.t.Context(), random, f.victim); err != nil {
			s.t.Errorf("%s: %v", f.name, err)
		}
		s.t.Logf("%s fault %d: %s, for %.1f s", clockTime(began), n+1, f.name, time.Since(began).Seconds())
	})
}

// faultBefore names the last fault that began before a time.
func (s *soak) faultBefore(at time.Time) string {
	for n, f := range slices.Backward(s.injected) {
		if f.began.Before(at) {
			return fmt.Sprintf("fault %2d, %s", n+1, f.name)
		}
	}
	return "no fault"
}

// keyFile returns the file with the key that signs the cluster's tokens.
func (s *soak) keyFile() string { return filepath.Join(s.cluster.dir, "key") }

// repeat calls step after each interval, until running ends. It leaves out a step that would coincide with the end.
func repeat(running context.Context, interval time.Duration, step func(n int)) {
	end, _ := running.Deadline()
	tick := time.NewTicker(interval)
	defer tick.Stop()

	for n := 0; ; n++ {
		select {
		case <-running.Done():
			return
		case <-tick.C:
		}
		if time.Until(end) < interval/2 {
			return
		}
		step(n)
	}
}

// clockTime formats a time so that it can be found in the nodes' logs.
func clockTime(t time.Time) string { return t.Format(time.TimeOnly) }
