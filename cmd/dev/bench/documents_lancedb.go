package main

import (
	"context"
	"fmt"
	"time"
)

// peerRounds is lower than searchRounds, because some of LanceDB's searches are slow.
const peerRounds = 100

// runPeer gives LanceDB the same records, with the vectors in JSON as the embedding service sends them. It then
// measures each vector index in turn.
func (b *documentsBench) runPeer(ctx context.Context) error {
	b.server.stop()
	if b.python == "" {
		return nil
	}
	peer, err := b.env.startPeer(ctx, b.python, "lancedb")
	if err != nil {
		return err
	}

	loading, err := b.loadPeer(peer)
	if err != nil {
		return err
	}
	if err := b.compareSearch(peer, "full-text index", keywordSearch, peerRequest{Action: "keyword"}); err != nil {
		return err
	}

	// Granary can filter by any key without a declared index. LanceDB gets one, whose cost is not counted.
	if _, err := peer.ask(peerRequest{Action: "index_column", Column: "team"}); err != nil {
		return err
	}

	for _, index := range b.peerIndexes {
		if err := b.measurePeerIndex(peer, index, loading); err != nil {
			return err
		}
	}
	return nil
}

// loadPeer adds the records and builds the full-text index. It returns the CPU time of both.
func (b *documentsBench) loadPeer(peer *pythonPeer) (cpu time.Duration, err error) {
	const batch = 10 * importBatch
	for from := 0; from < b.documents; from += batch {
		req := peerRequest{Action: "add"}
		for n := from; n < from+batch; n++ {
			req.Texts = append(req.Texts, b.corpus.passage(n))
			req.Metadata = append(req.Metadata, recordMetadata(n))
		}

		added, err := peer.ask(req)
		if err != nil {
			return 0, err
		}
		cpu += added.CPU
	}

	indexed, err := peer.ask(peerRequest{Action: "index_text"})
	return cpu + indexed.CPU, err
}

// measurePeerIndex builds a vector index, and reports the import rate, recall and searches with it. loading is
// the CPU time of the import without that index.
func (b *documentsBench) measurePeerIndex(peer *pythonPeer, index string, loading time.Duration) error {
	built, err := peer.ask(peerRequest{Action: "index_vectors", Index: index})
	if err != nil {
		return err
	}
	recall, err := b.groundTruth().recall(func(question string) ([]string, error) {
		found, err := peer.ask(peerRequest{Action: "nearest", Texts: []string{question}})
		return found.Texts, err
	})
	if err != nil {
		return err
	}

	cpu := loading + built.CPU
	figure := fmt.Sprintf("%.0f documents per CPU second; stored %s; recall@10 %.3f",
		float64(b.documents)/cpu.Seconds(), megabytes(built.Bytes), recall)
	b.peerRow("P15: LanceDB with "+index+", import", figure, b.importCPU, cpu)

	if err := b.compareSearch(peer, index, hybridSearch, peerRequest{Action: "hybrid"}); err != nil {
		return err
	}
	return b.compareSearch(peer, index, rareSearch, peerRequest{Action: "hybrid", Filter: "team = 't7'"})
}

// compareSearch reports the CPU time of LanceDB's equivalent of a search, after a round that warms up.
func (b *documentsBench) compareSearch(peer *pythonPeer, index string, kind searchKind, req peerRequest) error {
	var cpu time.Duration
	for range 2 {
		req.Texts = nil
		for range peerRounds {
			b.asked++
			req.Texts = append(req.Texts, b.corpus.question(b.asked, b.documents))
		}

		searched, err := peer.ask(req)
		if err != nil {
			return err
		}
		cpu = searched.CPU / peerRounds
	}

	b.peerRow("P16: LanceDB with "+index+", "+kind.name, ms(cpu)+" CPU", b.searchCPU[kind.name], cpu)
	return nil
}

// peerRow prints a figure of LanceDB, with the ratio of the CPU times if Granary's was measured.
func (b *documentsBench) peerRow(workload, figure string, ours, theirs time.Duration) {
	ratio := "–"
	if ours > 0 {
		ratio = "Granary takes " + times(ours, theirs) + " its CPU time"
	}
	row(workload, "–", figure, ratio, fmt.Sprintf("%d documents; %s", b.documents, machine()))
}
