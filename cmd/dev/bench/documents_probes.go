package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"time"

	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// slowMessages reads from a server's log how long messages held a mailbox, and prints warnings and errors.
type slowMessages struct {
	mu      sync.Mutex
	pending []byte // the start of a line
	took    []time.Duration
}

var slowMessageLine = regexp.MustCompile(`slow mailbox message.*milliseconds\D+(\d+)`)

func (s *slowMessages) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines := bytes.Split(append(s.pending, p...), []byte("\n"))
	s.pending = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		if m := slowMessageLine.FindSubmatch(line); m != nil {
			took, _ := time.ParseDuration(string(m[1]) + "ms")
			s.took = append(s.took, took)
		} else if !bytes.Contains(line, []byte("INFO")) {
			note("%s", line)
		}
	}
	return len(p), nil
}

func (s *slowMessages) take() (took []time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	took, s.took = s.took, nil
	return took
}

// uploadAndFind adds a document, and returns how long it takes until a keyword search finds it.
func (b *documentsBench) uploadAndFind(ctx context.Context, n int) (time.Duration, error) {
	began, word := time.Now(), fmt.Sprint(7_000_000+n)
	err := b.server.add(ctx, &granaryv1.DocumentSpec{MediaType: "text/plain"}, "Invoice "+word)
	search := &granaryv1.SearchRequest{
		KnowledgeBase: "kb",
		Query:         word,
		Retrieval:     &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
	}
	for found := new(granaryv1.SearchResponse); err == nil && len(found.GetHits()) == 0; {
		err = errors.Join(
			ctxtime.Sleep(ctx, 10*time.Millisecond),
			b.server.call(ctx, "SearchService/Search", search, found),
		)
	}
	return time.Since(began), err
}
