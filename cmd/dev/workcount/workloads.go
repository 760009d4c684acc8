package main

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"granary.dev/granary/client"
	"granary.dev/granary/internal/ctxtime"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A workload is one kind of request. Each round sends the same ones.
type workload struct {
	name     string
	requests int // in a round; few, so that some round meets no timer
	rounds   int
	unstable []string // metrics that differ between runs, and are left out
	send     func(ctx context.Context, i int) error
}

func (s *server) workloads() []workload {
	search := func(name string, words int, options object) workload {
		send := func(ctx context.Context, i int) error {
			request := object{"knowledgeBase": "manuals", "query": query(i, words)}
			maps.Copy(request, options)
			return s.call(ctx, "SearchService/Search", request, `"hits"`)
		}
		return workload{name: name, requests: 2, rounds: 24, send: send}
	}
	user := object{"user": "ada", "groups": []string{"g0"}}

	return []workload{
		{name: "get-document", requests: 2, rounds: 24, send: func(ctx context.Context, i int) error {
			name := fmt.Sprint("knowledgeBases/manuals/documents/m", i)
			return s.call(ctx, "DocumentService/GetDocument", object{"name": name}, name)
		}},

		search("keyword-search", 3, object{"retrieval": object{"mode": "SEARCH_MODE_KEYWORD"}}),
		search("hybrid-search", 3, nil),
		search("restricted-search", 3, object{"asUser": user}),
		search("as-you-type", 1, object{"asYouType": true}),
		search("results-page", 1, object{
			"countTotal": true,
			"filter":     `metadata.team != "none"`,
			"facets":     []object{{"field": "metadata.team"}},
		}),
		{
			name:     "answer",
			requests: 1,
			rounds:   12,
			unstable: []string{sqlStatements}, // under load, each round meets a background write
			send: func(ctx context.Context, i int) error {
				request := object{"knowledgeBase": "manuals", "question": "Where is the " + query(i, 3) + "?"}
				return s.call(ctx, "AskService/Ask", request, "ANSWER_OUTCOME_ANSWERED")
			},
		},
		s.ingestion(),
	}
}

// ingestion creates a knowledge base, and waits until its first document is indexed.
func (s *server) ingestion() workload {
	var round int
	record := object{"documentId": "manual", "text": manual(0, 40), "mediaType": "text/markdown"}
	return workload{
		name:     "first-document",
		requests: 1,
		rounds:   4,
		unstable: []string{allocations, sqlStatements}, // timing decides which events share a commit
		send: func(ctx context.Context, _ int) error {
			round++
			return s.load(ctx, fmt.Sprint("new-", round), record)
		},
	}
}

// fill adds four long documents.
func (s *server) fill(ctx context.Context) error {
	var manuals []object
	for i := range 4 {
		manuals = append(manuals, object{
			"documentId": fmt.Sprint("m", i),
			"text":       manual(i, 250),
			"mediaType":  "text/markdown",
			"metadata":   object{"team": word(i % 3)},
			"access":     object{"allow": []object{{"principals": []string{fmt.Sprint("group:g", i%2)}}}},
		})
	}

	if err := s.load(ctx, "manuals", manuals...); err != nil {
		return err
	}
	return s.awaitCompaction(ctx, "manuals")
}

// awaitCompaction waits until an idle index has merged its segments. That happens on a timer, and saves a search 6 % of
// its statements, so the machine's speed would decide which workloads gain.
func (s *server) awaitCompaction(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	for {
		err := s.call(ctx, "QualityService/GetAnalytics", object{"knowledgeBase": id}, `"segments":1`)
		if err == nil || ctxtime.Sleep(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

// load waits for each record, because otherwise timing would decide the order of the index's segments.
func (s *server) load(ctx context.Context, id string, records ...object) error {
	c, err := client.New(s.node.URL(), client.Token(s.token))
	if err != nil {
		return err
	}
	kb, err := c.CreateKB(ctx, id)
	if err != nil {
		return err
	}

	for _, record := range records {
		request := object{"parent": id, "records": []object{record}}
		if err := s.call(ctx, "DocumentService/BatchUpsertDocuments", request, ""); err != nil {
			return err
		}

		var documents []*v1.Document
		for d, err := range kb.Documents(ctx) {
			if err != nil {
				return err
			}
			documents = append(documents, d)
		}
		if err := kb.Wait(ctx, documents...); err != nil {
			return err
		}
	}
	return nil
}

// word returns a made-up word. Those of a low rank are short and frequent.
func word(rank int) string {
	const consonants, vowels = "bdfgklmnprstv", "aeiou"

	var letters []byte
	for n := rank + 100; n > 0; n /= len(consonants) * len(vowels) {
		letters = append(letters, consonants[n%len(consonants)], vowels[n%len(vowels)])
	}
	return string(letters) + "n"
}

// phrase draws words by Zipf's law.
func phrase(random *rand.Rand, length int) string {
	const vocabulary = 8000

	words := make([]string, length)
	for i := range words {
		words[i] = word(int(math.Pow(vocabulary, random.Float64())))
	}
	return strings.Join(words, " ")
}

// query starts with a frequent word, and goes on with rarer ones.
func query(i, length int) string {
	return strings.Join([]string{word(2 + i), word(30 + i), word(300 + i)}[:length], " ")
}

func manual(seed, sections int) string {
	random := rand.New(rand.NewPCG(uint64(seed), 1))

	var text strings.Builder
	for range sections {
		fmt.Fprintf(&text, "\n\n## %s\n\n", phrase(random, 3))
		for range 6 {
			fmt.Fprintf(&text, "The %s is one of the %s. ", phrase(random, 5), phrase(random, 6))
		}
	}
	return text.String()
}
