package answerer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/client/backoff"
	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/vision"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// descriptionShare leaves most of an LLM's concurrent calls to answers, for which users wait: descriptions get
	// 1/descriptionShare of them.
	descriptionShare = 4
	// tenantDescriptions is how many descriptions a tenant's own LLM has in flight on one node.
	tenantDescriptions = 4

	// pollDelay is the wait for other calls, which hold the slots or the tokens that a description needs.
	pollDelay = 500 * time.Millisecond
	// maxBusyTries bounds the wait while answers take all of an LLM's slots.
	maxBusyTries = 30

	chargeTimeout = 10 * time.Second
)

// DescriberConfig configures a [Describer].
type DescriberConfig struct {
	Server      *llm.Client // nil: the server has no LLM
	Concurrency int         // of all calls of Server
	Tenants     *Tenants    // nil: tenants' own LLMs are forbidden
	// AskTenant calls a tenant's grain. It separates the tenant's refusal from a failure to reach it.
	AskTenant func(ctx context.Context, tenant string, m *nodev1.TenantCall) (r *nodev1.TenantReply, refusal, err error)
	Metrics   *metrics.Answers // may be nil
	Log       *slog.Logger
}

// Describer implements [ingest.Describer] with the LLM that answers a tenant's questions. It is safe for
// concurrent use.
type Describer struct {
	cfg         DescriberConfig
	serverSlots *semaphore.Weighted

	mu       sync.Mutex
	reserved map[string]int64 // estimated tokens of the calls in flight, by tenant
}

// NewDescriber returns the describer of a node.
func NewDescriber(cfg DescriberConfig) *Describer {
	return &Describer{
		cfg:         cfg,
		serverSlots: semaphore.NewWeighted(int64(max(1, cfg.Concurrency/descriptionShare))),
		reserved:    make(map[string]int64),
	}
}

// imageTask is a call with an image.
type imageTask struct {
	failure string // the log message
	tokens  int    // estimated, of input and output
	call    func(context.Context, *llm.Client, *llm.Usage) (string, error)
}

// Describe implements [ingest.Describer].
func (d *Describer) Describe(ctx context.Context, tenant string, p vision.Picture) (string, error) {
	return d.run(ctx, tenant, imageTask{
		failure: "failed to describe a figure",
		tokens:  p.InputTokens() + vision.TypicalDescriptionTokens,
		call: func(ctx context.Context, model *llm.Client, used *llm.Usage) (string, error) {
			return vision.Describe(ctx, model, p, used)
		},
	})
}

// ReadPage implements [ingest.Describer].
func (d *Describer) ReadPage(ctx context.Context, tenant string, page pipeline.Image) (string, error) {
	return d.run(ctx, tenant, imageTask{
		failure: "failed to read a page",
		tokens:  vision.PageInputTokens() + vision.TypicalPageTokens,
		call: func(ctx context.Context, model *llm.Client, used *llm.Usage) (string, error) {
			return vision.ReadPage(ctx, model, page, used)
		},
	})
}

// run gives a task to a tenant's LLM. Its own LLM never falls back to the server's, because the tenant may have chosen
// it to keep its documents from that provider.
func (d *Describer) run(ctx context.Context, tenant string, task imageTask) (string, error) {
	ctx = withPayer(ctx, tenant)

	own, err := d.ownClient(ctx, tenant)
	switch {
	case err != nil:
		return "", err
	case own == nil && d.cfg.Server == nil:
		return "", &ingest.DescribeError{Cause: "no LLM is configured"}
	case own == nil:
		return d.runCharged(ctx, tenant, task)
	}

	if err := own.descriptions.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer own.descriptions.Release(1)
	return task.run(ctx, own.model, own.log, nil)
}

// ownClient returns the client of a tenant's own LLM, or nil if it has none.
func (d *Describer) ownClient(ctx context.Context, tenant string) (*tenantClient, error) {
	if d.cfg.Tenants == nil {
		return nil, nil
	}

	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_ResolveLlm{ResolveLlm: &nodev1.ResolveLlm{}}}
	reply, refusal, err := d.cfg.AskTenant(ctx, tenant, call)
	if err := cmp.Or(err, refusal); err != nil || reply.GetLlm().GetSettings() == nil {
		return nil, err
	}

	client, err := d.cfg.Tenants.client(tenant, reply.GetLlm())
	if err != nil {
		return nil, &ingest.DescribeError{Cause: "the settings of the tenant's LLM are invalid"}
	}
	return client, nil
}

