package restore

import (
	"context"
	"time"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A named rule that has lost readers since the backup is narrowed itself, before its documents and connectors are
// compared. They then keep it, so that later revocations still reach them.

const accessSuffix = "/access"

// ruleComparison compares the rules of a restored knowledge base with those of a newer state.
type ruleComparison struct {
	restored, newer *kb.KB
	// Their named rules before any was narrowed or brought back. These decide which items are listed.
	restoredPolicy, newerPolicy kb.Policy
}

// lostReaders has the rule that a document or connector needs after each decision. Nil means that it keeps its rule.
type lostReaders struct{ ifWithheld, ifBroughtBack *kb.AccessRule }

// compareRules calls narrow for each named rule that has lost readers. That function either applies the event to
// restored, or reports that the operator wants the rule back. In that case, newer gets the rule of the backup too.
func compareRules(
	restored, newer *kb.KB,
	narrow func(item string, e *kb.AccessRuleSet) (isWithheld bool, err error),
) (*ruleComparison, error) {
	c := &ruleComparison{restored, newer, restored.Access.Policy(), newer.Access.Policy()}
	for _, old := range restored.Access.NamedRules("") {
		both := c.restoredPolicy.Narrow(old, c.newerPolicy.Resolve(&kb.AccessRule{ID: old.ID}))
		if both == nil {
			continue
		}

		item := wire.KBName(newer.ID()) + "/accessRules/" + old.ID
		rule := &kb.AccessRule{ID: old.ID, Allow: both.Allow, Deny: both.Deny}
		isWithheld, err := narrow(item, &kb.AccessRuleSet{Rule: rule})
		if err == nil && !isWithheld {
			err = applyInMemory(newer, &kb.AccessRuleSet{Rule: old})
		}
		if err != nil {
			return nil, err
		}
	}
	return c, nil
}

// applyInMemory changes a state that was read for a comparison.
func applyInMemory(k *kb.KB, events ...kb.Event) error {
	for _, e := range events {
		if err := k.Apply(k.Revision()+1, time.Now(), e); err != nil {
			return err
		}
	}
	return nil
}

// compare returns nil if the newer rule excludes no reader of the restored one, or only through a named rule that was
// brought back.
func (c *ruleComparison) compare(restored, newer *kb.AccessRule) *lostReaders {
	now := c.newer.Access.Policy().Resolve(newer)
	if c.restoredPolicy.Narrow(restored, c.newerPolicy.Resolve(newer)) == nil ||
		c.restoredPolicy.Narrow(restored, now) == nil {
		return nil
	}

	narrowed := c.restored.Access.Policy()
	lost := &lostReaders{ifWithheld: narrowed.Narrow(restored, now)}

	// To get its readers back, an item must leave a named rule that stays narrowed, for a copy of the earlier lists.
	if c.restoredPolicy.Narrow(restored, narrowed.Resolve(restored)) != nil {
		lost.ifBroughtBack = narrowed.Narrow(nil, c.restoredPolicy.Resolve(restored))
	}
	return lost
}

// compareDocument is compare for a restored document.
func (c *ruleComparison) compareDocument(d *kb.Document) *lostReaders {
	now := c.newer.Document(d.ID)
	if now == nil || d.Source.File != "" {
		return nil
	}

	version := d.Version // a wider rule that came with a later version does not open this one
	if d.Live != nil {
		version = d.Live.Version
	}

	// The sources of a verified answer are compared by themselves.
	d, now = d.ApartFromSources(d), now.ApartFromSources(d)

	// So are folders. That leaves the rules of those that the document has moved to since.
	if len(now.FolderRules()) > 0 {
		now = now.Outside(c.newerPolicy.Covering(c.restored.Documents.FolderOf(d)))
	}
	return c.compare(d.Outside(d.FolderRules()).Access(), now.AccessAt(version))
}

// keepNamedRules narrows the named rules of the copy as in the present knowledge base.
func (c *copier) keepNamedRules(present *kb.KB) (*ruleComparison, error) {
	return compareRules(c.state, present, func(item string, e *kb.AccessRuleSet) (bool, error) {
		if !c.withhold(item) {
			return false, nil
		}
		return true, c.add(c.origin(), e)
	})
}

// chooseRule lists an item that stays narrowed, and returns its new rule, or nil.
func (c *copier) chooseRule(item string, lost *lostReaders) *kb.AccessRule {
	switch {
	case lost == nil:
		return nil
	case c.withhold(item):
		return lost.ifWithheld
	}
	return lost.ifBroughtBack
}

// replayNamedRules narrows the named rules as in a newer backup.
func (r replayer) replayNamedRules(ctx context.Context, present, newer *kb.KB) (*ruleComparison, error) {
	return compareRules(present, newer, func(item string, e *kb.AccessRuleSet) (bool, error) {
		if r.bringsBack(r.fullName(item)) {
			return false, nil
		}

		set := &granaryv1.SetAccessRuleRequest{KnowledgeBase: present.ID(), Rule: wire.AccessRuleProto(e.Rule)}
		call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_SetAccessRule{SetAccessRule: set}}
		r.repeatInKnowledgeBase(ctx, present.ID(), item, call)
		return true, applyInMemory(present, e)
	})
}

// replayDocumentRule narrows a document as in a newer backup.
func (r replayer) replayDocumentRule(ctx context.Context, rules *ruleComparison, d *kb.Document) {
	id, lost := rules.restored.ID(), rules.compareDocument(d)

	// An archive that is brought back passes its readers on to the members that have no rule of their own.
	if lost != nil && lost.ifWithheld == nil && d.Archive() != "" &&
		r.bringsBack(r.fullName(wire.DocumentName(id, d.Archive())+accessSuffix)) {
		lost.ifWithheld = rules.restored.Access.Policy().Resolve(d.Access())
	}
	r.replayRule(ctx, id, wire.DocumentName(id, d.ID), lost, setRuleCall)
}

// replayRule lists a document or connector that stays narrowed, and gives it the rule that it needs.
func (r replayer) replayRule(
	ctx context.Context,
	knowledgeBase, name string,
	lost *lostReaders,
	setRule func(name string, rule *kb.AccessRule) *nodev1.KnowledgeBaseCall,
) {
	if lost == nil {
		return
	}
	set := func(rule *kb.AccessRule) (err error) {
		if rule != nil && !r.cfg.DryRun {
			_, err = r.askKnowledgeBase(ctx, knowledgeBase, setRule(name, rule))
		}
		return ignoreNotFound(err)
	}

	item := name + accessSuffix
	if !r.bringsBack(r.fullName(item)) {
		r.repeat(item, func() error { return set(lost.ifWithheld) })
	} else if err := set(lost.ifBroughtBack); err != nil {
		r.warn("%s: %v", r.fullName(item), err)
	}
}
