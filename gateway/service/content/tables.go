package content

import (
	"context"

	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// DeclareTable implements the service.
func (s documents) DeclareTable(ctx context.Context, req *v1.DeclareTableRequest) (*v1.DeclareTableResponse, error) {
	if !s.Allows(kb.FeatureTableDeclarations) {
		return nil, kb.UpgradeUnfinished()
	}
	result := (*nodev1.KnowledgeBaseReply).GetTableDeclared

	check := &nodev1.KnowledgeBaseCall_CheckTableDeclaration{CheckTableDeclaration: req.GetDeclaration()}
	checked, err := service.Forward(ctx, s.Backend, req, "", result, &nodev1.KnowledgeBaseCall{Operation: check})
	if err != nil {
		return nil, err
	}

	store := &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_DeclareTable{DeclareTable: checked.GetDeclaration()},
	}
	if _, err := service.Forward(ctx, s.Backend, req, req.GetRequestId(), result, store); err != nil {
		return nil, err
	}
	return checked, nil
}

// ListTableDeclarations implements the service.
func (s documents) ListTableDeclarations(
	ctx context.Context,
	req *v1.ListTableDeclarationsRequest,
) (*v1.ListTableDeclarationsResponse, error) {
	list := &nodev1.KnowledgeBaseCall_ListTableDeclarations{ListTableDeclarations: req}
	out, err := service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetTableDeclarations,
		&nodev1.KnowledgeBaseCall{Operation: list})
	if apierror.Is(err, apierror.ReasonUnknownOperation) { // the owner runs an earlier release, so there are none
		return &v1.ListTableDeclarationsResponse{}, nil
	}
	return out, err
}
