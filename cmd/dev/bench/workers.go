package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/cmd/dev/internal/procstat"
	"granary.dev/granary/internal/pipeline/hub"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// workersBench ingests PDFs into one knowledge base with the recommended model, on one host with and without workers.
type workersBench struct {
	env   *env
	files []string
	share float64
}

// workersRun is the outcome of one ingestion.
type workersRun struct {
	took       time.Duration
	owner, all time.Duration // CPU time, with that of parsers and OCR
	chunks     int64
	hits       string // a hash of the results of some searches
}

// workersMode measures how much faster more nodes process one knowledge base (P21).
func workersMode(fs *flag.FlagSet) measurement {
	b := &workersBench{}
	var sizes []int
	var parts []string
	folder := fs.String("pdfs", "", "a folder of PDF files")
	fs.Float64Var(&b.share, "share", 0.4, "the part of a core that each node gets, with its parsers")
	intsVar(fs, &sizes, "nodes", []int{1, 4}, 1, "numbers of nodes: one host, and workers")
	choicesVar(fs, &parts, "parts", []string{"speed", "owner"}, "what to measure")

	return func(ctx context.Context, e *env) (err error) {
		b.env = e
		if b.files, _ = filepath.Glob(filepath.Join(*folder, "*.pdf")); len(b.files) == 0 {
			return errors.New("-pdfs must name a folder with PDF files")
		}

		if slices.Contains(parts, "speed") {
			err = b.measureSpeed(ctx, sizes)
		}
		if err == nil && slices.Contains(parts, "owner") {
			err = b.measureOwner(ctx)
		}
		return err
	}
}

func (b *workersBench) measureSpeed(ctx context.Context, sizes []int) error {
	// Go uses at least two threads in a container, however small its share.
	threads := max(2, int(math.Ceil(b.share)))

	var first workersRun
	for _, nodes := range sizes {
		run, err := b.run(ctx, fmt.Sprint("speed-", nodes), b.share, slices.Repeat([]int{threads}, nodes))
		if err != nil {
			return err
		}
		if first = cmp.Or(first, run); run.chunks != first.chunks || run.hits != first.hits {
			return fmt.Errorf("%d nodes give other chunks or hits than %d", nodes, sizes[0])
		}

		row(fmt.Sprintf("P21 one knowledge base, %d nodes", nodes),
			fmt.Sprintf("%.1f s, %.1f CPU s", run.took.Seconds(), run.all.Seconds()),
			"goal: 4 nodes 3.2 × one",
			times(first.took, run.took),
			fmt.Sprintf("%.2f cores each; %s", b.share, b.describe(run)))
	}
	return nil
}

// measureOwner gives a worker a slot for each document, so that the owner does only what no other node can.
func (b *workersBench) measureOwner(ctx context.Context) error {
	run, err := b.run(ctx, "owner", 0, []int{2, 2 * len(b.files)})
	if err != nil {
		return err
	}

	share := run.owner.Seconds() / run.all.Seconds()
	row("P21 the owner's own work, with the uploads",
		fmt.Sprintf("%.1f of %.1f CPU s, %.1f %%", run.owner.Seconds(), run.all.Seconds(), 100*share),
		"goal 5 %",
		fmt.Sprintf("the limit at %.0f workers", 1/share-1),
		b.describe(run))
	return nil
}

func (b *workersBench) describe(run workersRun) string {
	return fmt.Sprintf("%d PDFs, %d chunks, hits %s; %s", len(b.files), run.chunks, run.hits, machine())
}

// run starts a node for each number of threads, and measures the ingestion. A share of 0 is no limit.
func (b *workersBench) run(ctx context.Context, name string, share float64, threads []int) (r workersRun, err error) {
	defer func() { err = errors.Join(err, b.env.cleanUp()) }()

	f, caps, err := b.start(ctx, name, threads)
	if err != nil {
		return r, err
	}
	host := f.members[0]
	for _, c := range caps {
		if err := c.limit(share); err != nil {
			return r, err
		}
	}

	cpu := func() (owner, all time.Duration) {
		for _, m := range f.members {
			all += m.cpuWithChildren()
		}
		return host.cpuWithChildren(), all
	}
	began := time.Now()
	ownerBefore, allBefore := cpu()
	if r.chunks, err = ingestFiles(ctx, host.api, b.files); err != nil {
		return r, err
	}

	owner, all := cpu()
	r.took, r.owner, r.all = time.Since(began), owner-ownerBefore, all-allBefore
	r.hits, err = b.hashHits(ctx, host.api)
	return r, err
}

