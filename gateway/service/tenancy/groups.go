package tenancy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// groups serves granary.v1.GroupService.
type groups struct{ *base }

// askDirectory sends an operation to the caller's tenant, and takes its result out of the reply.
func askDirectory[R any](
	ctx context.Context,
	s groups,
	key string,
	result func(*nodev1.TenantReply) *R,
	msg *nodev1.TenantCall,
) (*R, error) {
	reply, err := s.AskTenant(ctx, msg, key)
	return rpc.Result(result(reply), err)
}

// SetGroup implements the service.
func (s groups) SetGroup(ctx context.Context, req *v1.SetGroupRequest) (*v1.SetGroupResponse, error) {
	change := &nodev1.ChangeGroup{Group: req.GetGroup(), Add: req.GetMembers(), Replace: true}
	reply, err := s.AskTenant(ctx, service.ChangeGroupCall(change), req.GetRequestId())

	rpc.Warn(ctx, s.describeEndedDenials(ctx, reply.GetLeftGroups())...)
	return &v1.SetGroupResponse{Group: reply.GetGroup()}, rpc.Check(reply.GetGroup(), err)
}

// UpdateGroupMembers implements the service.
func (s groups) UpdateGroupMembers(
	ctx context.Context,
	req *v1.UpdateGroupMembersRequest,
) (*v1.UpdateGroupMembersResponse, error) {
	change := &nodev1.ChangeGroup{Group: req.GetGroup(), Add: req.GetAdd(), Remove: req.GetRemove()}
	reply, err := s.AskTenant(ctx, service.ChangeGroupCall(change), req.GetRequestId())

	denials := s.describeEndedDenials(ctx, reply.GetLeftGroups())
	rpc.Warn(ctx, denials...)

	out := &v1.UpdateGroupMembersResponse{
		Group:    reply.GetGroup(),
		Warnings: slices.Concat(reply.GetWarnings(), denials),
	}
	return out, rpc.Check(reply.GetGroup(), err)
}

// describeEndedDenials warns if a rule denies one of the groups that removed members have left.
func (s groups) describeEndedDenials(ctx context.Context, left []string) []string {
	if len(left) == 0 {
		return nil
	}

	var places []string
	find := &nodev1.KnowledgeBaseCall_FindDenied{FindDenied: &nodev1.Principals{Principals: left}}
	read := &nodev1.KnowledgeBaseCall{Operation: find}
	isComplete := s.Survey(ctx, read, func(id string, reply *nodev1.KnowledgeBaseReply) {
		for _, group := range reply.GetDenied().GetPrincipals() {
			places = append(places, group+" in "+id)
		}
	})

	switch {
	case len(places) > 0:
		return []string{fmt.Sprintf("This change widens access: the removed members are no longer excluded by the "+
			"rules that deny %.500s.", strings.Join(places, ", "))}
	case !isComplete:
		return []string{"This change may widen access: not every knowledge base could be checked for rules that " +
			"deny the group."}
	}
	return nil
}

// ListGroups implements the service.
func (s groups) ListGroups(ctx context.Context, req *v1.ListGroupsRequest) (*v1.ListGroupsResponse, error) {
	return askDirectory(
		ctx,
		s,
		"",
		(*nodev1.TenantReply).GetGroups,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_ListGroups{ListGroups: req}},
	)
}

// ListGroupMembers implements the service.
func (s groups) ListGroupMembers(
	ctx context.Context,
	req *v1.ListGroupMembersRequest,
) (*v1.ListGroupMembersResponse, error) {
	return askDirectory(ctx, s, "", (*nodev1.TenantReply).GetGroupMembers,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_ListGroupMembers{ListGroupMembers: req}})
}

// DeleteGroup implements the service.
func (s groups) DeleteGroup(ctx context.Context, req *v1.DeleteGroupRequest) (*emptypb.Empty, error) {
	return s.ChangeTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteGroup{DeleteGroup: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
}
