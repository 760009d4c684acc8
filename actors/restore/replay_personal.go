package restore

import (
	"context"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/personal"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// contentOf returns the stores with the content under some targets of receipts. Feedback and uploads are left to the
// events that have recorded their erasure.
func (r replayer) contentOf(targets ...string) personal.Stores {
	return personal.Stores{Tenant: r.tenant(), Entries: r.cfg.Conversations, Targets: targets}
}

// removeMember erases a member's content, and then makes the call that removes them. In that order a replay that fails
// in between can be repeated.
func (r replayer) removeMember(ctx context.Context, e *tenant.MemberRemoved, removal *nodev1.TenantCall) error {
	subjects := e.Subjects
	if len(subjects) == 0 {
		subjects = []string{e.Email}
	}

	var targets []string
	for _, subject := range subjects {
		for _, spelling := range principal.Spellings(subject) {
			targets = append(targets, kb.UserTarget(spelling))
		}
	}
	if _, err := r.contentOf(targets...).Erase(ctx, personal.Removal); err != nil {
		return err
	}

	_, err := r.askTenant(ctx, "", removal)
	return err
}

// eraseUsers repeats the erasures of end users, by their receipts.
func (r replayer) eraseUsers(ctx context.Context) error {
	for target := range r.erased {
		if !strings.HasPrefix(target, userPrefix) {
			continue
		}

		content := r.contentOf(target)
		isBack, err := content.HasEntries(ctx)
		if err != nil {
			return err
		}
		if isBack {
			r.repeat(target, func() error {
				_, err := content.Erase(ctx, personal.Erasure)
				return err
			})
		}
	}
	return nil
}
