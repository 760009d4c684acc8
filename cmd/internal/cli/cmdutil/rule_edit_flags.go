package cmdutil

import (
	"slices"

	"github.com/spf13/pflag"

	"granary.dev/granary/internal/domain/principal"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// RuleEditFlags add principals to an existing access rule, and remove others.
type RuleEditFlags struct{ edit granaryv1.AccessRuleEdit }

// AddRuleEditFlags adds --add-allow, --remove-allow, --add-deny and --remove-deny.
func AddRuleEditFlags(f *pflag.FlagSet) *RuleEditFlags {
	const rest = ", keeping the rest of the rule (repeatable)"

	r := &RuleEditFlags{}
	f.StringArrayVar(&r.edit.AddAllow, "add-allow", nil, "add a `principal` to the first allow list"+rest)
	f.StringArrayVar(&r.edit.RemoveAllow, "remove-allow", nil, "remove a `principal` from all allow lists"+rest)
	f.StringArrayVar(&r.edit.AddDeny, "add-deny", nil, "add a `principal` to the deny list"+rest)
	f.StringArrayVar(&r.edit.RemoveDeny, "remove-deny", nil, "remove a `principal` from the deny list"+rest)
	return r
}

// Edit returns the edit that the flags describe, or nil. replaces says whether other flags replace or remove the rule,
// in which case the session offers these before it widens access.
func (r *RuleEditFlags) Edit(s *Session, replaces bool) (*granaryv1.AccessRuleEdit, error) {
	if replaces {
		s.Consent.Hint = "To change one principal and keep the rest of the rule, " +
			"use --add-deny, --remove-deny, --add-allow or --remove-allow."
	}

	added := slices.Concat(r.edit.GetAddAllow(), r.edit.GetAddDeny())
	switch {
	case len(added)+len(r.edit.GetRemoveAllow())+len(r.edit.GetRemoveDeny()) == 0:
		return nil, nil
	case replaces:
		return nil, Usagef("--add-allow, --remove-allow, --add-deny and --remove-deny cannot be combined " +
			"with flags that replace or remove the rule")
	}

	for _, p := range added {
		if len(principal.Split(p)) > 1 {
			return nil, Usagef("%q looks like several principals; repeat the flag for each", p)
		}
	}
	return &r.edit, nil
}
