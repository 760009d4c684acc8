package answerer

import (
	"context"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/llm"
)

// BillServerLLM returns the [llm.Config.OnCall] of the server's LLM.
func BillServerLLM(consumed storeapi.ConsumptionFunc) func(context.Context, time.Time, llm.Usage) {
	return tokenMeters{
		consumed:  consumed,
		input:     storeapi.MeterLLMInput,
		output:    storeapi.MeterLLMOutput,
		estimated: storeapi.MeterLLMEstimated,
	}.record
}

// billOwnLLM returns the [llm.Config.OnCall] of a tenant's own LLM.
func billOwnLLM(consumed storeapi.ConsumptionFunc) func(context.Context, time.Time, llm.Usage) {
	return tokenMeters{
		consumed:  consumed,
		input:     storeapi.MeterOwnLLMInput,
		output:    storeapi.MeterOwnLLMOutput,
		estimated: storeapi.MeterOwnLLMEstimated,
	}.record
}

// tokenMeters are the meters that the calls of one LLM add to.
type tokenMeters struct {
	consumed                 storeapi.ConsumptionFunc
	input, output, estimated storeapi.Meter
}

func (m tokenMeters) record(ctx context.Context, began time.Time, used llm.Usage) {
	tenant := payerOf(ctx)

	// An estimate can be too high, so it stays apart from what the provider has reported.
	if used.Estimated {
		m.consumed.Record(tenant, began, m.estimated, used.Input+used.Output)
		return
	}

	m.consumed.Record(tenant, began, m.input, used.Input)
	m.consumed.Record(tenant, began, m.output, used.Output)
}

type payerKey struct{}

// withPayer names the tenant of work that is not part of an API call.
func withPayer(ctx context.Context, tenant string) context.Context {
	return context.WithValue(ctx, payerKey{}, tenant)
}

func payerOf(ctx context.Context) string {
	if tenant, ok := ctx.Value(payerKey{}).(string); ok {
		return tenant
	}
	return caller.FromContext(ctx).Principal.Tenant
}
