package embed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/tracing"
	"granary.dev/granary/internal/waits"
)

// Limits of [RemoteConfig].
const (
	defaultBatch  = 64
	maxBatch      = 2048 // of the OpenAI API
	maxBatchBytes = 512 << 10
	maxDims       = 16384

	// A number takes at most some 25 bytes of JSON, plus its indentation.
	bytesPerNumber   = 64
	responseOverhead = 64 << 10
)

// maxQueryWait is how long a search waits for the rate limit before it falls back to keywords.
const maxQueryWait = 2500 * time.Millisecond

// DefaultTimeout is the upper limit of a request. The actual timeout adapts to the service's speed.
const DefaultTimeout = 10 * time.Minute

// RemoteConfig describes an embedding service.
type RemoteConfig struct {
	Service    Service       // OpenAI if ""
	BaseURL    string        // e.g. "https://api.openai.com/v1"; "" uses the provider's default
	APIVersion string        // Azure only
	APIKey     service.Key   // empty for servers without one
	Model      string        // the provider's model name
	Dims       int           // vector length; responses with another length are rejected
	Batch      int           // maximum texts per request; 64 if 0
	Timeout    time.Duration // upper limit of a request; DefaultTimeout if 0

	// QueryPrefix and PassagePrefix are prepended to texts. Nil selects the model's known prefix,
	// or none if Service is OpenAI, whose texts have always been sent unchanged.
	QueryPrefix, PassagePrefix *string

	// QueryTask and PassageTask are Jina's task parameter. "" selects the model's retrieval task.
	QueryTask, PassageTask string

	Log *slog.Logger // logs outages and recoveries; may be nil

	Breakers *breaker.Set // shows outages to operators; if nil, queries wait for a slow service
}

// Check validates c.
func (c RemoteConfig) Check() error {
	_, _, err := c.complete()
	return err
}

// complete validates c, applies defaults and returns the endpoint URL.
func (c RemoteConfig) complete() (RemoteConfig, string, error) {
	c.Service = Service(cmp.Or(string(c.Service), string(OpenAI)))
	if !slices.Contains(Services(), c.Service) {
		return c, "", fmt.Errorf("unknown provider %q", c.Service)
	}
	address := cmp.Or(c.BaseURL, defaultURLs[c.Service])
	if address == "" {
		return c, "", fmt.Errorf("%s requires a URL", c.Service)
	}
	base, err := service.Address(address)
	if err != nil {
		return c, "", err
	}
	c.fillPrefixes()
	c.Service = c.Service.detectFromURL(base)
	if base.RawQuery != "" && c.Service != Azure {
		return c, "", errors.New("the URL must not have query parameters")
	}
	c.Batch = cmp.Or(c.Batch, defaultBatch)
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	switch {
	case c.Model == "":
		return c, "", errors.New("model is required")
	case c.Dims < 1 || c.Dims > maxDims:
		return c, "", fmt.Errorf("dims is %d; it must be between 1 and %d", c.Dims, maxDims)
	case c.Batch < 1 || c.Batch > maxBatch:
		return c, "", fmt.Errorf("the batch size is %d; it must be between 1 and %d", c.Batch, maxBatch)
	case c.Timeout < 0:
		return c, "", errors.New("timeout must not be negative")
	case c.QueryTask+c.PassageTask != "" && c.Service != Jina:
		return c, "", errors.New("query_task and passage_task apply only to the provider jina")
	}
	return c, c.endpoint(base), nil
}

func (c *RemoteConfig) fillPrefixes() {
	var query, passage string
	if c.Service.takesPrefixes() {
		query, passage = prefixesOf(prefixes, c.Model)
	}
	if c.QueryPrefix == nil {
		c.QueryPrefix = &query
	}
	if c.PassagePrefix == nil {
		c.PassagePrefix = &passage
	}
}

// id returns the model id. Vectors with different ids are never compared. The passage prefix and
// a task other than the default are part of the id, because they change the vectors.
func (c *RemoteConfig) id() string {
	id := fmt.Sprintf("%s/%d", c.Model, c.Dims)
	task := roles[c.Service][passage]
	defaults := RemoteConfig{Service: c.Service, Model: c.Model}
	if c.roleName(passage) != defaults.roleName(passage) {
		task = c.PassageTask
	}
	mark := task + strings.Trim(strings.ToLower(*c.PassagePrefix), " :\n")
	if mark != "" {
		id += "/" + mark
	}
	return id
}

// Remote is a client of an embedding service. It discovers the service's batch size, text length
// limit, speed and availability at run time.
type Remote struct {
	// Batches coalesces the documents that wait for the service.
	Batches Batches

	config   RemoteConfig
	id       string
	prefixed *Remote
	*connection
}

