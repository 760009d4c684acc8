package rerank

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"granary.dev/granary/internal/fair"
)

const (
	// localDepth is how many hits a local model reranks. Each takes tens of milliseconds of CPU.
	localDepth = 10
	// localWeight is the local model's share of a hit's score. The rest is the first-stage score.
	localWeight = 0.5
	// temperature flattens the sigmoid. Logits span about ±10, and the plain sigmoid would give all
	// good hits the same score.
	temperature = 4
)

// ErrBusy means that a local model had no CPU for a search.
var ErrBusy = errors.New("the local reranker is busy")

// CrossEncoder returns a logit for a query and each passage.
type CrossEncoder interface {
	Score(ctx context.Context, query string, passages []string) ([]float32, error)
}

// Local reranks with a model in this process. It is safe for concurrent use.
type Local struct {
	model   CrossEncoder
	timeout time.Duration
	queue   *fair.Queue
}

// NewLocal returns a reranker that takes its cores from a queue. A timeout of 0 is [DefaultTimeout].
func NewLocal(model CrossEncoder, timeout time.Duration, cores *fair.Queue) *Local {
	return &Local{model: model, timeout: cmp.Or(timeout, DefaultTimeout), queue: cores}
}

// Blend returns how many hits to rerank, and the weight of [Local.Scores] against the first stage.
func (l *Local) Blend() (depth int, weight float64) { return localDepth, localWeight }

// Scores returns the relevance of each text to the query, from 0 to 1. It takes at most the timeout.
// A search waits for its turn only for a quarter of that. Otherwise an overloaded node would spend
// its CPU on searches that all time out halfway.
func (l *Local) Scores(ctx context.Context, query string, texts []string) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()

	wait, stopWaiting := context.WithTimeout(ctx, l.timeout/4)
	defer stopWaiting()
	turn, err := l.queue.Take(wait, fair.TenantOf(ctx))
	if err != nil {
		return nil, cmp.Or(ctx.Err(), ErrBusy)
	}
	defer func() { fair.TurnOf(ctx).AddUse(turn.End()) }()

	logits, err := l.model.Score(ctx, query, texts)
	if err != nil {
		return nil, err
	}
	scores := make([]float64, len(logits))
	for i, logit := range logits {
		scores[i] = 1 / (1 + math.Exp(-float64(logit)/temperature))
	}
	return scores, nil
}
