package access

import (
	"context"
	"fmt"
	"slices"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// updateMember makes the call. If that would extend a role to the whole tenant only because it names no scope, a
// terminal asks for one.
func updateMember(
	ctx context.Context,
	a *cmdutil.App,
	s *cmdutil.Session,
	req *granaryv1.UpdateMemberRequest,
) (*granaryv1.UpdateMemberResponse, error) {
	at := slices.Index(req.GetUpdateMask().GetPaths(), "role")
	if at < 0 {
		return cmdutil.Call(ctx, s, s.Members.UpdateMember, req)
	}

	res, err := cmdutil.CallWithoutAsking(ctx, s, s.Members.UpdateMember, req)
	if cmdutil.ReasonOf(err) != apierror.ReasonAccessWidening {
		return res, err
	}

	found, err := cmdutil.Call(ctx, s, s.Members.GetMember, &granaryv1.GetMemberRequest{Name: req.GetName()})
	if err != nil {
		return nil, err
	}

	settlesScope := func(g *granaryv1.AccessGrant) bool {
		isOfTenant := g.GetWorkspace() == "" && g.GetKnowledgeBase() == ""
		return isOfTenant || tenant.Role(g.GetRole()).Covers(tenant.Role(req.GetRole()))
	}
	if m := found.GetMember(); !slices.ContainsFunc(m.GetGrants(), settlesScope) {
		if req.UpdateMask.Paths[at], err = askForScope(ctx, a, m, req.GetRole()); err != nil {
			return nil, err
		}
		s.Consent.Give()
	}
	return cmdutil.Call(ctx, s, s.Members.UpdateMember, req)
}

// askForScope returns the path of the update mask for the scope that the user chooses.
func askForScope(ctx context.Context, a *cmdutil.App, m *granaryv1.Member, role string) (string, error) {
	held := output.OneLine(m.GetEmail() + " is " + grantTexts(m.GetGrants()))
	question := fmt.Sprintf("%s.\nMake them %s in the [s]ame scopes or the [w]hole tenant? [s/w/N]", held, role)

	switch answer, err := a.Ask(ctx, question); {
	case err != nil:
		return "", err
	case answer == "s" || answer == "same":
		return "role_in_scopes", nil
	case answer == "w" || answer == "whole":
		return "role", nil
	}
	return "", cmdutil.ErrNotWidened
}
