package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"granary.dev/granary/cmd/dev/internal/procstat"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The knowledge bases of a store, and LanceDB's tables. A search of the tiny one takes the costs of a new process,
// such as its first connections, out of the search of the large one.
const (
	largeKB       = "kb"
	tinyKB        = "tiny"
	tinyDocuments = 32
)

// coldStore is one store with both knowledge bases. No server runs on it between the calls of its methods.
//
// Each first search gets a copy of the store. A search may repair a stored index that deletions have spoilt, so only
// the first of several runs on the store itself would show their cost.
type coldStore struct {
	name   string
	corpus coldCorpus
	fleet  *fleet // nil with the embedded store

	original *server // imports and deletes
	copy     *server // searches

	documents, chunks int // after the import
	erased            int
}

func (e *env) newColdStore(ctx context.Context, name string, c coldCorpus) (s *coldStore, err error) {
	folder := fmt.Sprint("cold-", name, "-", c.chunks)
	s = &coldStore{
		name:     name,
		corpus:   c,
		original: e.newServer(filepath.Join(folder, "original"), e.embedding),
		copy:     e.newServer(filepath.Join(folder, "copy"), e.embedding),
	}
	if s.original.hasData() {
		return nil, fmt.Errorf("%s has the deletions of an earlier run; remove it", filepath.Join(e.dir, folder))
	}
	if name != "postgres" {
		return s, nil
	}

	if s.fleet, err = e.newFleet(ctx, folder, e.embedding, defaultWAL()...); err != nil {
		return nil, err
	}
	for _, node := range []*server{s.original, s.copy} {
		node.store = s.fleet.pg.URL(node.name())
		node.join = node
	}

	// After an error, a node that outlived its database would not stop.
	e.onExit(func() error {
		s.original.kill()
		s.copy.kill()
		return nil
	})

	_, err = s.fleet.db.Exec(ctx, `CREATE DATABASE original`)
	return s, err
}

func (s *coldStore) setting() string {
	return fmt.Sprintf("%d chunks in %d documents, %s store; %s", s.chunks, s.documents, s.name, machine())
}

// fill imports both knowledge bases, and returns the texts of their chunks.
func (s *coldStore) fill(ctx context.Context, embedded *embeddingLog) (tiny, large []string, err error) {
	// Small documents are ingested in batches only if many of them wait.
	const round = 128

	node, documents := s.original, s.corpus.documents
	if err := node.start(ctx); err != nil {
		return nil, nil, err
	}

	embedded.take() // the queries of other stores
	err = node.in(tinyKB).addAll(ctx, tinyDocuments, round, func(i int) string { return documents[i] })
	if err != nil {
		return nil, nil, err
	}
	tiny = embedded.take()

	if err := node.create(ctx); err != nil {
		return nil, nil, err
	}
	if err := node.addRepeated(ctx, documents, s.corpus.chunks, round); err != nil {
		return nil, nil, err
	}
	large = embedded.take()

	k, err := node.state(ctx)
	s.documents, s.chunks = readyDocuments(k), int(k.GetChunkCount())

	// Only a loaded index is saved.
	warmUp := s.corpus.warmUp
	err = errors.Join(err, node.in(tinyKB).find(ctx, warmUp), node.find(ctx, warmUp), node.awaitIdle(ctx))
	node.stop()
	return tiny, large, err
}

// measureFirstSearch returns the median of one run for each query.
func (s *coldStore) measureFirstSearch(ctx context.Context) (firstSearch, error) {
	runs := make([]firstSearch, len(s.corpus.queries))
	for i, query := range s.corpus.queries {
		err := s.makeCopy(ctx)
		if err != nil {
			return firstSearch{}, err
		}

		// Waiting for the background work takes longer than all the rest, so only one run does.
		if runs[i], err = s.searchCopy(ctx, query, i == 0); err != nil {
			return firstSearch{}, err
		}
	}
	return medianSearch(runs), nil
}

