package wire

import (
	"slices"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ReaderOf converts a reader. Of a missing one, nothing is known.
func ReaderOf(r *nodev1.Reader) *kb.Reader {
	return &kb.Reader{
		Principals:       r.GetPrincipals(),
		DeniedAs:         r.GetDeniedAs(),
		Digest:           r.GetDigest(),
		GroupsIncomplete: r == nil || r.GetGroupsIncomplete(),
		Public:           r.GetIsPublic(),
	}
}

// AccessRuleOf validates and converts the rule in a request's field. Nil stays nil.
func AccessRuleOf(format int, field string, r *granaryv1.AccessRule) (*kb.AccessRule, error) {
	if r == nil {
		return nil, nil
	}
	allow := make([][]string, len(r.GetAllow()))
	for i, list := range r.GetAllow() {
		allow[i] = list.GetPrincipals()
	}

	// A node of an earlier release would not match a caller who has capitals with the folded address.
	if !kb.Allows(format, kb.FeatureFoldedAddresses) {
		return kb.NewLiteralRule(field, r.GetId(), allow, r.GetDeny())
	}
	return kb.NewAccessRule(field, r.GetId(), allow, r.GetDeny())
}

// AccessRuleProto converts a rule with its lists. Nil stays nil.
func AccessRuleProto(r *kb.AccessRule) *granaryv1.AccessRule {
	if r == nil {
		return nil
	}
	out := &granaryv1.AccessRule{Id: r.ID, Deny: r.Deny}
	for _, list := range r.Allow {
		out.Allow = append(out.Allow, &granaryv1.AllowList{Principals: list})
	}
	return out
}

// StatedRuleProto is [AccessRuleProto] with addresses as a client has written them, so that it can compare the rule, or
// remove one from it. Writing that back keeps their holders. An address keeps its periods if the rule has several.
func StatedRuleProto(r *kb.AccessRule) *granaryv1.AccessRule {
	out := AccessRuleProto(r)
	if r == nil {
		return nil
	}
	entries := slices.Concat(r.Allow...)
	if !slices.ContainsFunc(entries, principal.IsQualified) {
		return out
	}

	slices.Sort(entries)
	holders := make(map[string]int)
	for _, entry := range slices.Compact(entries) {
		holders[principal.Normalize(principal.Unqualified(entry))]++
	}

	for _, list := range out.GetAllow() {
		stated := slices.Clone(list.GetPrincipals())
		for i, entry := range stated {
			if plain := principal.Unqualified(entry); holders[plain] == 1 {
				stated[i] = plain
			}
		}
		slices.Sort(stated)
		list.Principals = stated
	}
	return out
}

// RuleEditOf converts an edit of a rule. It folds allowed addresses as [AccessRuleOf] does.
func RuleEditOf(format int, e *granaryv1.AccessRuleEdit) kb.RuleEdit {
	edit := kb.RuleEdit{
		AddAllow:    e.GetAddAllow(),
		RemoveAllow: e.GetRemoveAllow(),
		AddDeny:     e.GetAddDeny(),
		RemoveDeny:  e.GetRemoveDeny(),
	}
	if kb.Allows(format, kb.FeatureFoldedAddresses) {
		edit.AddAllow = principal.NormalizeAll(edit.AddAllow)
	}
	return edit
}

// ReportWidening turns the description of how a write widens access into a warning, or into a refusal if the caller
// has asked for that. An empty description gives neither.
func ReportWidening(h *nodev1.Header, description string) (warnings []string, err error) {
	switch {
	case description == "":
		return nil, nil
	case h.GetRefuseWidening():
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonAccessWidening, "%s", description)
	}
	return []string{description}, nil
}
