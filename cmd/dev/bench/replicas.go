package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cluster/protocol"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	replicaNodes    = 3
	clientsPerNode  = 16
	warmUpSearches  = 2000 // on each node
	comparedQueries = 300
)

// replicasBench measures one knowledge base of real documents on one node, and on three with and without replicas (P14).
type replicasBench struct {
	corpus   largeBench
	steps    []string
	share    float64
	duration time.Duration
	kills    int

	fleet *fleet
	caps  []*cpuCap
	sent  atomic.Int64 // queries; each is used once, because results are cached
}

func replicasMode(fs *flag.FlagSet) measurement {
	b := new(replicasBench)
	fs.StringVar(&b.corpus.docs, "docs", "", "a folder of Markdown files, which are joined into long documents")
	intVar(fs, &b.corpus.chunks, "chunks", 100_000, 1, "the documents are repeated until there are this many chunks")
	fs.Float64Var(&b.share, "share", 0.3, "the part of a core that each node gets while searches are counted")
	fs.DurationVar(&b.duration, "lasts", 30*time.Second, "how long they are counted")
	intVar(fs, &b.kills, "kills", 3, 1, "how often the owner is killed")
	choicesVar(fs, &b.steps, "steps", []string{"import", "search", "failover"}, "the steps to run")
	return b.run
}

func (b *replicasBench) run(ctx context.Context, e *env) error {
	files, err := readMarkdown(b.corpus.docs, math.MaxInt)
	if err != nil {
		return err
	}
	b.corpus.documents = joinIntoDocuments(files, longDocumentBytes)

	// The groups are removed last, after the nodes have exited.
	for i := 0; i < replicaNodes && slices.Contains(b.steps, "search"); i++ {
		c, err := newCPUCap(fmt.Sprintf("granary-bench-%d-%d", os.Getpid(), i))
		if err != nil {
			return err
		}
		b.caps = append(b.caps, c)
		e.onExit(c.remove)
	}

	if b.fleet, err = e.newFleet(ctx, "replicas", e.embedding); err != nil {
		return err
	}
	if err := b.fleet.grow(ctx, 1); err != nil {
		return err
	}
	b.corpus.server = b.fleet.members[0]

	return runSteps(ctx, b.steps, []documentsStep{
		{"import", b.corpus.ingest},
		{"search", b.compareThroughput},
		{"failover", b.killOwners},
	})
}

// drawQueries takes queries from the documents that were imported.
func (b *replicasBench) drawQueries(ctx context.Context, n int) error {
	k, err := b.corpus.server.state(ctx)
	if err != nil {
		return err
	}

	// An excerpt needs all words of its text, so short texts are faster.
	var paragraphs []string
	for _, document := range b.corpus.documents[:min(len(b.corpus.documents), readyDocuments(k))] {
		paragraphs = append(paragraphs, strings.Split(document, "\n\n")...)
	}
	b.corpus.queries = excerpts(paragraphs, n)
	b.sent.Store(0)
	return nil
}

// searchNext sends a query that has not been sent before.
func (b *replicasBench) searchNext(ctx context.Context, through *server) error {
	next := int(b.sent.Add(1)) - 1
	if next >= len(b.corpus.queries) {
		return fmt.Errorf("%s has too little text for that many queries", b.corpus.docs)
	}
	return through.find(ctx, b.corpus.queries[next])
}

// resize waits until the cluster has that many nodes, and the replicas serve.
func (b *replicasBench) resize(ctx context.Context, nodes, replicas int) error {
	s := b.corpus.server
	update := &granaryv1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &granaryv1.KnowledgeBase{Name: s.kb, ReplicaCount: int32(replicas)},
		UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"replica_count"}},
	}
	if err := b.fleet.grow(ctx, nodes); err != nil {
		return err
	}
	if err := s.call(ctx, "KnowledgeBaseService/UpdateKnowledgeBase", update, nil); err != nil {
		return err
	}

	err := poll(ctx, time.Second, func() (bool, error) {
		k, err := s.state(ctx)
		isStarting := func(r *granaryv1.Replica) bool { return r.GetState() != granaryv1.ReplicaState_REPLICA_STATE_SERVING }
		return len(k.GetReplicas()) == replicas && !slices.ContainsFunc(k.GetReplicas(), isStarting), err
	})
	for _, m := range b.fleet.members {
		err = errors.Join(err, b.searchNext(ctx, m), m.awaitIdle(ctx))
	}
	return err
}

