package restore

import (
	"context"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A restored connector gets the restrictions that its rule has gained since the backup. Otherwise its next run would show
// new items to its former readers.

// compareConnector is compare for a restored connector.
func (c *ruleComparison) compareConnector(s *kb.Connector) *lostReaders {
	now := c.newer.Connectors.Get(s.ID)
	if now == nil {
		return nil
	}
	return c.compare(s.Access, now.Access)
}

// keepConnectorRules narrows the connectors of the copy as in the present knowledge base.
func (c *copier) keepConnectorRules(rules *ruleComparison) error {
	for _, s := range c.state.Connectors.All() {
		changed, lost := *s, rules.compareConnector(s)
		changed.Access = c.chooseRule(wire.ConnectorName(c.from.ID, s.ID)+accessSuffix, lost)
		if changed.Access == nil {
			continue
		}

		events, err := c.state.Connectors.Update(changed)
		if changed.Access == lost.ifBroughtBack { // its documents leave the named rule with it
			events = append(events, c.state.RestrictConnector(s.ID, changed.Access, kb.Narrowing{})...)
		}
		for i := 0; err == nil && i < len(events); i++ {
			err = c.add(c.origin(), events[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replayConnectorRules narrows the connectors as in a newer backup.
func (r replayer) replayConnectorRules(ctx context.Context, rules *ruleComparison) error {
	present := rules.restored
	for _, s := range present.Connectors.All() {
		name, lost := wire.ConnectorName(present.ID(), s.ID), rules.compareConnector(s)
		r.replayRule(ctx, present.ID(), name, lost, setConnectorRuleCall)
		if lost == nil || lost.ifBroughtBack == nil || !r.bringsBack(r.fullName(name+accessSuffix)) {
			continue
		}

		// The connector has left its named rule, which therefore no longer narrows its documents.
		events := present.RestrictConnector(s.ID, lost.ifBroughtBack, kb.Narrowing{})
		if err := applyInMemory(present, events...); err != nil {
			return err
		}
	}
	return nil
}

func setConnectorRuleCall(name string, rule *kb.AccessRule) *nodev1.KnowledgeBaseCall {
	lists := wire.AccessRuleProto(&kb.AccessRule{Allow: rule.Allow, Deny: rule.Deny})
	update := &granaryv1.UpdateConnectorRequest{
		Connector:  &granaryv1.Connector{Name: name, Access: lists},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
	}
	return &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_UpdateConnector{UpdateConnector: update}}
}
