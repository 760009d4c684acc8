// Package rerank runs a local reranking model or calls a service. A reranker (cross-encoder) reads the query
// and a text together, so it ranks better than independently computed vectors, but it is too slow
// for more than a few dozen texts.
package rerank

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/waits"
)

// Provider is a type of reranking service, which determines the wire format.
type Provider string

// The providers.
const (
	Cohere Provider = "cohere"
	Jina   Provider = "jina" // and any compatible service, such as vLLM
	Voyage Provider = "voyage"
	TEI    Provider = "tei"
)

// Providers lists the providers by their configuration names.
func Providers() []Provider { return []Provider{Cohere, Jina, Voyage, TEI} }

var defaultURLs = map[Provider]string{
	Cohere: "https://api.cohere.com/v2",
	Jina:   "https://api.jina.ai/v1",
	Voyage: "https://api.voyageai.com/v1",
}

// DefaultTimeout is how long a search waits for the reranker.
const DefaultTimeout = 2 * time.Second

const (
	teiBatchSize = 32 // TEI's default limit of texts per request
	probeTimeout = 10 * time.Second

	bytesPerText     = 256
	responseOverhead = 64 << 10
)

// Config describes a reranking service.
type Config struct {
	Provider Provider
	BaseURL  string // without "/rerank"; "" uses the provider's default
	Model    string // the provider's model name; TEI serves only one
	APIKey   service.Key
	Timeout  time.Duration // DefaultTimeout if 0
	Log      *slog.Logger  // logs outages and recoveries
	Breakers *breaker.Set  // shows outages to operators; may be nil
}

// complete validates c, applies defaults and returns the endpoint URL.
func (c Config) complete() (Config, string, error) {
	if !slices.Contains(Providers(), c.Provider) {
		return c, "", fmt.Errorf("unknown provider %q", c.Provider)
	}
	c.BaseURL = cmp.Or(c.BaseURL, defaultURLs[c.Provider])
	if c.BaseURL == "" {
		return c, "", fmt.Errorf("%s requires a URL", c.Provider)
	}
	u, err := service.Address(c.BaseURL)
	if err != nil {
		return c, "", err
	}
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	switch {
	case u.RawQuery != "":
		return c, "", errors.New("the URL must not have query parameters")
	case c.Model == "" && c.Provider != TEI:
		return c, "", errors.New("model is required")
	case c.Timeout < 0:
		return c, "", errors.New("timeout must not be negative")
	}
	u.Path = strings.TrimSuffix(u.Path, "/") + "/rerank"
	return c, u.String(), nil
}

// Check validates c.
func (c Config) Check() error {
	_, _, err := c.complete()
	return err
}

// Reranker calls a reranking service. It is safe for concurrent use.
type Reranker struct {
	config  Config
	client  *service.Client
	watch   *service.Watch
	breaker *breaker.Breaker
	queue   *fair.Queue
}

// New checks the configuration; it does not call the service.
func New(config Config) (*Reranker, error) {
	config, endpoint, err := config.complete()
	if err != nil {
		return nil, err
	}
	client := service.Client{
		Name:     "reranking service",
		Settings: "rerank",
		Stage:    "rerank",
		Prefix:   "RERANKER",
		Endpoint: endpoint,
		Model:    config.Model,
		Key:      config.APIKey,
	}
	r := &Reranker{config: config, client: client.Open(), queue: fair.New(fair.ForService(waits.RerankingService))}
	r.breaker = config.Breakers.For(breaker.ExternalAPI, "reranking").WithRules(breaker.Rules{
		IsFailure:   isOutage,
		IsRetryable: service.IsTransient,
		Kind:        pipeline.ReasonOf,
	})
	r.watch = service.NewWatch(
		"reranking service",
		"search results are not reranked",
		r.breaker,
		func(ctx context.Context) error {
			return r.probe(ctx, probeTimeout)
		},
		config.Log,
	)
	return r, nil
}

// Close stops background probing and closes idle connections. In-flight calls continue.
func (r *Reranker) Close() {
	r.watch.Close()
	r.client.Close()
}

// Outage returns the service's availability.
func (r *Reranker) Outage() service.Outage { return r.watch.State() }

