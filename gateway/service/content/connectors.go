package content

import (
	"context"
	"strings"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// connectors serves granary.v1.ConnectorService.
type connectors struct {
	*service.Backend
	types []*v1.ConnectorType
}

// normalizeParent expands a request's parent and returns its id. A stored connector that the request names must be in it.
func normalizeParent(parent *string, c *v1.Connector) (id string, err error) {
	if id, *parent, err = rpc.ParseKnowledgeBase("parent", *parent); err != nil || c.GetName() == "" {
		return id, err
	}
	owner, err := childOwner("connector", "connector.name", c.GetName())
	if err == nil && owner != id {
		err = rpc.Invalid(apierror.ReasonRequestInvalid, "connector.name",
			"The connector must belong to the knowledge base in parent.")
	}
	return id, err
}

// ListConnectorTypes implements the service.
func (s connectors) ListConnectorTypes(
	context.Context,
	*v1.ListConnectorTypesRequest,
) (*v1.ListConnectorTypesResponse, error) {
	return &v1.ListConnectorTypesResponse{Types: s.types, SupportsAccessRules: true}, nil
}

// CreateConnector implements the service.
func (s connectors) CreateConnector(
	ctx context.Context,
	req *v1.CreateConnectorRequest,
) (*v1.CreateConnectorResponse, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("parent", &req.Parent)).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_CreateConnector{CreateConnector: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.CreateConnectorResponse{Connector: reply.GetConnector()}, rpc.Check(reply.GetConnector(), err)
}

// GetConnector implements the service.
func (s connectors) GetConnector(ctx context.Context, req *v1.GetConnectorRequest) (*v1.GetConnectorResponse, error) {
	reply, err := s.To(childOwner("connector", "name", req.GetName())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetConnector{GetConnector: req}}, "")
	return &v1.GetConnectorResponse{Connector: reply.GetConnector()}, rpc.Check(reply.GetConnector(), err)
}

// ListConnectors implements the service.
func (s connectors) ListConnectors(
	ctx context.Context,
	req *v1.ListConnectorsRequest,
) (*v1.ListConnectorsResponse, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("parent", &req.Parent)).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListConnectors{ListConnectors: req}}, "")
	return rpc.Result(reply.GetConnectors(), err)
}

// UpdateConnector implements the service.
func (s connectors) UpdateConnector(
	ctx context.Context,
	req *v1.UpdateConnectorRequest,
) (*v1.UpdateConnectorResponse, error) {
	reply, err := s.To(childOwner("connector", "connector.name", req.GetConnector().GetName())).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_UpdateConnector{UpdateConnector: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	res := &v1.UpdateConnectorResponse{Connector: reply.GetConnector(), Effect: reply.GetAccessEffect()}
	return res, rpc.Check(reply.GetConnector(), err)
}

// DeleteConnector implements the service.
func (s connectors) DeleteConnector(ctx context.Context, req *v1.DeleteConnectorRequest) (*emptypb.Empty, error) {
	reply, err := s.To(childOwner("connector", "name", req.GetName())).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_DeleteConnector{DeleteConnector: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &emptypb.Empty{}, rpc.Check(reply.GetDone(), err)
}

// RunConnector implements the service.
func (s connectors) RunConnector(ctx context.Context, req *v1.RunConnectorRequest) (*v1.RunConnectorResponse, error) {
	reply, err := s.To(childOwner("connector", "name", req.GetName())).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_RunConnector{RunConnector: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.RunConnectorResponse{Run: reply.GetConnectorRun()}, rpc.Check(reply.GetConnectorRun(), err)
}

// ListConnectorRuns implements the service.
func (s connectors) ListConnectorRuns(
	ctx context.Context,
	req *v1.ListConnectorRunsRequest,
) (*v1.ListConnectorRunsResponse, error) {
	reply, err := s.To(childOwner("connector", "parent", req.GetParent())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListConnectorRuns{ListConnectorRuns: req}}, "")
	return rpc.Result(reply.GetConnectorRuns(), err)
}

// CheckConnector implements the service.
func (s connectors) CheckConnector(
	ctx context.Context,
	req *v1.CheckConnectorRequest,
) (*v1.CheckConnectorResponse, error) {
	reply, err := s.To(normalizeParent(&req.Parent, req.GetConnector())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_CheckConnector{CheckConnector: req}}, "")
	if compared := reply.GetConnectorCheck(); compared != nil {
		return compared, nil
	}
	return &v1.CheckConnectorResponse{}, rpc.Check(reply.GetDone(), err)
}

// PreviewConnector implements the service.
func (s connectors) PreviewConnector(
	ctx context.Context,
	req *v1.PreviewConnectorRequest,
) (*v1.PreviewConnectorResponse, error) {
	reply, err := s.To(normalizeParent(&req.Parent, req.GetConnector())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_PreviewConnector{PreviewConnector: req}}, "")
	return rpc.Result(reply.GetConnectorPreview(), err)
}

// childOwner returns the id of the knowledge base in knowledgeBases/{kb}/{kind}s/{id}.
func childOwner(kind, field, name string) (string, error) {
	rest, ok := strings.CutPrefix(name, rpc.KnowledgeBasesPrefix)
	owner, id, found := strings.Cut(rest, "/"+kind+"s/")
	if !ok || !found || !rpc.ValidKnowledgeBase(id) || !rpc.ValidKnowledgeBase(owner) {
		return "", rpc.Invalid(apierror.ReasonRequestInvalid, field,
			"A %[1]s name must have the form knowledgeBases/{knowledge base}/%[1]ss/{%[1]s}.", kind)
	}
	return owner, nil
}
