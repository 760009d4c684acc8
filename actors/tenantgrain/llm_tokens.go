package tenantgrain

import (
	"cmp"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	metricLLMTokens = "llm_tokens_per_day"
	// llmTokensCounter has the tokens of one day, which is its epoch. Unlike calls they are not leased, because
	// their number is known only afterwards.
	llmTokensCounter = "llm-tokens"
)

func isLLMTokens(c storeapi.Counter) bool { return c.Name == llmTokensCounter }

// llmTokens returns today's counter.
func (b *base) llmTokens() storeapi.Counter {
	today := int64(storeapi.DayOf(b.cfg.Now()))
	if i := slices.IndexFunc(b.counters, isLLMTokens); i >= 0 && b.counters[i].Epoch == today {
		return b.counters[i]
	}
	return storeapi.Counter{Name: llmTokensCounter, Epoch: today}
}

func (b *base) llmQuota() *granaryv1.Quota {
	used, limit := b.llmTokens(), cmp.Or(b.tenant.Limits().LLMTokensPerDay, settings.Unlimited)
	day := storeapi.Day(used.Epoch)
	return &granaryv1.Quota{
		Metric:      metricLLMTokens,
		Limit:       limit,
		Base:        limit,
		Used:        used.Value,
		Remaining:   max(0, limit-used.Value),
		WindowStart: wire.Timestamp(day.Time()),
		ResetTime:   wire.Timestamp((day + 1).Time()),
	}
}

// chargesNothing reports whether a call only asks for the quota.
func chargesNothing(m *nodev1.TenantCall) bool { return m.GetChargeLlmTokens().GetTokens() == 0 }

// chargeLLMTokens adds the tokens of an answer, and replies with the quota.
func (g *tenantGrain) chargeLLMTokens(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_ChargeLlmTokens) {
	reply := func() {
		c.Reply(&nodev1.TenantReply{Result: &nodev1.TenantReply_LlmTokens{LlmTokens: g.llmQuota()}}, nil)
	}
	if op.ChargeLlmTokens.GetTokens() <= 0 {
		reply()
		return
	}
	used := g.llmTokens()
	used.Value += op.ChargeLlmTokens.GetTokens()
	w, err := g.EnqueueCounters([]storeapi.Counter{used})
	if err != nil {
		c.Reply(nil, err)
		return
	}
	g.counters = append(slices.DeleteFunc(slices.Clone(g.counters), isLLMTokens), used)
	w.Done = grain.OrReply(c, reply)
	g.Flush()
}
