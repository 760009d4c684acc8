// Package hotpaths has the benchmarks that make report compares with tools/report/baseline.txt.
// They need no disk, network or model, and do the same work on every run.
package hotpaths

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/search"
)

func BenchmarkChunk_I4(b *testing.B) {
	parsed := prose(2_000)
	measure(b, func() error {
		_, err := chunk.Split(parsed, chunk.Options{})
		return err
	})
}

func BenchmarkIndex_I4(b *testing.B) {
	chunks := proseChunks(b)
	measure(b, func() error {
		x, err := indexOf(chunks)
		if err == nil {
			x.Close()
		}
		return err
	})
}

func BenchmarkSearch_I4(b *testing.B) {
	x, err := indexOf(proseChunks(b))
	if err != nil {
		b.Fatal(err)
	}
	defer x.Close()
	measure(b, func() error {
		for range 20 {
			if _, err := x.View().Search(
				context.Background(),
				search.Query{Text: "silos barley river", Language: "en", Mode: search.ModeKeyword},
			); err != nil {
				return err
			}
		}
		return nil
	})
}

func BenchmarkReplay_I4(b *testing.B) {
	events := history(2_000)
	measure(b, func() error {
		k := kb.New("k")
		for i, e := range events {
			if err := k.Apply(int64(i+1), time.Unix(int64(i), 0), e); err != nil {
				return err
			}
		}
		return nil
	})
}

// measure reports the allocations of a step, which are the same on every machine. For times, see make compare.
func measure(b *testing.B, step func() error) {
	allocations := testing.AllocsPerRun(5, func() {
		if err := step(); err != nil {
			b.Fatal(err)
		}
	})
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(allocations, "mallocs/op") // package testing would hide "allocs/op"
}

func proseChunks(b *testing.B) []pipeline.Chunk {
	chunks, err := chunk.Split(prose(2_000), chunk.Options{})
	if err != nil {
		b.Fatal(err)
	}
	return chunks
}

// prose generates a deterministic text of paragraphs.
func prose(sentences int) *pipeline.Parsed {
	words := strings.Fields(
		"granary stores wheat barley oats tall silos beside river where barges load dawn millers grind flour bakers town rise early light ovens",
	)
	random := rand.New(rand.NewPCG(3, 4))
	var b strings.Builder
	var blocks []pipeline.Block
	start := 0
	for i := range sentences {
		b.WriteString("The")
		for range 8 + random.IntN(12) {
			b.WriteString(" " + words[random.IntN(len(words))])
		}
		b.WriteString(". ")
		if i%8 == 7 || i == sentences-1 {
			blocks = append(blocks, pipeline.Block{Start: start, End: b.Len() - 1})
			b.WriteString("\n\n")
			start = b.Len()
		}
	}
	return &pipeline.Parsed{Text: b.String(), Blocks: blocks}
}

func indexOf(chunks []pipeline.Chunk) (*search.Index, error) {
	var docs []search.SegmentDoc
	for i := 0; i < len(chunks); i += 10 {
		docs = append(docs, search.SegmentDoc{
			ID:       fmt.Sprint("d", i),
			Version:  1,
			Language: "en",
			Chunks:   chunks[i:min(i+10, len(chunks))],
		})
	}
	segment, err := search.BuildSegment(docs)
	if err != nil {
		return nil, err
	}
	x := search.New(search.Options{})
	return x, x.Apply(search.Batch{Revision: 1, Add: []*search.Segment{segment}})
}

// history returns the journal of a knowledge base with the given number of documents.
func history(documents int) []kb.Event {
	events := []kb.Event{&kb.Created{UID: "u"}}
	for i := range documents {
		id, attempt := fmt.Sprint("d", i), fmt.Sprint("a", i)
		events = append(events, &kb.DocumentAdded{
			ID:      id,
			Version: 1,
			Name:    id + ".txt",
			Source:  kb.Source{Blob: "b" + id, Size: 1, SHA256: id},
		},
			&kb.DocumentStarted{ID: id, Version: 1, Attempt: attempt, Stage: kb.StateParsing},
			&kb.DocumentChunked{ID: id, Version: 1, Attempt: attempt, Chunks: 3},
			&kb.DocumentIndexed{ID: id, Version: 1, Attempt: attempt, Chunks: 3})
	}
	return events
}