func (b *workersBench) start(ctx context.Context, name string, threads []int) (f *fleet, caps []*cpuCap, err error) {
	if f, err = b.env.newFleet(ctx, name, "embedding: {provider: local, model: "+hub.Recommended+"}\n"); err != nil {
		return nil, nil, err
	}

	for i, n := range threads {
		limit, err := newCPUCap(fmt.Sprintf("granary-bench-%d-%s-%d", os.Getpid(), name, i))
		if err != nil {
			return nil, nil, err
		}
		caps = append(caps, limit)
		b.env.onExit(limit.remove)

		m := f.add()
		m.isWorker, m.threads = i > 0, n
		b.env.onExit(func() error { m.stop(); return nil }) // which, unlike a kill, waits for its parsers
		if err := b.startNode(ctx, m, limit); err != nil {
			return nil, nil, err
		}
	}
	return f, caps, nil
}

// startNode starts a node that has the compiled PDF module, as each has after its first PDF.
func (b *workersBench) startNode(ctx context.Context, m *server, limit *cpuCap) error {
	if err := m.sharePDFModule(); err != nil {
		return err
	}

	if err := m.start(ctx); err != nil {
		return err
	}
	if err := limit.hold(m.process.PID()); err != nil || m.isWorker {
		return err
	}

	warmUp := m.api
	warmUp.kb = "warm-up"
	_, err := ingestFiles(ctx, warmUp, b.files[:1])
	return err
}

// ingestFiles creates a knowledge base, and returns when all files have their final vectors.
func ingestFiles(ctx context.Context, a api, files []string) (chunks int64, err error) {
	if err := a.create(ctx); err != nil {
		return 0, err
	}

	for i, path := range files {
		data, err := os.ReadFile(path)
		if err != nil {
			return 0, err
		}

		spec := &granaryv1.DocumentSpec{
			KnowledgeBase: a.kb,
			DocumentId:    fmt.Sprint("d", i),
			DisplayName:   filepath.Base(path),
		}
		request := &granaryv1.CreateDocumentRequest{
			Spec:   spec,
			Source: &granaryv1.CreateDocumentRequest_Data{Data: data},
		}
		if err := a.call(ctx, "DocumentService/CreateDocument", request, nil); err != nil {
			return 0, fmt.Errorf("%s: %w", path, err)
		}
	}

	err = poll(ctx, 250*time.Millisecond, func() (bool, error) {
		k, err := a.state(ctx)
		counts := k.GetDocumentCounts()
		if counts["FAILED"] > 0 {
			err = fmt.Errorf("%d documents failed", counts["FAILED"])
		}

		chunks = k.GetChunkCount()
		isReady := counts["READY"]+counts["READY_EMPTY"] == int64(len(files))
		return isReady && k.GetGenerations()[0].GetInterimCount() == 0, err
	})
	return chunks, err
}

// hashHits searches for the name of each file.
func (b *workersBench) hashHits(ctx context.Context, a api) (string, error) {
	hash := sha256.New()
	for _, path := range b.files {
		res, err := a.search(ctx, &granaryv1.SearchRequest{
			Query:     strings.TrimSuffix(filepath.Base(path), ".pdf"),
			Retrieval: &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_VECTOR.Enum()},
		})
		if err != nil {
			return "", err
		}

		for _, hit := range res.GetHits() {
			_, _ = fmt.Fprintln(hash, hit.GetDocument(), hit.GetScore(), hit.GetText())
		}
	}
	return hex.EncodeToString(hash.Sum(nil)[:4]), nil
}

// cpuWithChildren returns the CPU time of the server and of all processes that it has started.
func (s *server) cpuWithChildren() time.Duration {
	return procstat.TreeCPU(s.process.PID())
}
