package restore

import (
	"context"
	"slices"

	"granary.dev/granary/actors/tenantgrain"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func (r replayer) answerLog() answerlog.Store {
	return answerlog.Store{Entries: r.cfg.Conversations, Tenant: r.tenant()}
}

func logPolicyOf(s tenant.ReviewSettings) answerlog.Policy {
	return answerlog.Policy{
		Anonymous: s.Log >= tenant.AnswerLogAnonymous,
		Named:     s.Log == tenant.AnswerLogNamed,
		Days:      s.WithDefaults().Days,
	}
}

// eraseAnswerLog erases the entries that a missed change of the settings has erased, even if the log was turned on
// again afterwards.
func (r replayer) eraseAnswerLog(ctx context.Context, missed []kb.Event) error {
	var changes []tenant.ReviewSettings
	for _, e := range missed {
		if e, ok := e.(*tenant.ReviewSettingsSet); ok {
			changes = append(changes, e.ReviewSettings)
		}
	}
	if len(changes) == 0 {
		return nil
	}

	keys, err := r.answerLog().ListAll(ctx)
	erased := slices.DeleteFunc(keys, func(k answerlog.Key) bool {
		return !slices.ContainsFunc(changes, func(s tenant.ReviewSettings) bool {
			return k.Time().Before(s.Updated) && !logPolicyOf(s).Keeps(k)
		})
	})
	if len(erased) > 0 {
		r.repeat("answerLog", func() error { return r.answerLog().Erase(ctx, erased...) })
	}
	return err
}

// narrowReview applies stricter settings to the log, and then commits them. In that order a replay that fails in
// between can be repeated.
func (r replayer) narrowReview(ctx context.Context, s tenant.ReviewSettings) error {
	if err := r.answerLog().Restrict(ctx, logPolicyOf(s)); err != nil {
		return err
	}

	update := &nodev1.TenantCall_UpdateReviewSettings{UpdateReviewSettings: tenantgrain.ReviewSettingsProto(s)}
	_, err := r.askTenant(ctx, "", &nodev1.TenantCall{Operation: update})
	return err
}