// connection is the clients of a service, and what is known about its limits and health.
type connection struct {
	client *service.Client
	native *service.Client // nil if the service has no native API
	limits adaptiveLimits
	quota  quota
	outage *service.Watch

	queries      *fair.Queue
	queryBreaker *breaker.Breaker // opens when queries time out although passages succeed
	queryLimited atomic.Bool      // the last query gave up waiting for the rate limit

	mu      sync.Mutex
	variant requestVariant
}

// NewRemote checks the configuration; it does not call the service.
func NewRemote(written RemoteConfig) (*Remote, error) {
	config, endpoint, err := written.complete()
	if err != nil {
		return nil, err
	}
	client := service.Client{
		Name:     "embedding service",
		Settings: "embedding",
		Stage:    stage,
		Prefix:   "EMBEDDER",
		Endpoint: endpoint,
		Model:    config.Model,
		Key:      config.APIKey,
	}
	if config.Service == Azure {
		client.KeyHeader = "Api-Key"
	}
	r := &Remote{
		config:     config,
		id:         config.id(),
		connection: &connection{client: client.Open(), queries: fair.New(fair.ForService(waits.QueryEmbedding))},
	}
	r.prefixed = r.newPrefixed(written)

	if address := config.Service.nativeEndpoint(endpoint); address != "" {
		r.native, r.variant.native = r.client.At(address), true
	}
	r.outage = service.NewWatch("embedding service", "ingestion is paused and searches fall back to keyword search",
		config.Breakers.For(breaker.ExternalAPI, "embedding"), r.probe, config.Log)
	r.queryBreaker = config.Breakers.For(breaker.ExternalAPI, "question_embedding").WithRules(queryBreakerRules())
	return r, nil
}

// queryBreakerRules returns the circuit breaker rules for queries. A rejected text or a rate limit is no failure.
func queryBreakerRules() breaker.Rules {
	return breaker.Rules{
		IsFailure:   func(err error) bool { return !service.IsRejection(err) && !isRateLimited(err) },
		IsRetryable: service.IsTransient,
		Kind:        pipeline.ReasonOf,
	}
}

// Dimensions returns the length of the vectors.
func (r *Remote) Dimensions() int { return r.config.Dims }

// Close stops background probing and closes idle connections. In-flight calls continue.
func (r *Remote) Close() {
	r.outage.Close()
	r.client.Close()
}

// Model returns the id of the vectors.
func (r *Remote) Model() string { return r.id }

// Outage returns the service's availability.
func (r *Remote) Outage() service.Outage { return r.outage.State() }

// Passages embeds each text as one window, or as several if it is too long for the service. A
// rejected text gets no vector. Service failures are a *[pipeline.Error]; the completed embeddings
// are still returned, so that they are not paid for twice.
func (r *Remote) Passages(ctx context.Context, in []Input) ([]pipeline.Embedding, error) {
	out := make([]pipeline.Embedding, 0, len(in))
	for len(out) < len(in) {
		n, texts := r.nextBatch(in[len(out):])
		vectors, err := r.embed(ctx, texts)
		for _, input := range in[len(out) : len(out)+n] {
			e := pipeline.Embedding{Space: pipeline.SpaceModel}
			if !isBlank(input.Text) {
				if len(vectors) == 0 {
					return out, err
				}
				e.Vectors, vectors = vectors[0], vectors[1:]
			}
			out = append(out, e)
		}
		if err != nil {
			return out, err
		}
	}
	return out, nil
}

// nextBatch returns how many inputs the next request covers, and their texts
// without blank ones, which services refuse.
func (r *Remote) nextBatch(in []Input) (n int, texts []string) {
	size, most := 0, r.limits.batch(r.config.Batch, time.Now())
	for _, input := range in {
		size += len(input.Text)
		if len(texts) == most || (n > 0 && size > maxBatchBytes) {
			break
		}
		n++
		if !isBlank(input.Text) {
			texts = append(texts, strings.ToValidUTF8(input.Text, "\uFFFD"))
		}
	}
	return n, texts
}

// Query embeds a query in [pipeline.SpaceModel], truncating it if it is too long for the service.
func (r *Remote) Query(ctx context.Context, in Input) ([]pipeline.QueryVector, error) {
	if isBlank(in.Text) {
		return nil, emptyQuery()
	}

	turn, err := r.queries.Take(ctx, fair.TenantOf(ctx))
	if err != nil {
		return nil, err
	}
	defer turn.End()

	// A rate limit that has stopped passages may still have room for a query.
	if err := r.outage.State().Err; err != nil && (!isRateLimited(err) || r.queryLimited.Load()) {
		return nil, err
	}

	text, start := strings.ToValidUTF8(in.Text, "\uFFFD"), time.Now()
	for {
		vectors, err := r.requestQuery(ctx, text)
		if breaker.IsRejected(err) {
			return nil, r.client.Error("TIMEOUT", err, "timed out on recent queries, so its circuit breaker is open.")
		}
		changed := false
		if service.IsRejection(err) {
			changed, _ = r.checkHealth(ctx, err)
		}
		switch {
		case err == nil:
			return []pipeline.QueryVector{{Space: pipeline.SpaceModel, Vector: vectors[0]}}, nil
		case changed:
		case service.IsRejection(err) && estimateTokens(text) > shortTextTokens:
			text, _ = halves(text)
		default:
			// A service that embedded passages meanwhile is slow or busy, not unavailable.
			if ctx.Err() == nil && !service.IsRejection(err) && !r.outage.SucceededSince(start) {
				r.outage.MarkUnavailable(err)
			}
			return nil, err
		}
	}
}

