package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// measureLanceDB returns the median cost of opening a table with the chunks of the large knowledge base, and searching
// it once.
func (b *coldBench) measureLanceDB(ctx context.Context, store *coldStore) (_ firstSearch, err error) {
	c := store.corpus
	dir := filepath.Join(b.env.dir, fmt.Sprint("cold-lancedb-", c.chunks))
	if !exists(dir) {
		if err := b.fillLanceDB(ctx, store, dir); err != nil {
			return firstSearch{}, err
		}
	}
	if err := readIntoPageCache(dir); err != nil {
		return firstSearch{}, err
	}

	runs := make([]firstSearch, len(c.queries))
	for i, query := range c.queries {
		if runs[i], err = b.searchNewLanceDB(ctx, dir, c.warmUp, query); err != nil {
			return firstSearch{}, err
		}
	}
	return medianSearch(runs), nil
}

// fillLanceDB writes a table for each knowledge base. Later runs reuse dir, so it appears only when it is complete.
func (b *coldBench) fillLanceDB(ctx context.Context, store *coldStore, dir string) error {
	partial := dir + ".partial"
	texts, err := store.readTexts()
	if err := errors.Join(err, os.RemoveAll(partial)); err != nil {
		return err
	}

	writer, err := b.env.startPeerIn(ctx, b.python, "lancedb", partial)
	if err != nil {
		return err
	}
	err = errors.Join(writeTable(writer, tinyKB, texts.Tiny), writeTable(writer, largeKB, texts.Large), writer.stop())
	if err != nil {
		return err
	}

	note("LanceDB has %d chunks.", len(texts.Large))
	return os.Rename(partial, dir)
}

// writeTable builds the indexes after the last row, so that a search has no rows to scan. IVF_SQ suits a first search,
// which reads only the partitions that it probes.
func writeTable(peer *pythonPeer, table string, texts []string) error {
	// Each batch becomes a file that a search may have to open, so they are large.
	const batch = 200_000

	var requests []peerRequest
	for rows := range slices.Chunk(texts, batch) {
		requests = append(requests, peerRequest{Action: "add", Table: table, Texts: rows})
	}
	indexes := []peerRequest{{Action: "index_text"}, {Action: "index_vectors", Index: indexIVF}}

	for _, req := range append(requests, indexes...) {
		if _, err := peer.ask(req); err != nil {
			return err
		}
	}
	return nil
}

// searchNewLanceDB measures a new process that has searched the tiny table, and so has loaded its code.
func (b *coldBench) searchNewLanceDB(ctx context.Context, dir, warmUp, query string) (firstSearch, error) {
	peer, err := b.env.startPeerIn(ctx, b.python, "lancedb", dir)
	if err != nil {
		return firstSearch{}, err
	}
	if _, err := peer.ask(peerRequest{Action: "open_and_search", Table: tinyKB, Texts: []string{warmUp}}); err != nil {
		return firstSearch{}, err
	}

	began := time.Now()
	res, err := peer.ask(peerRequest{Action: "open_and_search", Table: largeKB, Texts: []string{query}})
	search := firstSearch{cpu: res.CPU, wait: time.Since(began)}
	return search, errors.Join(err, peer.stop())
}
