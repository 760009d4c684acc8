package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// promptScore rates the prompts of a set's questions.
type promptScore struct {
	whole float64 // the share that has every chunk of the evidence
	part  float64 // the share that has a chunk of each piece of the evidence
	bytes float64 // the mean size, with the instructions
}

// measurePrompts shows how often the prompt of an answer holds the evidence, with only the hits and by default.
func (llm *recordingLLM) measurePrompts(ctx context.Context, out io.Writer, c *devserver.Client, sets []*set) error {
	// An explicit number of up to ten hits is a limit, so they are not expanded.
	onlyHits := &granaryv1.RetrievalConfig{TopN: new(int32(ranks))}

	var body [][]string
	for _, s := range sets {
		if !s.judgesPassages() {
			continue
		}
		chunks, err := listChunks(ctx, c, s)
		if err != nil {
			return fmt.Errorf("%s: list the chunks: %w", s.name, err)
		}

		row := []string{s.name, s.half, strconv.Itoa(len(s.questions))}
		labels := s.labelChunks(chunks)
		for _, settings := range []*granaryv1.RetrievalConfig{onlyHits, nil} {
			score, err := llm.ratePrompts(ctx, c, s, labels, settings)
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			row = append(row, fmt.Sprintf("%.3f / %.3f", score.whole, score.part), fmt.Sprintf("%.0f", score.bytes))
		}
		body = append(body, row)
	}

	const title = "evidence in the prompt: all / some of each piece"
	printTable(out, []string{title, "half", "questions", "ten hits", "bytes", "default", "bytes"}, body)
	return nil
}

func (llm *recordingLLM) ratePrompts(
	ctx context.Context,
	c *devserver.Client,
	s *set,
	labels [][]piece,
	settings *granaryv1.RetrievalConfig,
) (score promptScore, err error) {
	share := 1 / float64(len(s.questions))
	for i, q := range s.questions {
		req := &granaryv1.AskRequest{KnowledgeBase: s.knowledgeBase(), Question: q.text, Retrieval: settings}
		hits, err := passagesOf(ctx, c, req)
		if err != nil {
			return score, fmt.Errorf("ask %q: %w", q.text, err)
		}

		// The last hits may not have fitted into the prompt.
		passages, size := llm.takePrompts()
		whole, part := holdsEvidence(hits[:min(passages, len(hits))], labels[i])
		if whole {
			score.whole += share
		}
		if part {
			score.part += share
		}
		score.bytes += share * float64(size)
	}
	return score, nil
}

// holdsEvidence reports whether some passages have all chunks of each piece, and whether they have one of each.
func holdsEvidence(passages []*granaryv1.Hit, pieces []piece) (whole, part bool) {
	isGiven := func(chunk *granaryv1.Hit) bool {
		return slices.ContainsFunc(passages, func(h *granaryv1.Hit) bool {
			return h.GetDocument() == chunk.GetDocument() && h.GetChunk() == chunk.GetChunk()
		})
	}

	whole = true
	for _, p := range pieces {
		missing := slices.DeleteFunc(slices.Clone(p), isGiven)
		if len(missing) == len(p) {
			return false, false
		}
		whole = whole && len(missing) == 0
	}
	return whole, true
}

// passagesOf asks a question, and returns the passages of its answer.
func passagesOf(ctx context.Context, c *devserver.Client, req *granaryv1.AskRequest) ([]*granaryv1.Hit, error) {
	stream, err := c.Answers.Ask(ctx, req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }()

	var hits []*granaryv1.Hit
	for {
		m, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return hits, nil
		}
		if err != nil {
			return nil, err
		}
		hits = append(hits, m.GetFound().GetHits()...)
	}
}
