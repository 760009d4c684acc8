// Package rerank asks a reranking service which of some texts answer a question best. Such a
// model reads question and text together, and so judges better than vectors that were made
// apart, but it is too slow for more than some tens of texts.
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
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

// Provider is a kind of service: what its requests look like.
type Provider string

// The providers.
const (
	Cohere Provider = "cohere"
	Jina   Provider = "jina" // and everything that is compatible with it, such as vLLM
	Voyage Provider = "voyage"
	TEI    Provider = "tei"
)

// Providers are all kinds, as people name them.
func Providers() []Provider { return []Provider{Cohere, Jina, Voyage, TEI} }

var addresses = map[Provider]string{
	Cohere: "https://api.cohere.com/v2",
	Jina:   "https://api.jina.ai/v1",
	Voyage: "https://api.voyageai.com/v1",
}

// DefaultTimeout is how long a search waits for the order.
const DefaultTimeout = 2 * time.Second

const (
	batchOfTEI = 32 // texts that it takes in a request unless it is told otherwise
	probeLimit = 10 * time.Second

	bytesPerText     = 256
	responseOverhead = 64 << 10
)

// Config describes a reranking service.
type Config struct {
	Provider Provider
	BaseURL  string // up to and without "/rerank"; "": where the provider is by default
	Model    string // its name there; TEI has one only
	APIKey   service.Secret
	Timeout  time.Duration // DefaultTimeout if 0
	Log      *slog.Logger  // is told when the service is away, and when it is back
	Breakers *breaker.Set  // where operators see that; nil: nowhere
}

// complete checks c, fills its defaults and returns the address of requests.
func (c Config) complete() (Config, string, error) {
	if !slices.Contains(Providers(), c.Provider) {
		return c, "", fmt.Errorf("unknown provider %q", c.Provider)
	}
	c.BaseURL = cmp.Or(c.BaseURL, addresses[c.Provider])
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

// Check tells what is wrong with c.
func (c Config) Check() error {
	_, _, err := c.complete()
	return err
}

// Reranker asks a service. It is safe for concurrent use.
type Reranker struct {
	config Config
	client *service.Client
	watch  *service.Watch
	calls  *breaker.Breaker
}

// New checks the configuration; it does not call the service.
func New(config Config) (*Reranker, error) {
	config, endpoint, err := config.complete()
	if err != nil {
		return nil, err
	}
	client := service.Client{Name: "reranking service", Settings: "rerank", Stage: "rerank", Prefix: "RERANKER", Endpoint: endpoint, Model: config.Model, Key: config.APIKey}
	r := &Reranker{config: config, client: client.Open()}
	r.calls = config.Breakers.For(breaker.ExternalAPI, "reranking").By(breaker.Rules{Repeat: service.Hiccup, Kind: pipeline.ReasonOf})
	r.watch = service.NewWatch("reranking service", "search results are not reranked", r.calls, func(ctx context.Context) error {
		_, err := r.ask(ctx, "hello", []string{"hello"}, probeLimit)
		return err
	}, config.Log)
	return r, nil
}

// Close ends what goes on by itself. Calls under way go on.
func (r *Reranker) Close() {
	r.watch.Close()
	r.client.Close()
}

// Outage tells whether the service can be asked.
func (r *Reranker) Outage() service.Outage { return r.watch.State() }

// Scores tells how well each text answers the question, 0..1. It takes as long as configured,
// and no time while the service is known to be away.
func (r *Reranker) Scores(ctx context.Context, question string, texts []string) ([]float64, error) {
	if away := r.watch.State(); away.Err != nil {
		return nil, away.Err
	}
	batch := len(texts)
	if r.config.Provider == TEI {
		batch = batchOfTEI
	}
	out := make([]float64, 0, len(texts))
	until := time.Now().Add(r.config.Timeout)
	for len(out) < len(texts) {
		var scores []float64
		err := r.calls.Retry(ctx, func(ctx context.Context) (err error) {
			scores, err = r.ask(ctx, question, texts[len(out):min(len(out)+batch, len(texts))], time.Until(until))
			return err
		})
		if err != nil {
			if ctx.Err() == nil && !breaker.Refused(err) {
				r.watch.Away(err)
			}
			return nil, err
		}
		out = append(out, scores...)
	}
	return bounded(out), nil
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

func (r *Reranker) ask(ctx context.Context, question string, texts []string, limit time.Duration) ([]float64, error) {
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
	// Some services repeat the texts.
	data, err := r.client.Post(ctx, body, limit, int64(2*len(body)+len(texts)*bytesPerText+responseOverhead))
	if err != nil {
		return nil, err
	}
	scores, err := read(data, len(texts))
	if err != nil {
		return nil, r.client.BadAnswer(err)
	}
	r.watch.Works()
	return scores, nil
}

// result is the score of a text, under the names that services have for it.
type result struct {
	Index     int      `json:"index"`
	Relevance *float64 `json:"relevance_score"`
	Score     *float64 `json:"score"` // TEI
}

// read gives the scores of n texts in their order. Services put the best first.
func read(data []byte, n int) ([]float64, error) {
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

// bounded brings scores to 0..1 in the same order: some services give what the model said
// before that was done.
func bounded(scores []float64) []float64 {
	if !slices.ContainsFunc(scores, func(s float64) bool { return s < 0 || s > 1 }) {
		return scores
	}
	for i, s := range scores {
		scores[i] = 1 / (1 + math.Exp(-s))
	}
	return scores
}
