package rerank

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/pipeline/service"
)

const (
	// minClipBytes is a length that any model accepts for both the query and a text.
	minClipBytes = 256
	// longQueryBytes is the length above which a timeout is blamed on the query. The model reads
	// the query once for each text.
	longQueryBytes = 1024
)

// inputError is a failure that one search has caused. It says nothing about the service.
type inputError struct{ error }

// Unwrap returns the cause.
func (e inputError) Unwrap() error { return e.error }

// isOutage reports whether other searches would fail too.
func isOutage(err error) bool {
	_, ofInput := errors.AsType[inputError](err)
	return !ofInput
}

// scoreBatch scores the texts of one request. Some services reject a pair that exceeds the model's
// context, so a rejected request is repeated with the longest inputs halved.
func (r *Reranker) scoreBatch(
	ctx context.Context,
	question string,
	texts []string,
	until time.Time,
) ([]float64, error) {
	scores, err := r.call(ctx, question, texts, time.Until(until))
	if errors.Is(err, context.DeadlineExceeded) && len(question) > longQueryBytes {
		return nil, inputError{err}
	}
	if !service.IsRejection(err) {
		return scores, err
	}
	// A timeout of the probe may only mean that this search has no time left.
	if err := r.probe(ctx, time.Until(until)); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return nil, err
	}
	limit := len(question)
	for _, text := range texts {
		limit = max(limit, len(text))
	}
	for service.IsRejection(err) && limit > minClipBytes {
		limit = max(limit/2, minClipBytes)
		clipped := make([]string, len(texts))
		for i, text := range texts {
			clipped[i] = clip.Bytes(text, limit)
		}
		if scores, err = r.call(ctx, clip.Bytes(question, limit), clipped, time.Until(until)); err == nil {
			return scores, nil
		}
	}
	return nil, inputError{err}
}

// probe scores one short pair.
func (r *Reranker) probe(ctx context.Context, limit time.Duration) error {
	_, err := r.call(ctx, "hello", []string{"hello"}, limit)
	return err
}
