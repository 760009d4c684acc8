package kbgrain

import (
	"slices"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// An edit of a rule is decided on the mailbox, against the rule that the knowledge base has at that moment, and then
// stored like any replacement. So concurrent edits all take effect.

// pathAccessEdit is a path of its own, so that a node of an earlier release refuses it instead of removing the rule.
const pathAccessEdit = "access_edit"

// ruleUpdate is a request that updates a document, a connector or a website.
type ruleUpdate interface {
	GetUpdateMask() *fieldmaskpb.FieldMask
	GetAccessEdit() *granaryv1.AccessRuleEdit
}

// ruleEditOf returns the edit of an update, or nil. In the paths that it returns, an edit is a replacement.
func ruleEditOf(stated statedRules, r ruleUpdate) (edit *kb.RuleEdit, paths []string, err error) {
	paths = slices.Clone(r.GetUpdateMask().GetPaths())
	at := slices.Index(paths, pathAccessEdit)
	switch {
	case at < 0 && r.GetAccessEdit() == nil:
		return nil, paths, nil
	case at < 0 || slices.Contains(paths, pathAccess):
		return nil, nil, apierror.InvalidField("update_mask", "must have access_edit, and not access, to edit a rule")
	}

	paths[at] = pathAccess
	return new(stated.edit(r.GetAccessEdit())), paths, nil
}

// editConnectorRule returns the rule of a connector or a website after an edit.
func editConnectorRule(b *base, id string, edit *kb.RuleEdit) (rule *kb.AccessRule, warnings []string, err error) {
	s, err := b.kb.Connectors.Find(id)
	if err != nil {
		return nil, nil, err
	}
	if err := edit.CheckInherited(&b.kb.Access, kb.ItemScheme+id); err != nil {
		return nil, nil, err
	}
	if rule, warnings, err = warnIfClosed(edit.Apply(pathAccessEdit, s.Access)); err != nil {
		return nil, nil, err
	}

	rule, err = resolveConnectorRule(b, rule)
	return rule, warnings, err
}

// editNamedRule returns the named rule that a request refers to, after its edit.
func editNamedRule(stated statedRules, r *granaryv1.SetAccessRuleRequest) (*kb.AccessRule, []string, error) {
	if len(r.GetRule().GetAllow())+len(r.GetRule().GetDeny()) > 0 {
		return nil, nil, apierror.InvalidField("rule", "must have only an id if there is an edit")
	}

	rule, err := stated.kb.Access.Rule(r.GetRule().GetId())
	if err != nil {
		return nil, nil, err
	}
	return warnIfClosed(stated.edit(r.GetEdit()).Apply("edit", rule))
}

// warnIfClosed adds a warning to the result of an edit that leaves an allow list empty.
func warnIfClosed(rule *kb.AccessRule, warnings []string, err error) (*kb.AccessRule, []string, error) {
	if err == nil && slices.ContainsFunc(rule.Allow, func(list []string) bool { return len(list) == 0 }) {
		warnings = append(warnings, "An allow list is now empty, so the rule admits nobody.")
	}
	return rule, warnings, err
}