// makeCopy replaces the copy's data folder and database. That also puts them into the page cache.
func (s *coldStore) makeCopy(ctx context.Context) error {
	if err := os.RemoveAll(s.copy.dir); err != nil {
		return err
	}

	// Unlike os.CopyFS, cp keeps the permissions of the keys.
	if err := runCommand(ctx, nil, nil, []string{"cp", "-a", s.original.dir, s.copy.dir}); err != nil {
		return err
	}

	if s.fleet != nil {
		for _, statement := range []string{
			`DROP DATABASE IF EXISTS "copy" WITH (FORCE)`,
			`CREATE DATABASE "copy" TEMPLATE original STRATEGY FILE_COPY`,
		} {
			if _, err := s.fleet.db.Exec(ctx, statement); err != nil {
				return err
			}
		}
	}

	// Otherwise, the commit of the search's audit record could wait for the disk to write the copy.
	syscall.Sync()
	return nil
}

// searchCopy measures the first search of a new process, and optionally the background work that follows it.
func (s *coldStore) searchCopy(ctx context.Context, query string, untilIdle bool) (search firstSearch, err error) {
	node := s.copy
	defer node.kill()
	if err := s.startWarm(ctx, node); err != nil {
		return search, err
	}

	databaseBefore := databaseCPU(node)
	before, beforeErr := node.cpu()
	began := time.Now()

	searchErr := node.find(ctx, query)

	search.wait = time.Since(began)
	answered, answeredErr := node.cpu()
	search.database = databaseCPU(node) - databaseBefore
	search.before, search.cpu = before, answered-before
	if err := errors.Join(searchErr, beforeErr, answeredErr); err != nil || !untilIdle {
		return search, err
	}

	if err := node.awaitIdle(ctx); err != nil {
		return search, err
	}
	idle, err := node.cpu()
	search.after = idle - answered
	return search, err
}

// startWarm starts a process, searches the tiny knowledge base, and waits for the work that these two leave behind.
func (s *coldStore) startWarm(ctx context.Context, node *server) error {
	if err := node.start(ctx); err != nil {
		return err
	}
	if err := node.in(tinyKB).find(ctx, s.corpus.warmUp); err != nil {
		return err
	}
	return awaitIdleFor(ctx, 500*time.Millisecond, node.cpu)
}

// databaseCPU returns the CPU time of the child processes besides the node, which are those of PostgreSQL.
func databaseCPU(node *server) time.Duration {
	return costOfChildren().cpu - procstat.TreeCPU(node.process.PID())
}

// erase deletes documents in a new process, which has not searched them. It returns the cost until they are erased and
// the server is idle, and the CPU time of the stop, which shows work that the server has put off.
func (s *coldStore) erase(ctx context.Context, documents []int) (cost workCost, stop time.Duration, err error) {
	node := s.original
	if err := s.startWarm(ctx, node); err != nil {
		return cost, 0, err
	}

	before := costOfChildren()
	err = inParallel(connections, len(documents), func(i int) error { return node.remove(ctx, documents[i]) })
	if err != nil {
		return cost, 0, err
	}
	s.erased += len(documents)
	if err := errors.Join(node.awaitDocuments(ctx, s.documents-s.erased), node.awaitIdle(ctx)); err != nil {
		return cost, 0, err
	}
	cost = costOfChildren().since(before)

	// A receipt is committed with the end of its document. Listing them earlier would add to the cost.
	receipts, err := node.countReceipts(ctx)
	if err == nil && receipts != s.erased {
		err = fmt.Errorf("%d erased documents have %d receipts", s.erased, receipts)
	}

	running, cpuErr := node.cpu()
	running += procstat.CPU(fmt.Sprint(node.process.PID()), false) // stop counts exited children too
	return cost, node.stop() - running, errors.Join(err, cpuErr)
}

// awaitDocuments waits until only that many documents are left, in whatever state.
func (a api) awaitDocuments(ctx context.Context, documents int) error {
	return poll(ctx, bulkPoll, func() (bool, error) {
		k, err := a.state(ctx)
		left := 0
		for _, n := range k.GetDocumentCounts() {
			left += int(n)
		}
		return left <= documents, err
	})
}

func (a api) countReceipts(ctx context.Context) (receipts int, err error) {
	req := &granaryv1.ListErasureReceiptsRequest{KnowledgeBase: a.kb, PageSize: 1000}
	for {
		var page granaryv1.ListErasureReceiptsResponse
		if err := a.call(ctx, "ErasureService/ListErasureReceipts", req, &page); err != nil {
			return 0, err
		}
		receipts += len(page.GetReceipts())

		if req.PageToken = page.GetNextPageToken(); req.GetPageToken() == "" {
			return receipts, nil
		}
	}
}