// Scores returns the relevance of each text to the query, from 0 to 1. It takes at most the
// configured timeout, and fails immediately during a known outage.
func (r *Reranker) Scores(ctx context.Context, question string, texts []string) ([]float64, error) {
	turn, err := r.queue.Take(ctx, fair.TenantOf(ctx))
	if err != nil {
		return nil, err
	}
	defer turn.End()

	if outage := r.watch.State(); outage.Err != nil {
		return nil, outage.Err
	}
	batch := len(texts)
	if r.config.Provider == TEI {
		batch = teiBatchSize
	}
	out := make([]float64, 0, len(texts))
	until := time.Now().Add(r.config.Timeout)
	for len(out) < len(texts) {
		var scores []float64
		err := r.breaker.Retry(ctx, func(ctx context.Context) (err error) {
			scores, err = r.scoreBatch(ctx, question, texts[len(out):min(len(out)+batch, len(texts))], until)
			return err
		})
		if err != nil {
			if ctx.Err() == nil && !breaker.IsRejected(err) && isOutage(err) {
				r.watch.MarkUnavailable(err)
			}
			return nil, err
		}
		out = append(out, scores...)
	}
	return normalizeScores(out), nil
}

type request struct {
	Model     string   `json:"model,omitempty"`
	Query     string   `json:"query"`
	Documents []string `json:"documents,omitempty"`
	TopN      int      `json:"top_n,omitempty"`
	TopK      int      `json:"top_k,omitempty"` // Voyage
	Texts     []string `json:"texts,omitempty"` // TEI
	Truncate  bool     `json:"truncate,omitempty"`
}

func (r *Reranker) call(ctx context.Context, question string, texts []string, limit time.Duration) ([]float64, error) {
	q := request{Model: r.config.Model, Query: question, Documents: texts}
	switch r.config.Provider {
	case TEI:
		q = request{Query: question, Texts: texts, Truncate: true}
	case Voyage:
		q.TopK = len(texts)
	default:
		q.TopN = len(texts)
	}
	body, err := json.Marshal(q)
	if err != nil {
		return nil, fmt.Errorf("encode request: %w", err)
	}
	// Some services echo the texts.
	data, err := r.client.Post(ctx, body, limit, int64(2*len(body)+len(texts)*bytesPerText+responseOverhead))
	if err != nil {
		return nil, err
	}
	scores, err := parseScores(data, len(texts))
	if err != nil {
		return nil, r.client.BadResponse(err)
	}
	r.watch.RecordSuccess()
	return scores, nil
}

// result is the score of a text, under the names that services have for it.
type result struct {
	Index     int      `json:"index"`
	Relevance *float64 `json:"relevance_score"`
	Score     *float64 `json:"score"` // TEI
}

// parseScores returns the scores of n texts in input order. Services sort them by relevance.
func parseScores(data []byte, n int) ([]float64, error) {
	var results []result
	if err := json.Unmarshal(data, &results); err != nil {
		var answer struct {
			Results []result `json:"results"`
			Data    []result `json:"data"` // Voyage
		}
		if err := json.Unmarshal(data, &answer); err != nil {
			return nil, err
		}
		results = slices.Concat(answer.Results, answer.Data)
	}
	if len(results) != n {
		return nil, fmt.Errorf("%d scores for %d texts", len(results), n)
	}
	out, seen := make([]float64, n), make([]bool, n)
	for _, r := range results {
		score := cmp.Or(r.Relevance, r.Score)
		if r.Index < 0 || r.Index >= n || seen[r.Index] || score == nil {
			return nil, fmt.Errorf("index %d is out of range, duplicated or has no score", r.Index)
		}
		out[r.Index], seen[r.Index] = *score, true
	}
	return out, nil
}

// normalizeScores applies a sigmoid if any score is outside [0, 1], because some services return raw logits.
func normalizeScores(scores []float64) []float64 {
	if !slices.ContainsFunc(scores, func(s float64) bool { return s < 0 || s > 1 }) {
		return scores
	}
	for i, s := range scores {
		scores[i] = 1 / (1 + math.Exp(-s))
	}
	return scores
}
