package kbgrain

import (
	"reflect"
	"slices"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const pathAccess = "access"

// connectorRuleOf validates the rule that a request gives to a connector or a website. Nil stays nil.
func connectorRuleOf(stated statedRules, id string, in *granaryv1.AccessRule) (*kb.AccessRule, error) {
	var old *kb.AccessRule
	if s := stated.kb.Connectors.Get(id); s != nil {
		old = s.Access
	}

	rule, err := stated.rule(pathAccess, in, old)
	if rule == nil {
		return nil, err
	}
	return resolveConnectorRule(stated.base, rule)
}

func resolveConnectorRule(b *base, rule *kb.AccessRule) (*kb.AccessRule, error) {
	if !b.cfg.Allows(kb.FeatureConnectorRules) {
		return nil, kb.UpgradeUnfinished()
	}
	return b.kb.Access.ResolveSharedRule(rule)
}

// connectorRuleProto returns a connector's rule as a client would send it, or nil if the caller may not read it.
func connectorRuleProto(b *base, s *kb.Connector) *granaryv1.AccessRule {
	if b.kb.Access.IsRestricted() {
		return nil
	}
	return wire.StatedRuleProto(s.Access)
}

// restrict completes a decision that stores a connector: it applies the connector's rule and settings to the documents
// that it has synced. They change first, so that the connector never shows a restriction that they lack. by is the caller.
func (s *siteSyncs) restrict(d decision, by string) decision {
	if len(d.events) == 0 {
		return d
	}
	set := d.events[0].(*kb.ConnectorSet)

	var narrowing kb.Narrowing
	old := s.kb.Connectors.Get(set.ID)
	if old != nil {
		narrowing = s.cfg.Sites.Narrowing(old.Connection, set.Connection)

		// Settings admit more readers if going back would take some away.
		back := s.cfg.Sites.Narrowing(set.Connection, old.Connection)
		d.widensBySettings = back.Unknown || len(s.kb.Access.Policy().Gained(back.Readers, narrowing.Readers)) > 0
	}
	narrows := narrowing != kb.Narrowing{}
	if old != nil && !narrows && reflect.DeepEqual(old.Access, set.Access) {
		return d
	}

	if narrows {
		narrowing.Handovers = new(s.settings.handovers())
	}
	d.leading = s.kb.RestrictConnector(set.ID, set.Access, narrowing)
	if !narrows || len(d.leading) == 0 {
		return d
	}

	if narrowing.Unknown {
		d.warn("The connector's documents are hidden until a run has read their permissions under the new settings.")
	}
	if !set.Paused {
		// Only a run can let new readers in. The connector exists, and nothing is forced, so this cannot fail.
		begun, _ := s.kb.Connectors.BeginSiteRun(set.ID, kb.RunRequest{By: by}, s.cfg.Now())
		d.events = slices.Concat(d.events, begun)
	}
	return d
}
