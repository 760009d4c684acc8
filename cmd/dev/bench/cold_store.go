package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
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
type coldStore struct {
	name, model string
	dir         string // has the data folders, PostgreSQL's files and the texts of the chunks
	corpus      coldCorpus
	fleet       *fleet // nil with the embedded store

	original *server // never loses a document, so that later runs can reuse it
	erasing  *server // a copy of the original, in which documents are deleted
	copy     *server // a copy of that, for one search

	documents, chunks int // after the import
	erased            int
}

func (e *env) newColdStore(ctx context.Context, name, model string, c coldCorpus) (s *coldStore, err error) {
	settings, err := e.modelSettings(model)
	if err != nil {
		return nil, err
	}

	folder := fmt.Sprint("cold-", name, "-", c.chunks)
	if model != serviceModel {
		folder += "-" + model
	}
	s = &coldStore{
		name:     name,
		model:    model,
		dir:      filepath.Join(e.dir, folder),
		corpus:   c,
		original: e.newServer(filepath.Join(folder, "original"), settings),
		erasing:  e.newServer(filepath.Join(folder, "erasing"), settings),
		copy:     e.newServer(filepath.Join(folder, "copy"), settings),
	}
	if s.original.hasData() && !s.isImported() {
		return nil, fmt.Errorf("%s has no complete import; remove it", s.dir)
	}

	if name == "postgres" {
		if err := s.startDatabase(ctx, e, folder); err != nil {
			return nil, err
		}
	}

	// This runs before PostgreSQL stops. After an error, a node that outlived its database would not stop.
	e.onExit(func() error {
		s.original.stop()
		cleaning := context.WithoutCancel(ctx)
		return errors.Join(s.removeCopy(cleaning, s.erasing), s.removeCopy(cleaning, s.copy))
	})
	return s, nil
}

// startDatabase starts PostgreSQL. Each server is a cluster of its own, with a database of its name.
func (s *coldStore) startDatabase(ctx context.Context, e *env, folder string) (err error) {
	if s.fleet, err = e.newFleet(ctx, folder, s.original.settings, defaultWAL()...); err != nil {
		return err
	}
	for _, node := range []*server{s.original, s.erasing, s.copy} {
		node.store = s.fleet.pg.URL(node.name())
		node.join = node
	}

	if !s.isImported() {
		_, err = s.fleet.db.Exec(ctx, `CREATE DATABASE original`)
	}
	return err
}

func (s *coldStore) setting() string {
	model := ""
	if s.model != serviceModel {
		model = ", model " + s.model
	}
	return fmt.Sprintf("%d chunks in %d documents, %s store%s; %s", s.chunks, s.documents, s.name, model, machine())
}

// makeCopy replaces a server's data folder and database with those of another. That also puts them into the page cache.
func (s *coldStore) makeCopy(ctx context.Context, from, to *server) error {
	if err := s.removeCopy(ctx, to); err != nil {
		return err
	}

	// Unlike os.CopyFS, cp keeps the permissions of the keys.
	if err := runCommand(ctx, nil, nil, []string{"cp", "-a", from.dir, to.dir}); err != nil {
		return err
	}

	if s.fleet != nil {
		statement := fmt.Sprintf(`CREATE DATABASE %q TEMPLATE %q STRATEGY FILE_COPY`, to.name(), from.name())
		if _, err := s.fleet.db.Exec(ctx, statement); err != nil {
			return err
		}
	}

	// Otherwise, the commit of the search's audit record could wait for the disk to write the copy.
	syscall.Sync()
	return nil
}

// removeCopy removes a server's data folder and database, if it has any.
func (s *coldStore) removeCopy(ctx context.Context, node *server) error {
	node.kill()
	if err := os.RemoveAll(node.dir); err != nil || s.fleet == nil {
		return err
	}

	_, err := s.fleet.db.Exec(ctx, fmt.Sprintf(`DROP DATABASE IF EXISTS %q WITH (FORCE)`, node.name()))
	return err
}

// readIntoPageCache reads all files below dir, so that a kept store is measured like one that has just been written.
func readIntoPageCache(dir string) error {
	files := os.DirFS(dir)
	return fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && d.Name() != textsFile {
			err = readAndDiscard(files, name)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // PostgreSQL is running, and removes files
		}
		return err
	})
}

func readAndDiscard(files fs.FS, name string) error {
	file, err := files.Open(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, file)
	return errors.Join(err, file.Close())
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
	node := s.erasing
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
