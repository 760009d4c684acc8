package content

import (
	"context"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// accessRules serves granary.v1.AccessRuleService.
type accessRules struct{ *service.Backend }

// SetAccessRule implements the service.
func (s accessRules) SetAccessRule(
	ctx context.Context,
	req *v1.SetAccessRuleRequest,
) (*v1.SetAccessRuleResponse, error) {
	reply, err := s.askOwner(
		ctx,
		req.GetKnowledgeBase(),
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_SetAccessRule{SetAccessRule: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
	res := &v1.SetAccessRuleResponse{Rule: reply.GetAccessRule(), Effect: reply.GetAccessEffect()}
	return res, rpc.Check(reply.GetAccessRule(), err)
}

// GetAccessRule implements the service.
func (s accessRules) GetAccessRule(
	ctx context.Context,
	req *v1.GetAccessRuleRequest,
) (*v1.GetAccessRuleResponse, error) {
	call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetAccessRule{GetAccessRule: req}}
	reply, err := s.askOwner(ctx, req.GetKnowledgeBase(), call, "")

	res := &v1.GetAccessRuleResponse{
		Rule:          reply.GetAccessRule(),
		ConnectorRule: reply.GetConnectorRule(),
		OwnRule:       reply.GetOwnRule(),
	}
	return res, rpc.Check(res.GetRule(), err)
}

// ListAccessRules implements the service.
func (s accessRules) ListAccessRules(
	ctx context.Context,
	req *v1.ListAccessRulesRequest,
) (*v1.ListAccessRulesResponse, error) {
	return service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetAccessRules,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListAccessRules{ListAccessRules: req}})
}

// DeleteAccessRule implements the service.
func (s accessRules) DeleteAccessRule(ctx context.Context, req *v1.DeleteAccessRuleRequest) (*emptypb.Empty, error) {
	_, err := service.Forward(
		ctx,
		s.Backend,
		req,
		rpc.TakeRequestID(&req.RequestId),
		(*nodev1.KnowledgeBaseReply).GetDone,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeleteAccessRule{DeleteAccessRule: req}},
	)
	return &emptypb.Empty{}, err
}

// ListFolders implements the service.
func (s accessRules) ListFolders(ctx context.Context, req *v1.ListFoldersRequest) (*v1.ListFoldersResponse, error) {
	folders, err := service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetFolders,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListFolders{ListFolders: req}})
	return folders, service.ExplainUnknownOperation(err)
}

// SetFolderAccess implements the service.
func (s accessRules) SetFolderAccess(
	ctx context.Context,
	req *v1.SetFolderAccessRequest,
) (*v1.SetFolderAccessResponse, error) {
	if req.GetChange() == nil {
		if req.KeepWhenMoved == nil && !req.GetUnshare() {
			return nil, rpc.Invalid(
				apierror.ReasonRequestInvalid,
				"change",
				"A rule, an edit or a removal is required.",
			)
		}
		if !s.Allows(kb.FeatureFollowingRules) { // a node of the previous release would remove the rule
			return nil, kb.UpgradeUnfinished()
		}
	}

	reply, err := s.askOwner(
		ctx,
		req.GetKnowledgeBase(),
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_SetFolderAccess{SetFolderAccess: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
	res := &v1.SetFolderAccessResponse{Folder: reply.GetFolder(), Effect: reply.GetAccessEffect()}
	return res, rpc.Check(reply.GetFolder(), service.ExplainUnknownOperation(err))
}

// PreviewAccessChange implements the service.
func (s accessRules) PreviewAccessChange(
	ctx context.Context,
	req *v1.PreviewAccessChangeRequest,
) (*v1.PreviewAccessChangeResponse, error) {
	preview, err := service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetAccessPreview,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_PreviewAccessChange{PreviewAccessChange: req}})
	return preview, service.ExplainUnknownOperation(err)
}

// ExplainAccess implements the service.
func (s accessRules) ExplainAccess(
	ctx context.Context,
	req *v1.ExplainAccessRequest,
) (*v1.ExplainAccessResponse, error) {
	owner, err := rpc.DocumentOwner("document", req.GetDocument())
	if err != nil {
		return nil, err
	}
	return askNamed(
		ctx,
		knowledgeBases(s),
		&owner,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ExplainAccess{ExplainAccess: req}},
		"",
		(*nodev1.KnowledgeBaseReply).GetAccessExplanation,
	)
}

// askOwner is [service.Forward] for a response that needs more of the reply than its result.
func (s accessRules) askOwner(
	ctx context.Context,
	knowledgeBase string,
	call *nodev1.KnowledgeBaseCall,
	key string,
) (*nodev1.KnowledgeBaseReply, error) {
	id, _, err := rpc.ParseKnowledgeBase("knowledge_base", knowledgeBase)
	return s.To(id, err).Ask(ctx, call, key)
}
