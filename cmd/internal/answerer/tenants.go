package answerer

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/pipeline/vision"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// idleClientTTL is how long an unused client is worth keeping for what it has learned about its model.
	idleClientTTL = time.Hour
	// breakerPause is short, because no probe detects that a tenant's LLM has recovered.
	breakerPause = 15 * time.Second
)

// Tenants implements [answers.TenantLLMs]. Each tenant has its own client, and with it its own circuit breaker and retry
// budget. It is safe for concurrent use.
type Tenants struct {
	server   llm.Config
	consumed storeapi.ConsumptionFunc
	guard    *fetch.Fetcher
	http     *http.Client

	mu      sync.Mutex
	clients map[string]*tenantClient
}

type tenantClient struct {
	own      *nodev1.TenantLlm // what the client was made from
	model    *llm.Client
	answers  *answering.LLM
	log      *slog.Logger
	lastUsed time.Time

	descriptions *semaphore.Weighted // limits those in flight
}

// NewTenants returns clients whose requests pass guard. They take their time limits, their research limits and their
// logger from the configuration of the server's LLM. consumed receives the tokens of their calls.
func NewTenants(server llm.Config, guard *fetch.Fetcher, consumed storeapi.ConsumptionFunc) *Tenants {
	return &Tenants{
		server:   server,
		consumed: consumed,
		guard:    guard,
		http:     guard.Client(),
		clients:  make(map[string]*tenantClient),
	}
}

// Close closes idle connections. In-flight calls continue.
func (t *Tenants) Close() { t.http.CloseIdleConnections() }

// configOf lists each field that it takes from the server, so that the server's key cannot be among them.
func (t *Tenants) configOf(own *v1.Llm, key string) llm.Config {
	return llm.Config{
		Provider:        llm.Provider(own.GetProvider()),
		BaseURL:         own.GetUrl(),
		Model:           own.GetModel(),
		APIKey:          service.Secret(key),
		MaxTokens:       int(own.GetMaxTokens()),
		MaxPrompt:       int(own.GetMaxPromptBytes()),
		MaxImages:       int(own.GetMaxImages()),
		ReasoningEffort: own.GetReasoningEffort(),
		TenantTransport: t.http.Transport,
		OnCall:          billOwnLLM(t.consumed),

		Timeout:         t.server.Timeout,
		IdleTimeout:     t.server.IdleTimeout,
		RulesOnly:       t.server.RulesOnly,
		RewriteTimeout:  t.server.RewriteTimeout,
		ResearchSteps:   t.server.ResearchSteps,
		ResearchTokens:  t.server.ResearchTokens,
		ResearchTimeout: t.server.ResearchTimeout,
	}
}

// Normalize implements [answers.TenantLLMs].
func (t *Tenants) Normalize(own *v1.Llm) error {
	url, err := t.configOf(own, "").URL()
	if err != nil {
		return invalidError(err.Error())
	}
	if refused, ok := errors.AsType[*pipeline.Error](t.guard.Check(url)); ok {
		return invalidError(refused.Message).With("cause", refused.Reason)
	}

	own.Url = url
	return nil
}

func invalidError(why string) *apierror.Error {
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonLLMInvalid, "The LLM cannot be used: %s.", why)
}

// Answerer implements [answers.TenantLLMs].
func (t *Tenants) Answerer(tenant string, own *nodev1.TenantLlm) (*answering.LLM, error) {
	c, err := t.client(tenant, own)
	if err != nil {
		return nil, err
	}
	return c.answers, nil
}

