package kb

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/principal"
)

// RuleEdit adds principals to the lists of a rule, and removes others.
type RuleEdit struct {
	AddAllow    []string // to the first allow list
	RemoveAllow []string // from all allow lists
	AddDeny     []string
	RemoveDeny  []string
}

// Apply returns a rule after the edit, and warnings about what the edit does not achieve. A nil rule admits everyone,
// and a named one keeps its id. field is the edit's path in the request.
func (e RuleEdit) Apply(field string, rule *AccessRule) (_ *AccessRule, warnings []string, err error) {
	if err := cmp.Or(e.validate(field), e.checkEditable(rule)); err != nil {
		return nil, nil, err
	}
	if rule == nil {
		rule = &AccessRule{Allow: [][]string{{Everyone}}}
	}

	allow := make([][]string, len(rule.Allow))
	for i, list := range rule.Allow {
		allow[i] = withoutHolders(list, e.RemoveAllow)
	}
	allow[0] = append(allow[0], e.AddAllow...)
	deny := append(withoutPrincipals(rule.Deny, e.RemoveDeny), e.AddDeny...)

	// The other entries keep their spelling, and so their readers.
	edited, err := NewLiteralRule(field, rule.ID, allow, deny)
	if err != nil {
		return nil, nil, err
	}
	if rule.Within != nil {
		edited = edited.within(rule.Within)
	}
	return edited, e.warnings(rule, edited), nil
}

// ApplyToDocument is [RuleEdit.Apply] for a document's own rule, without that of its connector.
func (e RuleEdit) ApplyToDocument(field string, d *Document) (*AccessRule, []string, error) {
	switch {
	case d.IsWithheld():
		return nil, nil, notEditableError("the document is hidden until its connector has run; replace the whole rule")
	case (len(d.heldRules()) > 0 || d.isHeldByFolder()) && !d.State.Pending():
		// Any new rule would also open the searchable version, see [Access.change].
		return nil, nil, notEditableError("the document's searchable version has another rule than its newest, " +
			"which was not processed; replace the whole rule")
	case d.OwnRule() == nil && d.Access() != nil && e.needsRule():
		return nil, nil, inheritedRuleError("document")
	}
	return e.Apply(field, d.access.Own())
}

// CheckInherited refuses an edit that needs a rule, if a folder or a connector has only those of the folders above it.
func (e RuleEdit) CheckInherited(ac *Access, folder string) error {
	connector, isTop := ConnectorOfFolder(folder)
	own, ofConnector := ac.Policy().FolderRule(folder), ac.connectors.ruleOf(connector)
	if isTop {
		own = ofConnector
	}

	if own == nil && e.needsRule() && (ofConnector != nil || len(ac.Policy().Covering(folder)) > 0) {
		return inheritedRuleError("folder")
	}
	return nil
}

// needsRule is false for an edit that only denies, which also makes sense where everyone is allowed.
func (e RuleEdit) needsRule() bool { return len(e.AddAllow)+len(e.RemoveAllow)+len(e.RemoveDeny) > 0 }

func inheritedRuleError(subject string) error {
	return notEditableError("the %[1]s has no rule of its own, but inherits one, and its own could only exclude more "+
		"readers; edit the rule that it inherits (see granary folder list), or move the %[1]s out of that folder", subject)
}

func (e RuleEdit) validate(field string) error {
	all := slices.Concat(e.AddAllow, e.RemoveAllow, e.AddDeny, e.RemoveDeny)
	if len(all) == 0 {
		return apierror.InvalidField(field, "must add or remove a principal")
	}

	overlap := func(added, removed []string) bool { return len(withoutPrincipals(added, removed)) < len(added) }
	if overlap(e.AddAllow, e.RemoveAllow) || overlap(e.AddDeny, e.RemoveDeny) {
		return apierror.InvalidField(field, "must not add a principal to the list that it removes it from")
	}
	return CheckPrincipals(field, difference(all, []string{Everyone}))
}

func (e RuleEdit) checkEditable(rule *AccessRule) error {
	switch {
	case rule == nil && e.needsRule():
		return notEditableError("there is no access rule, so every viewer is allowed; deny a principal, or set a rule")
	case rule != nil && rule.isReference():
		return notEditableError("the access rule %q is a named rule, which other documents may share; "+
			"edit it with granary rule set, or replace it", rule.ID).With("access_rule", rule.ID)
	}
	return nil
}

func notEditableError(format string, args ...any) *apierror.Error {
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonAccessRuleNotEditable, format, args...)
}

// warnings names one principal for each way in which the edit may not do what was meant.
func (e RuleEdit) warnings(before, after *AccessRule) (out []string) {
	allowed := slices.AppendSeq(slices.Concat(before.Allow...), maps.Keys(allowedNames(before)))
	if absent := withoutPrincipals(e.RemoveAllow, allowed); len(absent) > 0 {
		out = append(out, fmt.Sprintf("%s is in no allow list. To exclude a member of a group, deny them.", absent[0]))
	}
	if absent := withoutPrincipals(e.RemoveDeny, before.Deny); len(absent) > 0 {
		out = append(out, fmt.Sprintf("%s is not in the deny list.", absent[0]))
	}

	for _, p := range e.AddAllow {
		if reader := NewReader([]string{p}); !reader.Passes(after) || after.Within != nil {
			return append(out, fmt.Sprintf("The rule's other lists may still exclude %s.", p))
		}
	}
	return out
}

// withoutPrincipals returns a copy of a list without some principals, in whatever case their addresses are written.
func withoutPrincipals(list, removed []string) []string {
	removed = sortedSet(principal.NormalizeAll(removed))
	return slices.DeleteFunc(slices.Clone(list), func(p string) bool {
		return contains(removed, principal.Normalize(p))
	})
}

// withoutHolders is [withoutPrincipals] in which a plain address stands for all its holders.
func withoutHolders(list, removed []string) []string {
	removed = sortedSet(principal.NormalizeAll(removed))
	return slices.DeleteFunc(withoutPrincipals(list, removed), func(p string) bool {
		return contains(removed, principal.Unqualified(p))
	})
}
