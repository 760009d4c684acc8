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
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/tracing"
)

// Limits of [RemoteConfig].
const (
	defaultBatch  = 64
	maxBatch      = 2048 // of the OpenAI API
	maxBatchBytes = 512 << 10
	maxDims       = 16384

	// A number takes at most some 25 bytes of JSON; the rest is for what
	// surrounds the vectors.
	bytesPerNumber   = 32
	responseOverhead = 64 << 10
)

// DefaultTimeout is the longest time that a request may take. How long one is waited for
// depends on the pace of the service.
const DefaultTimeout = 10 * time.Minute

// RemoteConfig describes an embedding service.
type RemoteConfig struct {
	Service    Service        // OpenAI if ""
	BaseURL    string         // such as "https://api.openai.com/v1"; "": where the service is by default
	APIVersion string         // of Azure
	APIKey     service.Secret // empty for servers without one
	Model      string         // its name there
	Dims       int            // length of its vectors; an answer of another length is refused
	Batch      int            // most texts in a request, 64 if 0
	Timeout    time.Duration  // longest time for a request, DefaultTimeout if 0

	// What stands in front of texts. Nil: what the model is known to want, or nothing if
	// Service is OpenAI, whose texts have always been sent as they are.
	QueryPrefix, PassagePrefix *string

	Log *slog.Logger // is told when the service is away, and when it is back; nil: nobody is

	Breakers *breaker.Set // where operators see that; nil: nowhere, and questions wait for a slow service
}

// Check tells what is wrong with c.
func (c RemoteConfig) Check() error {
	_, _, err := c.complete()
	return err
}

// complete checks c, fills its defaults and returns the address of requests.
func (c RemoteConfig) complete() (RemoteConfig, string, error) {
	c.Service = Service(cmp.Or(string(c.Service), string(OpenAI)))
	if !slices.Contains(Services(), c.Service) {
		return c, "", fmt.Errorf("unknown provider %q", c.Service)
	}
	address := cmp.Or(c.BaseURL, addresses[c.Service])
	if address == "" {
		return c, "", fmt.Errorf("%s requires a URL", c.Service)
	}
	base, err := service.Address(address)
	if err != nil {
		return c, "", err
	}
	c.fillPrefixes()
	c.Service = c.Service.told(base)
	if base.RawQuery != "" && c.Service != Azure {
		return c, "", errors.New("the URL must not have query parameters")
	}
	if c.Batch == 0 {
		c.Batch = defaultBatch
	}
	if c.Timeout == 0 {
		c.Timeout = DefaultTimeout
	}
	switch {
	case c.Model == "":
		return c, "", errors.New("model is required")
	case c.Dims < 1 || c.Dims > maxDims:
		return c, "", fmt.Errorf("dims is %d; it must be between 1 and %d", c.Dims, maxDims)
	case c.Batch < 1 || c.Batch > maxBatch:
		return c, "", fmt.Errorf("the batch size is %d; it must be between 1 and %d", c.Batch, maxBatch)
	case c.Timeout < 0:
		return c, "", errors.New("timeout must not be negative")
	}
	return c, c.endpoint(base), nil
}

func (c *RemoteConfig) fillPrefixes() {
	var query, passage string
	if c.Service != OpenAI && roles[c.Service][0] == "" {
		query, passage = prefixesOf(c.Model)
	}
	if c.QueryPrefix == nil {
		c.QueryPrefix = &query
	}
	if c.PassagePrefix == nil {
		c.PassagePrefix = &passage
	}
}

// id names the vectors: two that differ are not compared. What passages are marked with is a
// part of it, since it changes them.
func (c *RemoteConfig) id() string {
	id := fmt.Sprintf("%s/%d", c.Model, c.Dims)
	mark := roles[c.Service][passage] + strings.Trim(strings.ToLower(*c.PassagePrefix), " :\n")
	if mark != "" {
		id += "/" + mark
	}
	return id
}

// Remote asks an embedding service. It finds out by itself how many texts of which length the
// service takes and how long it needs, and whether it is away.
type Remote struct {
	// Batches is where documents meet that wait for the service.
	Batches Batches

	config RemoteConfig
	id     string
	client *service.Client
	pace   pace
	outage *service.Watch

	questions *breaker.Breaker // opens when they wait in vain although passages are embedded

	mu   sync.Mutex
	form form
}

// NewRemote checks the configuration; it does not call the service.
func NewRemote(config RemoteConfig) (*Remote, error) {
	config, endpoint, err := config.complete()
	if err != nil {
		return nil, err
	}
	client := service.Client{Name: "embedding service", Settings: "embedding", Stage: stage, Prefix: "EMBEDDER", Endpoint: endpoint, Model: config.Model, Key: config.APIKey}
	if config.Service == Azure {
		client.KeyHeader = "Api-Key"
	}
	r := &Remote{config: config, id: config.id(), client: client.Open()}
	r.outage = service.NewWatch("embedding service", "ingestion is paused and searches fall back to keyword search",
		config.Breakers.For(breaker.ExternalAPI, "embedding"), r.probe, config.Log)
	r.questions = config.Breakers.For(breaker.ExternalAPI, "question_embedding").By(questionRules())
	return r, nil
}

