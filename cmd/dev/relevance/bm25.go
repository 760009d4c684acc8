package main

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The textbook parameters of BM25.
const (
	k1 = 1.2
	b  = 0.75
)

// bm25 is the baseline: BM25 as Lucene runs it, with a stemmer and stop words, over the server's chunks and their
// headings. It shares no code with the server's index.
type bm25 struct {
	analyzer      *analyzer
	chunks        []*granaryv1.Hit
	lengths       []int
	averageLength float64
	frequencies   map[string]map[int]int // by word and chunk
}

func newBM25(chunks []*granaryv1.Hit, a *analyzer) *bm25 {
	index := &bm25{analyzer: a, chunks: chunks, frequencies: make(map[string]map[int]int)}
	for i, c := range chunks {
		words := a.analyze(strings.Join(c.GetHeadings(), "\n") + "\n" + c.GetText())
		for _, word := range words {
			if index.frequencies[word] == nil {
				index.frequencies[word] = make(map[int]int)
			}
			index.frequencies[word][i]++
		}
		index.lengths = append(index.lengths, len(words))
		index.averageLength += float64(len(words)) / float64(len(chunks))
	}
	return index
}

// search returns the matching chunks, best first.
func (x *bm25) search(query string) (hits []*granaryv1.Hit) {
	scores := make([]float64, len(x.chunks))
	for _, word := range x.analyzer.analyze(query) {
		df := float64(len(x.frequencies[word]))
		idf := math.Log(1 + (float64(len(x.chunks))-df+0.5)/(df+0.5))
		for chunk, count := range x.frequencies[word] {
			tf := float64(count)
			scores[chunk] += idf * tf * (k1 + 1) / (tf + k1*(1-b+b*float64(x.lengths[chunk])/x.averageLength))
		}
	}

	var matches []int
	for chunk, score := range scores {
		if score > 0 {
			matches = append(matches, chunk)
		}
	}
	slices.SortFunc(matches, func(i, j int) int { return cmp.Or(cmp.Compare(scores[j], scores[i]), i-j) })

	for _, chunk := range matches {
		hits = append(hits, x.chunks[chunk])
	}
	return hits
}

// listChunks returns all chunks of a set's knowledge base, in the form of hits.
func listChunks(ctx context.Context, c *devserver.Client, s *set) (chunks []*granaryv1.Hit, err error) {
	const pageSize = 500

	for i := range s.documents {
		req := &granaryv1.ListChunksRequest{Parent: s.documentName(i), PageSize: pageSize}
		for more := true; more; more = req.GetPageToken() != "" {
			res, err := c.Documents.ListChunks(ctx, req)
			if err != nil {
				return nil, err
			}
			for _, chunk := range res.GetChunks() {
				chunks = append(chunks, &granaryv1.Hit{
					Document: req.GetParent(),
					Chunk:    chunk.GetOrdinal(),
					Start:    chunk.GetStart(),
					End:      chunk.GetEnd(),
					Page:     chunk.GetPage(),
					Headings: chunk.GetHeadings(),
					Text:     chunk.GetText(),
					Language: chunk.GetLanguage(),
				})
			}
			req.PageToken = res.GetNextPageToken()
		}
	}
	return chunks, nil
}
