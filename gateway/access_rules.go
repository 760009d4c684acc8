package gateway

import (
	"context"

	"google.golang.org/protobuf/types/known/emptypb"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// accessRules serves granary.v1.AccessRuleService.
type accessRules struct{ *Gateway }

// SetAccessRule implements the service.
func (s accessRules) SetAccessRule(ctx context.Context, req *v1.SetAccessRuleRequest) (*v1.SetAccessRuleResponse, error) {
	rule, err := askQuality(ctx, qualities(s), req, taken(&req.RequestId), (*nodev1.KnowledgeBaseReply).GetAccessRule,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_SetAccessRule{SetAccessRule: req}})
	return &v1.SetAccessRuleResponse{Rule: rule}, err
}

// GetAccessRule implements the service.
func (s accessRules) GetAccessRule(ctx context.Context, req *v1.GetAccessRuleRequest) (*v1.GetAccessRuleResponse, error) {
	rule, err := askQuality(ctx, qualities(s), req, "", (*nodev1.KnowledgeBaseReply).GetAccessRule,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetAccessRule{GetAccessRule: req}})
	return &v1.GetAccessRuleResponse{Rule: rule}, err
}

// ListAccessRules implements the service.
func (s accessRules) ListAccessRules(ctx context.Context, req *v1.ListAccessRulesRequest) (*v1.ListAccessRulesResponse, error) {
	return askQuality(ctx, qualities(s), req, "", (*nodev1.KnowledgeBaseReply).GetAccessRules,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListAccessRules{ListAccessRules: req}})
}

// DeleteAccessRule implements the service.
func (s accessRules) DeleteAccessRule(ctx context.Context, req *v1.DeleteAccessRuleRequest) (*emptypb.Empty, error) {
	_, err := askQuality(ctx, qualities(s), req, taken(&req.RequestId), (*nodev1.KnowledgeBaseReply).GetDone,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeleteAccessRule{DeleteAccessRule: req}})
	return &emptypb.Empty{}, err
}

// ExplainAccess implements the service.
func (s accessRules) ExplainAccess(ctx context.Context, req *v1.ExplainAccessRequest) (*v1.ExplainAccessResponse, error) {
	owner, err := documentOwner("document", req.GetDocument())
	if err != nil {
		return nil, err
	}
	return askNamed(ctx, knowledgeBases(s), &owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ExplainAccess{ExplainAccess: req}},
		"", (*nodev1.KnowledgeBaseReply).GetAccessExplanation)
}

// groups serves granary.v1.GroupService.
type groups struct{ *Gateway }

// askDirectory sends an operation to the caller's tenant, and takes its result out of the reply.
func askDirectory[R any](ctx context.Context, s groups, key string, result func(*nodev1.TenantReply) *R, msg *nodev1.TenantCall) (*R, error) {
	reply, err := s.askTenant(ctx, msg, key)
	if err != nil {
		return nil, err
	}
	if result(reply) == nil {
		return nil, errReply
	}
	return result(reply), nil
}

func changeGroupCall(change *nodev1.ChangeGroup) *nodev1.TenantCall {
	return &nodev1.TenantCall{Operation: &nodev1.TenantCall_ChangeGroup{ChangeGroup: change}}
}

// SetGroup implements the service.
func (s groups) SetGroup(ctx context.Context, req *v1.SetGroupRequest) (*v1.SetGroupResponse, error) {
	group, err := askDirectory(ctx, s, req.GetRequestId(), (*nodev1.TenantReply).GetGroup,
		changeGroupCall(&nodev1.ChangeGroup{Group: req.GetGroup(), Add: req.GetMembers(), Replace: true}))
	return &v1.SetGroupResponse{Group: group}, err
}

// UpdateGroupMembers implements the service.
func (s groups) UpdateGroupMembers(ctx context.Context, req *v1.UpdateGroupMembersRequest) (*v1.UpdateGroupMembersResponse, error) {
	group, err := askDirectory(ctx, s, req.GetRequestId(), (*nodev1.TenantReply).GetGroup,
		changeGroupCall(&nodev1.ChangeGroup{Group: req.GetGroup(), Add: req.GetAdd(), Remove: req.GetRemove()}))
	return &v1.UpdateGroupMembersResponse{Group: group}, err
}

// ListGroups implements the service.
func (s groups) ListGroups(ctx context.Context, req *v1.ListGroupsRequest) (*v1.ListGroupsResponse, error) {
	return askDirectory(ctx, s, "", (*nodev1.TenantReply).GetGroups, &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListGroups{ListGroups: req}})
}

// ListGroupMembers implements the service.
func (s groups) ListGroupMembers(ctx context.Context, req *v1.ListGroupMembersRequest) (*v1.ListGroupMembersResponse, error) {
	return askDirectory(ctx, s, "", (*nodev1.TenantReply).GetGroupMembers,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_ListGroupMembers{ListGroupMembers: req}})
}

// DeleteGroup implements the service.
func (s groups) DeleteGroup(ctx context.Context, req *v1.DeleteGroupRequest) (*emptypb.Empty, error) {
	return access(s).done(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteGroup{DeleteGroup: req}}, taken(&req.RequestId))
}
