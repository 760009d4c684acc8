package restore

import (
	"context"

	"granary.dev/granary/actors/internal/wire"
)

// A source of a verified answer may have been restricted between the backup and its deletion. It is therefore hidden
// before it is deleted again. Its answers inherit that until their next review.

func (c *copier) hideLostSources(rules *ruleComparison) error {
	for _, e := range c.state.Verified.HideLostSources(rules.newer) {
		if !c.staysErased(wire.DocumentName(c.from.ID, e.ID), c.state.Document(e.ID).Created) {
			continue
		}
		if err := c.add(c.origin(), e); err != nil {
			return err
		}
	}
	return nil
}

func (r replayer) hideLostSources(ctx context.Context, rules *ruleComparison) {
	id := rules.restored.ID()
	for _, e := range rules.restored.Verified.HideLostSources(rules.newer) {
		item := wire.DocumentName(id, e.ID)
		if !r.erased[item].Before(rules.restored.Document(e.ID).Created) {
			r.repeatInKnowledgeBase(ctx, id, item, setRuleCall(item, e.Access))
		}
	}
}
