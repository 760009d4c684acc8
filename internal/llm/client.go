package llm

import (
	"context"
	"sync/atomic"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline/service"
)

// Client calls one model. It is safe for concurrent use.
type Client struct {
	Config Config // with its defaults; callers only read it

	service     *service.Client
	breaker     *breaker.Breaker
	retryDelays backoff.Exponential

	chat, responses, messages *api
	ollama                    *ollama
	// Whether the model needs the Responses API for requests with tools, and for those without.
	toolsNeedResponses, textNeedsResponses atomic.Bool

	thinks    atomic.Bool // a reply has had thoughts
	needsRoom atomic.Bool // the model probably thinks
	refused   atomic.Pointer[refusedTuning]
}

// New checks the configuration; it does not call the service.
func New(config Config) (*Client, error) {
	config, err := config.complete()
	if err != nil {
		return nil, err
	}

	client := service.Client{
		Name:     "language model",
		Settings: config.settingsPrefix(),
		Stage:    "answer",
		Prefix:   "ANSWERS",
		Endpoint: config.BaseURL,
		Model:    config.Model,
		Key:      config.APIKey,

		TenantTransport: config.TenantTransport,
	}.Open()
	c := &Client{
		Config:      config,
		service:     client,
		breaker:     config.Breakers.For(breaker.ExternalAPI, Operation),
		retryDelays: backoff.Exponential{Initial: config.FirstRetryDelay, Max: maxRetryDelay},
		chat:        newChatAPI(client),
		responses:   newResponsesAPI(client),
		messages:    newMessagesAPI(client),
		ollama:      newOllama(client),
	}
	c.needsRoom.Store(config.mayThink())

	// A tenant's model gets no probe, which would call an address of the tenant's choice for as long as that fails.
	if config.TenantTransport != nil {
		return c, nil
	}

	c.breaker.SetProbe(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return c.service.Reach(ctx, config.BaseURL+"/models")
	})
	return c, nil
}

const probeTimeout = 10 * time.Second

// Close closes idle connections. In-flight calls continue.
func (c *Client) Close() { c.service.Close() }
