package kbgrain

import (
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// statedRules converts the rules and edits of one write, and decides which holder of an address they mean. Additions
// do that in [kbGrain.admitAddition]. See [kb.Handovers].
type statedRules struct {
	*base
	handovers kb.Handovers
	isCopy    bool // the rule comes from a stored one, as in a replay, so it names its holders already
}

func statedRulesOf(g *kbGrain, m *nodev1.KnowledgeBaseCall) statedRules {
	return statedRules{
		base:      &g.base,
		handovers: g.ensureWork().settings.handovers(),
		isCopy:    m.GetHeader().GetInternal() || m.GetSetFolderAccess().GetCopied(),
	}
}

// rule converts the rule in a request's field, which replaces old. Both may be nil.
func (s statedRules) rule(field string, in *granaryv1.AccessRule, old *kb.AccessRule) (*kb.AccessRule, error) {
	rule, err := wire.AccessRuleOf(s.cfg.Format(), field, in)
	if rule == nil || s.isCopy {
		return rule, err
	}
	return s.kb.Access.Policy().Qualify(s.handovers, rule, old), nil
}

// edit converts an edit. To add an address is a new grant, also if the rule has an earlier holder.
func (s statedRules) edit(in *granaryv1.AccessRuleEdit) kb.RuleEdit {
	edit := wire.RuleEditOf(s.cfg.Format(), in)

	added := make([]string, len(edit.AddAllow))
	for i, p := range edit.AddAllow {
		added[i] = s.handovers.Present(p)
	}
	edit.AddAllow = added
	return edit
}
