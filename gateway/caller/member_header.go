package caller

import (
	"context"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/restriction"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// A chat front end has one fixed key for all its users, and can put their address only into a header. A proxy may drop
// that header, and the key would then act for itself. So a key can require a member, and a credential that cannot
// follow the header refuses it.

// openWithoutMember lists what a key may call if a member is expected and missing. A front end checks its connection
// and lists its models before anybody has signed in.
var openWithoutMember = map[string]bool{
	granaryv1connect.AccessServiceWhoAmIProcedure:                    true,
	granaryv1connect.KnowledgeBaseServiceListKnowledgeBasesProcedure: true,
}

// memberValues returns the values of [rpc.HeaderMember]. Those of a misspelled header are replaced by one that is no
// address, so that the request fails instead of acting for the key itself.
func memberValues(header *connect.Header) []string {
	for name := range header.All() {
		if restriction.MisspellsMember(name) {
			return []string{name}
		}
	}
	return header.Values(rpc.HeaderMember)
}

// followMemberHeader makes a verified key act for the member in [rpc.HeaderMember], whose values it gets.
func (auth *Authenticator) followMemberHeader(ctx context.Context, procedure string, values []string) error {
	p := &FromContext(ctx).Principal

	if len(values) > 0 && !p.actsForMembers {
		return delegationRefusal{apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonMemberHeaderNotAllowed,
			"Only an API key that acts for members accepts the %s header. "+
				"An admin can create one with: granary key create --require-member", rpc.HeaderMember)}
	}

	// An empty header is a template that found no user. It never stands for the key itself.
	if strings.Join(values, "") == "" {
		expectsMember := p.requiresMember || len(values) > 0
		if expectsMember && !p.IsDelegated() && !openWithoutMember[procedure] {
			return invalidMemberHeader("This request must name a member: send their email address in the %s header.")
		}
		return nil
	}

	// Percent signs are not decoded, or "%61nn@example.com" could sign up at the front end and pass for Ann.
	address := tenant.NormalizeEmail(values[0])
	switch {
	case len(values) > 1 || !isPersonsAddress(address):
		return invalidMemberHeader("The %s header must be one email address. Check its name and its template.")
	case p.IsDelegated() && p.delegation.address != address:
		return invalidMemberHeader("The %s header and the bearer token name different people.")
	case p.IsDelegated():
		return nil
	case !auth.cfg.Allows(kb.FeatureMemberHeader): // the next request could reach a node that ignores it
		return delegationRefusal{kb.UpgradeUnfinished()}
	}
	return auth.delegateKey(ctx, p, delegation{audience: audienceMember, address: address})
}

// invalidMemberHeader takes a message in which %s is the name of the header.
func invalidMemberHeader(format string) error {
	return delegationRefusal{
		apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonMemberHeaderInvalid, format, rpc.HeaderMember),
	}
}
