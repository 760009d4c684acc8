package caller

import (
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/rpc"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// fetchAccess asks the tenant about a caller, and makes the writes that the reply asks for. The lookup itself is a read,
// so that it can be resent and needs no commit.
func (auth *Authenticator) fetchAccess(ctx context.Context, id accessKey) (*nodev1.Access, error) {
	query, err := id.query()
	if err != nil {
		return nil, err
	}
	a, err := auth.askAccess(ctx, id.tenant, query)

	// The second lookup tells which of two accounts that came at once has got the member. If the tenant cannot store
	// anything, as on a full disk, the token works without the record.
	if a.GetPerson().GetRecord() {
		record := &nodev1.TenantCall_RecordIdentity{RecordIdentity: query.GetIdentity()}
		if _, failed := auth.askTenant(ctx, id.tenant, &nodev1.TenantCall{Operation: record}); failed == nil {
			a, err = auth.askAccess(ctx, id.tenant, query)
		}
	}

	if a.GetRenewSession() {
		auth.startBackground(func() { auth.renewSession(id) })
	}
	if member := a.GetPerson().GetRecheck(); member != "" && auth.cfg.Rechecker != nil {
		auth.startBackground(func() { auth.recheck(id.tenant, member) })
	}
	return a, err
}

func (k accessKey) query() (*nodev1.GetAccess, error) {
	q := &nodev1.GetAccess{
		App:        k.app,
		KeyId:      k.key,
		Subject:    k.subject,
		Principals: splitPrincipals(k.principals),
		DeniedAs:   splitPrincipals(k.deniedAs),
		Email:      k.email,
		MemberId:   k.member,
		Session:    k.session,
		OnBehalfOf: k.onBehalfOf,

		IdentityProvider: k.provider,
	}
	if k.identity == "" {
		return q, nil
	}

	q.Identity = &nodev1.Identity{}
	return q, proto.Unmarshal([]byte(k.identity), q.GetIdentity())
}

func splitPrincipals(joined string) []string {
	if joined == "" {
		return nil
	}
	return strings.Split(joined, principalSeparator)
}

func (auth *Authenticator) askAccess(
	ctx context.Context,
	tenantID string,
	q *nodev1.GetAccess,
) (*nodev1.Access, error) {
	reply, err := auth.askTenant(
		ctx,
		tenantID,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_GetAccess{GetAccess: q}},
	)
	return rpc.Result(reply.GetAccess(), err)
}

// askTenant makes a call in the name of the server.
func (auth *Authenticator) askTenant(
	ctx context.Context,
	tenantID string,
	call *nodev1.TenantCall,
) (*nodev1.TenantReply, error) {
	call.Header = SystemHeader(tenantID)
	answer, err := auth.cfg.Grains.Ask(ctx, rpc.KindTenant, tenantID, tenantID, call)
	if err != nil {
		return nil, err
	}

	reply, ok := answer.(*nodev1.TenantReply)
	switch {
	case !ok:
		return nil, rpc.ErrReply
	case reply.GetError() != nil:
		return nil, rpc.DomainError(reply.GetError())
	}
	return reply, nil
}