// questionRules: a text that is refused is no failure.
func questionRules() breaker.Rules {
	return breaker.Rules{Fails: func(err error) bool { return !refused(err) }, Repeat: service.Hiccup, Kind: pipeline.ReasonOf}
}

// Close ends what goes on by itself. Calls under way go on.
func (r *Remote) Close() {
	r.outage.Close()
	r.client.Close()
}

// Model returns the id of the vectors.
func (r *Remote) Model() string { return r.id }

// Dims returns the length of a vector.
func (r *Remote) Dims() int { return r.config.Dims }

// Outage tells whether the service can be asked.
func (r *Remote) Outage() service.Outage { return r.outage.State() }

// Passages embeds each text, as one window or, if it is too long for the service, as several.
// One that the service refuses has no vector. Failures of the service are a
// *[pipeline.Error]; then the embeddings that are done are returned, so that they need not be
// paid for twice.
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
	size, most := 0, r.pace.batch(r.config.Batch, time.Now())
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

// Query embeds a question in [pipeline.SpaceModel]. One that is too long for the service is
// cut off.
func (r *Remote) Query(ctx context.Context, in Input) ([]pipeline.QueryVector, error) {
	if isBlank(in.Text) {
		return nil, emptyQuery()
	}
	if away := r.outage.State(); away.Err != nil {
		return nil, away.Err
	}
	text, start := strings.ToValidUTF8(in.Text, "\uFFFD"), time.Now()
	for {
		var vectors [][]float32
		err := r.questions.Retry(ctx, func(ctx context.Context) (err error) {
			vectors, err = r.request(ctx, []string{text}, query)
			return err
		})
		if breaker.Refused(err) {
			return nil, r.client.Error("TIMEOUT", err, "timed out on recent queries, so its circuit breaker is open.")
		}
		changed := false
		if refused(err) {
			changed, _ = r.answers(ctx, err)
		}
		switch {
		case err == nil:
			return []pipeline.QueryVector{{Space: pipeline.SpaceModel, Vector: vectors[0]}}, nil
		case changed:
		case refused(err) && length(text) > fewWords:
			text, _ = halves(text)
		default:
			// One that embeds passages meanwhile is slow, or busy.
			if ctx.Err() == nil && !refused(err) && !r.outage.WorkedSince(start) {
				r.outage.Away(err)
			}
			return nil, err
		}
	}
}

// request embeds texts in one call and returns their vectors in order. It tells the pace and
// the outage how it went.
func (r *Remote) request(ctx context.Context, texts []string, as role) (vectors [][]float32, err error) {
	if len(texts) == 0 {
		return nil, ctx.Err()
	}
	if as == passage { // questions have a breaker, which does it for them
		var span tracing.Span
		ctx, span = tracing.Call(ctx, breaker.ExternalAPI+" embedding")
		span.Number("texts", len(texts))
		defer func() { span.End(pipeline.FailureOf(err)) }()
	}
	start, limit := time.Now(), r.pace.timeout(len(texts), as, r.config.Timeout)
	vectors, err = r.call(ctx, texts, as, r.wanted(), limit)
	if pipeline.ReasonOf(err) == ReasonWrongDims && r.adapt(ctx, err) {
		vectors, err = r.call(ctx, texts, as, r.wanted(), limit)
	}
	switch {
	case err == nil:
		if as == passage {
			r.pace.took(len(texts), time.Since(start))
		}
		r.outage.Works()
	case pipeline.ReasonOf(err) == ReasonTimeout && as == passage:
		r.pace.tookTooLong(len(texts), limit)
	}
	return vectors, err
}

func (r *Remote) call(ctx context.Context, texts []string, as role, f form, limit time.Duration) ([][]float32, error) {
	body, err := r.config.body(r.marked(texts, as), as, f)
	if err != nil {
		return nil, fmt.Errorf("encode request: %w", err)
	}
	// Some services repeat the texts.
	most := int64(len(texts)*r.config.Dims*bytesPerNumber + 2*len(body) + responseOverhead)
	data, err := r.client.Post(ctx, body, limit, most)
	if err != nil {
		return nil, err
	}
	vectors, err := r.config.vectors(data, len(texts))
	switch {
	case err != nil:
		return nil, r.client.BadAnswer(err)
	case len(vectors[0]) != r.config.Dims:
		return nil, r.client.Error("WRONG_DIMS", nil, "returns vectors with %d dimensions, but embedding.dims is %d. Correct embedding.dims or embedding.model in the server configuration.",
			len(vectors[0]), r.config.Dims)
	}
	return vectors, nil
}

// marked puts in front of texts what the model wants there.
func (r *Remote) marked(texts []string, as role) []string {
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

// wanted is the form that the service turned out to want.
func (r *Remote) wanted() form {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.form
}

// unit scales v to unit length and reports whether that was possible.
func unit(v []float32) bool {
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
