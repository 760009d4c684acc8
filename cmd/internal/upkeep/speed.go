package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/search"
)

// Speed is compared with that of the last release by a few steps that need no disk, network or
// model. Allocations are the same on every machine. Times are beside that of sorting numbers,
// in the same moment; a machine that is busy still moves them, so they are told only.

// cost is of one step.
type cost struct {
	Allocations float64 `json:"allocations"`
	Ratio       float64 `json:"ratio"`           // of its time to that of sorting
	Known       float64 `json:"known,omitempty"` // allocations that were taken over since
}

const (
	rounds  = 7   // the fastest counts
	tooMany = 1.2 // times the allocations that are known
	slower  = 1.5 // times as long: worth a word
)

// speed compares with the last release.
func speed(context.Context, []*program) (finding, error) {
	f := finding{what: "speed"}
	var before map[string]cost
	if err := readJSON(kept+"speed.json", &before); err != nil {
		return f, err
	}
	now, err := measureAll()
	if err != nil {
		return f, err
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(now)) {
		was, is := before[name], now[name]
		if was.Ratio == 0 {
			continue // the last release did not have it
		}
		part := fmt.Sprintf("%s %.2f (allocations %.2f)", name, is.Ratio/was.Ratio, is.Allocations/was.Allocations)
		if is.Ratio > slower*was.Ratio {
			part += " SLOWER"
		}
		parts = append(parts, part)
		if most := max(was.Allocations, was.Known); is.Allocations > tooMany*most {
			f.act = append(f.act, fmt.Sprintf("%s makes %.0f allocations instead of %.0f: find out why, or take the number over with go run ./cmd/internal/upkeep speed", name, is.Allocations, most))
		}
	}
	f.text = "times of the last release: " + strings.Join(parts, ", ")
	return f, nil
}

// keepSpeed takes the allocations over, or after a release everything.
func keepSpeed(released bool) error {
	const path = kept + "speed.json"
	var list map[string]cost
	if err := readJSON(path, &list); err != nil {
		return err
	}
	measured, err := measureAll()
	if err != nil {
		return err
	}
	for name, now := range measured {
		was, there := list[name]
		if there && !released {
			was.Known = now.Allocations
			now = was
		}
		list[name] = now
	}
	return writeJSON(path, list)
}

// measureAll runs every step beside the sorting.
func measureAll() (map[string]cost, error) {
	numbers := make([]uint32, 100_000)
	random := rand.New(rand.NewPCG(1, 2))
	sorting := func() error {
		for i := range numbers {
			numbers[i] = random.Uint32()
		}
		slices.Sort(numbers)
		return nil
	}
	list, err := steps()
	if err != nil {
		return nil, err
	}
	out := make(map[string]cost)
	for name, step := range list {
		if err := step(); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		c := cost{Allocations: allocations(step)}
		best, peer := time.Duration(1<<62), time.Duration(1<<62)
		for range rounds {
			peer, best = min(peer, took(sorting)), min(best, took(step))
		}
		c.Ratio = float64(best) / float64(peer)
		out[name] = c
	}
	return out, nil
}

func took(step func() error) time.Duration {
	begin := time.Now()
	_ = step() // it was tried before
	return time.Since(begin)
}

// steps are what is measured, by name. Each does the same work every time.
func steps() (map[string]func() error, error) {
	text, blocks := prose(2_000)
	parsed := &pipeline.Parsed{Text: text, Blocks: blocks}
	chunks, err := chunk.Split(parsed, chunk.Options{})
	if err != nil {
		return nil, err
	}
	index, err := indexOf(chunks)
	events := history(2_000)
	return map[string]func() error{
		"cutting": func() error {
			_, err := chunk.Split(parsed, chunk.Options{})
			return err
		},
		"indexing": func() error {
			x, err := indexOf(chunks)
			if err == nil {
				x.Close()
			}
			return err
		},
		"searching": func() (err error) {
			for range 20 {
				if _, err = index.View().Search(context.Background(), search.Query{Text: "silos barley river", Language: "en", Mode: search.ModeKeyword}); err != nil {
					break
				}
			}
			return err
		},
		"loading": func() error {
			k := kb.New("k")
			for i, e := range events {
				if err := k.Apply(int64(i+1), time.Unix(int64(i), 0), e); err != nil {
					return err
				}
			}
			return nil
		},
	}, err
}

// prose makes a text of paragraphs, always the same.
func prose(sentences int) (string, []pipeline.Block) {
	words := strings.Fields("granary stores wheat barley oats tall silos beside river where barges load dawn millers grind flour bakers town rise early light ovens")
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
	return b.String(), blocks
}

func indexOf(chunks []pipeline.Chunk) (*search.Index, error) {
	var docs []search.SegmentDoc
	for i := 0; i < len(chunks); i += 10 {
		docs = append(docs, search.SegmentDoc{ID: fmt.Sprint("d", i), Version: 1, Language: "en", Chunks: chunks[i:min(i+10, len(chunks))]})
	}
	segment, err := search.BuildSegment(docs)
	if err != nil {
		return nil, err
	}
	x := search.New(search.Options{})
	return x, x.Apply(search.Batch{Revision: 1, Add: []*search.Segment{segment}})
}

// history is the journal of a knowledge base with some documents.
func history(documents int) []kb.Event {
	events := []kb.Event{&kb.Created{UID: "u"}}
	for i := range documents {
		id, attempt := fmt.Sprint("d", i), fmt.Sprint("a", i)
		events = append(events, &kb.DocumentAdded{ID: id, Version: 1, Name: id + ".txt", Source: kb.Source{Blob: "b" + id, Size: 1, SHA256: id}},
			&kb.DocumentStarted{ID: id, Version: 1, Attempt: attempt, Stage: kb.StateParsing},
			&kb.DocumentChunked{ID: id, Version: 1, Attempt: attempt, Chunks: 3},
			&kb.DocumentIndexed{ID: id, Version: 1, Attempt: attempt, Chunks: 3})
	}
	return events
}