// runCharged calls the server's LLM within the tenant's daily limit of tokens.
func (d *Describer) runCharged(ctx context.Context, tenant string, task imageTask) (string, error) {
	if err := d.serverSlots.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer d.serverSlots.Release(1)

	estimate := int64(task.tokens)
	if err := d.reserve(ctx, tenant, estimate); err != nil {
		return "", err
	}
	defer d.addReserved(tenant, -estimate)

	var used llm.Usage
	reply, err := task.run(ctx, d.cfg.Server, d.cfg.Log.With("tenant", tenant), &used)
	d.cfg.Metrics.AddTokens(used.Input, used.Output)

	// The tokens are spent, also if the run was cancelled.
	if tokens := used.Input + used.Output; tokens > 0 {
		if _, err := d.charge(context.WithoutCancel(ctx), tenant, tokens); err != nil {
			d.cfg.Log.WarnContext(ctx, "failed to record LLM tokens", "tenant", tenant, "tokens", tokens, "error", err)
		}
	}
	return reply, err
}

// reserve sets tokens aside for a call. If only the reservations of other calls are in its way, it waits for those.
func (d *Describer) reserve(ctx context.Context, tenant string, tokens int64) error {
	for {
		// Reserving comes before reading, so that a call that ends meanwhile is in one of the two numbers.
		inFlight := d.addReserved(tenant, tokens)
		quota, err := d.charge(ctx, tenant, 0)
		if err == nil && inFlight <= quota.GetRemaining() {
			return nil
		}
		d.addReserved(tenant, -tokens)

		if err != nil {
			return err
		}
		if tokens > quota.GetRemaining() {
			return &ingest.DescribeError{
				Cause: fmt.Sprintf("too little is left of the daily limit of %d LLM tokens", quota.GetLimit()),
			}
		}
		if err := ctxtime.Sleep(ctx, backoff.EqualJitter(pollDelay)); err != nil {
			return err
		}
	}
}

// addReserved changes a tenant's reserved tokens, and returns their new sum.
func (d *Describer) addReserved(tenant string, tokens int64) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.reserved[tenant] += tokens
	sum := d.reserved[tenant]
	if sum == 0 {
		delete(d.reserved, tenant)
	}
	return sum
}

// charge adds to a tenant's tokens of today, and returns its quota.
func (d *Describer) charge(ctx context.Context, tenant string, tokens int64) (*v1.Quota, error) {
	ctx, cancel := context.WithTimeout(ctx, chargeTimeout)
	defer cancel()

	reply, refusal, err := d.cfg.AskTenant(ctx, tenant, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_ChargeLlmTokens{ChargeLlmTokens: &nodev1.ChargeLlmTokens{Tokens: tokens}},
	})
	return reply.GetLlmTokens(), cmp.Or(err, refusal)
}

// run calls an LLM, and turns its failure into an *[ingest.DescribeError].
func (t imageTask) run(ctx context.Context, model *llm.Client, log *slog.Logger, used *llm.Usage) (string, error) {
	reply, err := t.call(ctx, model, used)
	for tries := 1; tries < maxBusyTries && isBusy(err) && ctxtime.Sleep(ctx, pollDelay) == nil; tries++ {
		reply, err = t.call(ctx, model, used)
	}

	switch {
	case err == nil:
		return reply, nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	}

	log.WarnContext(ctx, t.failure, "error", err)
	return "", &ingest.DescribeError{
		Cause:       "the language model " + llm.Explain(err),
		OnlyPicture: errors.Is(err, vision.ErrPictureRejected),
	}
}

func isBusy(err error) bool {
	rejected, ok := errors.AsType[*breaker.Error](err)
	return ok && rejected.Reason == breaker.ReasonFull
}
