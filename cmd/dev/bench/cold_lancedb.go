package main

import (
	"context"
	"errors"
	"slices"
	"time"
)

// measureLanceDB gives LanceDB the chunks of both knowledge bases, and returns the median cost of opening the large
// table and searching it once.
func (b *coldBench) measureLanceDB(ctx context.Context, c coldCorpus, tiny, large []string) (firstSearch, error) {
	writer, err := b.env.startPeer(ctx, b.python, "lancedb")
	if err != nil {
		return firstSearch{}, err
	}
	err = errors.Join(writeTable(writer, tinyKB, tiny), writeTable(writer, largeKB, large), writer.stop())
	if err != nil {
		return firstSearch{}, err
	}
	note("LanceDB has %d chunks.", len(large))

	runs := make([]firstSearch, len(c.queries))
	for i, query := range c.queries {
		if runs[i], err = b.searchNewLanceDB(ctx, c.warmUp, query); err != nil {
			return firstSearch{}, err
		}
	}
	return medianSearch(runs), nil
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
func (b *coldBench) searchNewLanceDB(ctx context.Context, warmUp, query string) (firstSearch, error) {
	peer, err := b.env.startPeer(ctx, b.python, "lancedb")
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
