package answers

import (
	"context"
	"fmt"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const chargeTimeout = 10 * time.Second

// admitTokens refuses a question if the tenant has no LLM tokens left today.
func (s answers) admitTokens(ctx context.Context, chosen chosenLLM) (*llm.Usage, error) {
	if chosen.isOwn {
		return &llm.Usage{}, nil
	}

	quota, err := s.addTokens(ctx, 0)
	if quota != nil && quota.GetRemaining() <= 0 {
		err = apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonLLMTokenLimit,
			"The daily limit of %d LLM tokens is reached. It resets at midnight UTC.", quota.GetLimit()).
			With("limit", fmt.Sprint(quota.GetLimit())).After(time.Until(quota.GetResetTime().AsTime()))
	}
	return &llm.Usage{Allowance: quota.GetRemaining()}, err
}

// chargeTokens records the tokens of an answer, also if its caller has left.
func (s answers) chargeTokens(ctx context.Context, chosen chosenLLM, used *llm.Usage) {
	if n := used.Input + used.Output; n > 0 && !chosen.isOwn {
		if _, err := s.addTokens(context.WithoutCancel(ctx), n); err != nil {
			s.Log.WarnContext(ctx, "failed to record LLM tokens", "tokens", n, "error", err)
		}
	}
}

// addTokens returns the tenant's quota. It is nil while a node of an earlier release, which has none, serves the tenant.
func (s answers) addTokens(ctx context.Context, n int64) (*v1.Quota, error) {
	ctx, cancel := context.WithTimeout(ctx, chargeTimeout)
	defer cancel()
	reply, err := s.AskTenantWith(
		ctx,
		&nodev1.TenantCall{
			Operation: &nodev1.TenantCall_ChargeLlmTokens{ChargeLlmTokens: &nodev1.ChargeLlmTokens{Tokens: n}},
		},
		caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant),
	)
	if apierror.Is(err, apierror.ReasonUnknownOperation) {
		return nil, nil
	}
	return reply.GetLlmTokens(), err
}