func (b *replicasBench) compareThroughput(ctx context.Context) error {
	if err := b.drawQueries(ctx, 100_000); err != nil {
		return err
	}

	var single float64
	var want [][]string
	for _, size := range []struct{ nodes, replicas int }{{1, 0}, {replicaNodes, 0}, {replicaNodes, replicaNodes - 1}} {
		if err := b.resize(ctx, size.nodes, size.replicas); err != nil {
			return err
		}
		rate, cpu, err := b.saturate(ctx, 1+size.replicas)
		if err != nil {
			return err
		}
		hits, err := b.collectHits(ctx)
		if want == nil {
			single, want = rate, hits
		}

		err = errors.Join(err, b.corpus.row(ctx,
			fmt.Sprintf("P14: %d nodes of %.2f cores, %d replicas", size.nodes, b.share, size.replicas),
			"%.0f searches/s, %s one node (goal 2.5); %s CPU each; %s",
			rate, times(rate, single), ms(cpu), compareHits(want, hits)))
		if err != nil {
			return err
		}
	}
	return nil
}

// saturate warms up the copies of the index, caps the nodes, and sends each as many searches as it takes. It returns the
// searches per second, and the CPU time of each.
func (b *replicasBench) saturate(ctx context.Context, copies int) (rate float64, cpu time.Duration, err error) {
	members := b.fleet.members
	err = inParallel(len(members), copies*warmUpSearches, func(i int) error {
		return b.searchNext(ctx, members[i%len(members)])
	})

	defer func() { err = errors.Join(err, limitAll(b.caps, members, 0)) }()
	if err := errors.Join(err, limitAll(b.caps, members, b.share)); err != nil {
		return 0, 0, err
	}

	began, sent, clients := time.Now(), b.sent.Load(), clientsPerNode*len(members)
	before, _ := b.fleet.cpu()
	err = inParallel(clients, clients, func(i int) (err error) {
		for err == nil && time.Since(began) < b.duration {
			err = b.searchNext(ctx, members[i%len(members)])
		}
		return err
	})
	after, _ := b.fleet.cpu()

	sent = b.sent.Load() - sent
	return float64(sent) / time.Since(began).Seconds(), (after - before) / time.Duration(sent), err
}

// collectHits returns the hits of the first queries, which go to the nodes in turn.
func (b *replicasBench) collectHits(ctx context.Context) (all [][]string, _ error) {
	for i, query := range b.corpus.queries[:comparedQueries] {
		// An explained search is never cached.
		through := b.fleet.members[i%len(b.fleet.members)]
		res, err := through.search(ctx, &granaryv1.SearchRequest{Query: query, Explain: true})
		if err != nil {
			return nil, err
		}

		var hits []string
		for _, h := range res.GetHits() {
			hits = append(hits, fmt.Sprint(h.GetDocument(), "#", h.GetChunk()))
		}
		all = append(all, hits)
	}
	return all, nil
}

func compareHits(want, got [][]string) string {
	var sameLists, sameHits, hits int
	for i := range got {
		if slices.Equal(want[i], got[i]) {
			sameLists++
		}
		for _, hit := range want[i] {
			if hits++; slices.Contains(got[i], hit) {
				sameHits++
			}
		}
	}
	return fmt.Sprintf("%d of %d hits and %d of %d rankings as on one node", sameHits, hits, sameLists, len(got))
}

func (b *replicasBench) killOwners(ctx context.Context) error {
	if err := b.drawQueries(ctx, 1000); err != nil {
		return err
	}

	var waits []string
	for kill := range b.kills {
		if err := b.resize(ctx, replicaNodes, 1); err != nil {
			return err
		}
		waited, owner, err := b.killOwner(ctx)
		if err == nil && kill < b.kills-1 {
			err = owner.start(ctx)
		}
		if err != nil {
			return err
		}
		waits = append(waits, fmt.Sprintf("%.2f s", waited.Seconds()))
	}
	return b.corpus.row(ctx, "P14: the first hit after kill -9 of the owner, with one replica",
		"%s; the lease is %v", strings.Join(waits, ", "), protocol.DefaultTiming().TTL)
}

// killOwner returns the time from the kill to the first hit. A write just before it leaves the replica behind.
func (b *replicasBench) killOwner(ctx context.Context) (waited time.Duration, owner *server, err error) {
	view, err := b.fleet.settle(ctx)
	if err != nil {
		return 0, nil, err
	}
	place, err := protocol.NewPlacement(view, protocol.NewTables(protocol.DefaultTableConfig(), 0))
	if err != nil {
		return 0, nil, err
	}

	members := b.fleet.members
	node, _ := place.Owner(protocol.Identity{Kind: "kb", Tenant: members[0].tenant, ID: members[0].kb})
	at := slices.IndexFunc(members, func(m *server) bool { return m.name() == node.Name })
	owner, b.corpus.server = members[at], members[(at+1)%len(members)]

	if err := owner.add(ctx, &granaryv1.DocumentSpec{}, "written at "+time.Now().String()); err != nil {
		return 0, nil, err
	}

	began := time.Now()
	owner.kill()
	err = b.searchNext(ctx, b.corpus.server)
	return time.Since(began), owner, err
}
