package tenantgrain

import (
	"fmt"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// RepeatProviderChange returns the call that repeats a lost [tenant.IdentityProviderSet] or
// [tenant.IdentityProviderRemoved]. It does not contact the provider.
func RepeatProviderChange(e kb.Event) *nodev1.TenantCall {
	if set, ok := e.(*tenant.IdentityProviderSet); ok {
		req := &granaryv1.SetIdentityProviderRequest{IdentityProvider: wire.IdentityProviderWithSecret(&set.Provider)}
		return &nodev1.TenantCall{Operation: &nodev1.TenantCall_SetIdentityProvider{SetIdentityProvider: req}}
	}

	req := &granaryv1.DeleteIdentityProviderRequest{}
	return &nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteIdentityProvider{DeleteIdentityProvider: req}}
}

func (p *singleSignOn) setProvider(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_SetIdentityProvider) {
	provider := wire.IdentityProviderOf(op.SetIdentityProvider.GetIdentityProvider())
	sso := p.tenant.SSO()

	var waiting int
	p.execute(c, h, command{
		rule: func() (unlinked []kb.Event, _ error) {
			unlinked, waiting = sso.RelinkFor(provider, h.GetPrincipal(), p.cfg.Now())
			events := append(sso.SetIdentityProvider(provider, p.cfg.Now()), unlinked...)
			if len(events) == 0 {
				return nil, nil
			}
			return events, sso.CheckWayBack(h.GetPrincipal(), p.cfg.Now())
		},
		reply: func() *nodev1.TenantReply {
			stored := wire.IdentityProviderProto(sso.IdentityProvider())
			return &nodev1.TenantReply{Result: &nodev1.TenantReply_IdentityProvider{IdentityProvider: stored}}
		},
		warn: func(events []kb.Event) (warnings []string) {
			if ending := sso.CountAppsOfProvider(p.cfg.Now()); len(events) > 0 && ending > 0 {
				warnings = warningf(
					"Apps that members connected through the provider must be connected again: %d.",
					ending,
				)
			}
			if waiting > 0 {
				warnings = append(warnings, fmt.Sprintf("Members who are linked to their previous account cannot use "+
					"single sign-on: %d. Remove those who have left, and then run granary member relink --all.", waiting))
			}
			if subjects := sso.SubjectsPassingTo(provider.Issuer); len(subjects) > 0 {
				warnings = append(
					warnings,
					fmt.Sprintf("These subjects have roles, and may be other people at the new "+
						"provider: %.500s. If so, run granary role revoke.", strings.Join(subjects, ", ")),
				)
			}
			return warnings
		},
	})
}

func (p *singleSignOn) deleteProvider(c grain.Call, h *nodev1.Header, _ *nodev1.TenantCall_DeleteIdentityProvider) {
	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			events := p.tenant.SSO().DeleteIdentityProvider(p.cfg.Now())

			// An internal call repeats a removal that a restore has lost.
			if len(events) > 0 && p.tenant.SSO().IsRequired() && !h.GetInternal() {
				return nil, apierror.Errorf(
					apierror.CodeFailedPrecondition,
					apierror.ReasonSSORequired,
					"This would lock members out. First stop requiring single sign-on: granary member policy --require-sso=false",
				)
			}
			return events, nil
		},
		reply: doneReply,
		warn:  warnIfUnmatched("Nothing was removed: this tenant has no identity provider of its own."),
	})
}

// describeAuthor tells a gateway what a caller would be left with after changing the provider. stated may be nil.
func (p *singleSignOn) describeAuthor(subject string, stated *nodev1.Identity) *nodev1.Author {
	var next *tenant.Identity
	if stated != nil {
		next = new(identityOf(stated))
		next.Own = true // settings that are not saved have no version
	}

	author := p.tenant.SSO().Author(subject, next)
	out := &nodev1.Author{IsAdmin: author.IsAdmin, HasPassword: author.HasPassword}
	if i := author.Identity; i != nil {
		out.Identity = &nodev1.Identity{
			Issuer:    i.Issuer,
			Account:   i.Account,
			Subject:   i.Subject,
			Email:     i.Email,
			Groups:    i.Groups,
			Roles:     i.Roles,
			Workspace: i.Workspace,
		}
	}
	return out
}