// client returns the client of a tenant's LLM. Any change of the LLM replaces it, so neither an open circuit
// breaker nor what was learned about the previous model survives that.
func (t *Tenants) client(tenant string, own *nodev1.TenantLlm) (*tenantClient, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	now := time.Now()
	if c := t.clients[tenant]; c != nil && proto.Equal(c.own, own) {
		c.lastUsed = now
		return c, nil
	}

	config := t.configOf(own.GetSettings(), own.GetApiKey())
	config.Log = t.server.Log.With("llm_of_tenant", tenant)
	config.Breakers = breaker.New(breaker.Config{
		Settings: map[string]breaker.Settings{breaker.ExternalAPI: {Pause: breakerPause, Successes: 1}},
		Logger:   config.Log,
	})
	model, err := llm.New(config)
	if err != nil {
		return nil, invalidError(err.Error())
	}

	maps.DeleteFunc(t.clients, func(_ string, c *tenantClient) bool { return now.Sub(c.lastUsed) > idleClientTTL })

	// The node's metrics describe the server's LLM, whose failures and costs are the operator's.
	var noMetrics *metrics.Answers

	c := &tenantClient{
		own:          own,
		model:        model,
		answers:      answering.NewLLM(model, noMetrics),
		log:          config.Log,
		lastUsed:     now,
		descriptions: semaphore.NewWeighted(tenantDescriptions),
	}
	t.clients[tenant] = c
	return c, nil
}

// Test implements [answers.TenantLLMs]. It uses a client of its own, which no circuit breaker stops.
func (t *Tenants) Test(ctx context.Context, own *nodev1.TenantLlm) (*v1.TestLlmResponse, error) {
	model, err := llm.New(t.configOf(own.GetSettings(), own.GetApiKey()))
	if err != nil {
		return nil, invalidError(err.Error())
	}

	// The LLM must time out before the caller does, so that there is a result to show.
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*9/10)
		defer cancel()
	}

	speed, err := model.MeasureSpeed(ctx)
	if err != nil {
		return &v1.TestLlmResponse{Failure: failureOf(err)}, nil
	}

	out := &v1.TestLlmResponse{}
	if speed > 0 {
		out.Speed = &v1.LlmSpeed{
			TokensPerSecond:           float64(speed),
			RecommendedMaxPromptBytes: int32(speed.RecommendedPrompt()),
			Advice:                    speed.Advice(model.Config.MaxPrompt),
			ChecksSkipped:             !speed.AllowsChecks(ctx),
		}
	}
	if !out.GetSpeed().GetChecksSkipped() {
		runChecks(ctx, model, out)
	}
	return out, nil
}

// runChecks tests an answer, tools and images, and adds their failures to out.
func runChecks(ctx context.Context, model *llm.Client, out *v1.TestLlmResponse) {
	writer := prompts.New(model)
	switch err := writer.CheckAnswer(ctx); {
	case out.GetSpeed() != nil && ctx.Err() != nil: // it has responded before, and may think for long
		out.Speed.ChecksSkipped = true
		return
	case err != nil:
		out.Failure = failureOf(err)
		return
	}

	if err := writer.CheckTools(ctx); err != nil {
		out.ToolsFailure = failureOf(err)
	}
	if model.Config.MaxImages > 0 {
		if err := vision.CheckImages(ctx, model); err != nil {
			out.ImagesFailure = failureOf(err)
		}
	}
}

// failureOf describes the error of a check to the tenant's admin.
func failureOf(err error) *v1.LlmFailure {
	out := &v1.LlmFailure{Reason: "ANSWERS_BAD_RESPONSE", Message: "The test failed: " + err.Error() + "."}
	if failed, ok := errors.AsType[*pipeline.Error](err); ok {
		out = &v1.LlmFailure{Reason: failed.Reason, Message: service.WithoutReferral(failed.Message)}
	} else if errors.Is(err, context.DeadlineExceeded) {
		out = &v1.LlmFailure{Reason: "ANSWERS_TIMEOUT", Message: "The language model timed out."}
	}

	if status, ok := errors.AsType[*service.StatusError](err); ok {
		out.ProviderStatus = int32(status.Code)
	}
	out.ProviderMessage = service.MessageOf(err)
	return out
}
