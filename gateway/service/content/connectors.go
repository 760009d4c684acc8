package content

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// connectors serves granary.v1.ConnectorService.
type connectors struct {
	*service.Backend
	types []*v1.ConnectorType
}

// connectorOwner returns the id of the knowledge base in knowledgeBases/{kb}/connectors/{connector}.
func connectorOwner(field, name string) (string, error) {
	rest, ok := strings.CutPrefix(name, rpc.KnowledgeBasesPrefix)
	owner, id, found := strings.Cut(rest, "/connectors/")
	if !ok || !found || !rpc.ValidKnowledgeBase(id) || !rpc.ValidKnowledgeBase(owner) {
		return "", rpc.Invalid(kb.ReasonRequestInvalid, field, "A connector name must have the form knowledgeBases/{knowledge base}/connectors/{connector}.")
	}
	return owner, nil
}

// normalizeParent expands a request's parent and returns its id. A stored connector that the request names must be in it.
func normalizeParent(parent *string, c *v1.Connector) (id string, err error) {
	if id, *parent, err = rpc.ParseKnowledgeBase("parent", *parent); err != nil || c.GetName() == "" {
		return id, err
	}
	owner, err := connectorOwner("connector.name", c.GetName())
	if err == nil && owner != id {
		err = rpc.Invalid(kb.ReasonRequestInvalid, "connector.name", "The connector must belong to the knowledge base in parent.")
	}
	return id, err
}

// takeKey removes the idempotency key from a request, so that it is not part of the request's hash.
func takeKey(field *string) (key string) {
	key, *field = *field, ""
	return key
}

// ListConnectorTypes implements the service.
func (s connectors) ListConnectorTypes(context.Context, *v1.ListConnectorTypesRequest) (*v1.ListConnectorTypesResponse, error) {
	return &v1.ListConnectorTypesResponse{Types: s.types}, nil
}

// CreateConnector implements the service.
func (s connectors) CreateConnector(ctx context.Context, req *v1.CreateConnectorRequest) (*v1.CreateConnectorResponse, error) {
	id, err := normalizeParent(&req.Parent, nil)
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_CreateConnector{CreateConnector: req}}, takeKey(&req.RequestId))
	if err != nil || reply.GetConnector() == nil {
		return nil, cmp.Or[error](err, rpc.ErrReply)
	}
	return &v1.CreateConnectorResponse{Connector: reply.GetConnector()}, nil
}

// GetConnector implements the service.
func (s connectors) GetConnector(ctx context.Context, req *v1.GetConnectorRequest) (*v1.GetConnectorResponse, error) {
	id, err := connectorOwner("name", req.GetName())
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetConnector{GetConnector: req}}, "")
	if err != nil || reply.GetConnector() == nil {
		return nil, cmp.Or[error](err, rpc.ErrReply)
	}
	return &v1.GetConnectorResponse{Connector: reply.GetConnector()}, nil
}

// ListConnectors implements the service.
func (s connectors) ListConnectors(ctx context.Context, req *v1.ListConnectorsRequest) (*v1.ListConnectorsResponse, error) {
	id, err := normalizeParent(&req.Parent, nil)
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListConnectors{ListConnectors: req}}, "")
	if err != nil || reply.GetConnectors() == nil {
		return nil, cmp.Or[error](err, rpc.ErrReply)
	}
	return reply.GetConnectors(), nil
}

// UpdateConnector implements the service.
func (s connectors) UpdateConnector(ctx context.Context, req *v1.UpdateConnectorRequest) (*v1.UpdateConnectorResponse, error) {
	id, err := connectorOwner("connector.name", req.GetConnector().GetName())
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_UpdateConnector{UpdateConnector: req}}, takeKey(&req.RequestId))
	if err != nil || reply.GetConnector() == nil {
		return nil, cmp.Or[error](err, rpc.ErrReply)
	}
	return &v1.UpdateConnectorResponse{Connector: reply.GetConnector()}, nil
}

// DeleteConnector implements the service.
func (s connectors) DeleteConnector(ctx context.Context, req *v1.DeleteConnectorRequest) (*emptypb.Empty, error) {
	id, err := connectorOwner("name", req.GetName())
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeleteConnector{DeleteConnector: req}}, takeKey(&req.RequestId))
	if err != nil || reply.GetDone() == nil {
		return nil, cmp.Or[error](err, rpc.ErrReply)
	}
	return &emptypb.Empty{}, nil
}

// RunConnector implements the service.
func (s connectors) RunConnector(ctx context.Context, req *v1.RunConnectorRequest) (*v1.RunConnectorResponse, error) {
	id, err := connectorOwner("name", req.GetName())
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_RunConnector{RunConnector: req}}, takeKey(&req.RequestId))
	if err != nil || reply.GetConnectorRun() == nil {
		return nil, cmp.Or[error](err, rpc.ErrReply)
	}
	return &v1.RunConnectorResponse{Run: reply.GetConnectorRun()}, nil
}

// ListConnectorRuns implements the service.
func (s connectors) ListConnectorRuns(ctx context.Context, req *v1.ListConnectorRunsRequest) (*v1.ListConnectorRunsResponse, error) {
	id, err := connectorOwner("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListConnectorRuns{ListConnectorRuns: req}}, "")
	if err != nil || reply.GetConnectorRuns() == nil {
		return nil, cmp.Or[error](err, rpc.ErrReply)
	}
	return reply.GetConnectorRuns(), nil
}

// CheckConnector implements the service.
func (s connectors) CheckConnector(ctx context.Context, req *v1.CheckConnectorRequest) (*v1.CheckConnectorResponse, error) {
	id, err := normalizeParent(&req.Parent, req.GetConnector())
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_CheckConnector{CheckConnector: req}}, "")
	if err != nil || reply.GetDone() == nil {
		return nil, cmp.Or[error](err, rpc.ErrReply)
	}
	return &v1.CheckConnectorResponse{}, nil
}

// PreviewConnector implements the service.
func (s connectors) PreviewConnector(ctx context.Context, req *v1.PreviewConnectorRequest) (*v1.PreviewConnectorResponse, error) {
	id, err := normalizeParent(&req.Parent, req.GetConnector())
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_PreviewConnector{PreviewConnector: req}}, "")
	if err != nil || reply.GetConnectorPreview() == nil {
		return nil, cmp.Or[error](err, rpc.ErrReply)
	}
	return reply.GetConnectorPreview(), nil
}