// requestQuery embeds a query. It waits out a brief rate limit, and holds passages back meanwhile.
func (r *Remote) requestQuery(ctx context.Context, text string) (vectors [][]float32, err error) {
	deadline := time.Now().Add(maxQueryWait)
	for failures := 0; ; failures++ {
		err = r.queryBreaker.Retry(ctx, func(ctx context.Context) (err error) {
			vectors, err = r.request(ctx, []string{text}, query)
			return err
		})
		retryAfter, _ := service.RetryAfter(err)
		r.quota.recordQuery(err, retryAfter)

		// Retry-After is rounded up to seconds, so a short one is not waited out in full.
		pause := rateLimitBackoff.Delay(failures)
		if !isRateLimited(err) || retryAfter > maxQueryWait || pause > time.Until(deadline) {
			r.queryLimited.Store(isRateLimited(err))
			return vectors, err
		}

		r.quota.pausePassages(2 * pause)
		if err := ctxtime.Sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

// request embeds texts in one call and returns their vectors in order. It updates the adaptive
// limits and the availability.
func (r *Remote) request(ctx context.Context, texts []string, as role) (vectors [][]float32, err error) {
	if len(texts) == 0 {
		return nil, ctx.Err()
	}
	if as == passage { // the circuit breaker creates the span for queries
		var span tracing.Span
		ctx, span = tracing.Call(ctx, breaker.ExternalAPI+" embedding")
		span.SetInt("texts", len(texts))
		defer func() { span.End(pipeline.FailureOf(err)) }()
	}
	start, limit := time.Now(), r.limits.timeout(len(texts), as, r.config.Timeout)
	variant := r.currentVariant()
	vectors, err = r.call(ctx, texts, as, variant, limit)
	again, err := r.renegotiate(ctx, variant, err)
	if again {
		vectors, err = r.call(ctx, texts, as, r.currentVariant(), limit)
	}
	switch {
	case err == nil && as == query && isRateLimited(r.outage.State().Err):
		// Passages still have to wait for as long as the service has asked.
	case err == nil:
		if as == passage {
			r.limits.recordLatency(len(texts), time.Since(start))
		}
		r.outage.RecordSuccess()
	case pipeline.ReasonOf(err) == ReasonTimeout && as == passage:
		r.limits.recordTimeout(len(texts), limit)
	}
	return vectors, err
}

func (r *Remote) call(
	ctx context.Context,
	texts []string,
	as role,
	f requestVariant,
	limit time.Duration,
) ([][]float32, error) {
	body, err := r.config.body(r.withPrefix(texts, as), as, f)
	if err != nil {
		return nil, fmt.Errorf("encode request: %w", err)
	}
	// One vector of any length must fit, to learn that the model's own is longer than configured.
	// Some services echo the texts.
	most := int64(max(len(texts)*r.config.Dims, maxDims)*bytesPerNumber + 2*len(body) + responseOverhead)
	client := r.client
	if f.native {
		client = r.native
	}
	data, err := client.Post(ctx, body, limit, most)
	if err != nil {
		return nil, err
	}
	vectors, err := r.config.vectors(data, len(texts), f)
	switch {
	case err != nil:
		return nil, r.client.BadResponse(err)
	case len(vectors[0]) != r.config.Dims:
		return nil, r.client.Error(
			"WRONG_DIMS",
			nil,
			"returns vectors with %d dimensions, but embedding.dims is %d. Correct embedding.dims or embedding.model in the server configuration.",
			len(vectors[0]),
			r.config.Dims,
		)
	}
	return vectors, nil
}

// withPrefix prepends the model's prefix to each text.
func (r *Remote) withPrefix(texts []string, as role) []string {
	prefix := *r.config.PassagePrefix
	if as == query {
		prefix = *r.config.QueryPrefix
	}
	if prefix == "" {
		return texts
	}
	out := make([]string, len(texts))
	for i, t := range texts {
		out[i] = prefix + t
	}
	return out
}

// Normalize scales v to unit length and reports whether that was possible.
func Normalize(v []float32) bool {
	sum := 0.0
	for _, x := range v {
		sum += float64(x) * float64(x)
	}
	if sum == 0 || math.IsNaN(sum) || math.IsInf(sum, 0) {
		return false
	}
	inverse := 1 / math.Sqrt(sum)
	for i, x := range v {
		v[i] = float32(float64(x) * inverse)
	}
	return true
}
