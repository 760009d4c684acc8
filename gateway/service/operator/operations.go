package operator

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// operations serves granary.v1.ClusterService, to operators.
type operations struct{ *base }

// cluster returns the Cluster, or an error in single-node mode.
func (s operations) cluster() (Cluster, error) {
	if s.cfg.Cluster == nil {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonClusterSingleNode,
			"This server is not part of a cluster.")
	}
	return s.cfg.Cluster, nil
}

// overview returns the part of it that needs no cluster.
func (s operations) overview() (Overview, error) {
	if s.cfg.Cluster == nil && s.cfg.SingleNode != nil {
		return s.cfg.SingleNode, nil
	}
	return s.cluster()
}

// record logs an operator's change before it is attempted.
func (s operations) record(ctx context.Context, attrs ...slog.Attr) {
	c := caller.FromContext(ctx)
	method := ""
	if info, ok := connect.CallInfoForServerContext(ctx); ok {
		method = strings.TrimPrefix(info.Spec.Procedure, "/")
	}
	s.Log.LogAttrs(ctx, slog.LevelInfo, "cluster change requested by operator", append([]slog.Attr{
		slog.String(
			"method",
			method,
		),
		slog.String("operator", c.Operator.Subject),
		slog.String("request_id", c.RequestID),
	}, attrs...)...)
}

// ListNodes implements the service.
func (s operations) ListNodes(ctx context.Context, req *v1.ListNodesRequest) (*v1.ListNodesResponse, error) {
	after, err := rpc.ParsePageToken(req.GetPageToken(), "nodes")
	if err != nil {
		return nil, err
	}
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	// A name may briefly appear twice, for a node's previous and current incarnation.
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *v1.Node) bool { return n.GetId() <= after })
	slices.SortFunc(nodes, func(a, b *v1.Node) int { return cmp.Compare(a.GetId(), b.GetId()) })
	if limit := rpc.PageLimit(req.GetPageSize()); len(nodes) > limit {
		return &v1.ListNodesResponse{
			Nodes:         nodes[:limit],
			NextPageToken: rpc.PageToken(nodes[limit-1].GetId(), "nodes"),
		}, nil
	}
	return &v1.ListNodesResponse{Nodes: nodes}, nil
}

// GetView implements the service.
func (s operations) GetView(ctx context.Context, _ *v1.GetViewRequest) (*v1.GetViewResponse, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	view, err := c.View(ctx)
	return &v1.GetViewResponse{View: view}, err
}

// GetPlacement implements the service.
func (s operations) GetPlacement(ctx context.Context, req *v1.GetPlacementRequest) (*v1.GetPlacementResponse, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	p, err := c.Placement(
		ctx,
		strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix),
		strings.TrimPrefix(req.GetKnowledgeBase(), rpc.KnowledgeBasesPrefix),
	)
	return &v1.GetPlacementResponse{Placement: p}, err
}

// ListActivations implements the service.
func (s operations) ListActivations(
	ctx context.Context,
	req *v1.ListActivationsRequest,
) (*v1.ListActivationsResponse, error) {
	q := ActivationQuery{
		Node:   strings.TrimPrefix(req.GetNode(), rpc.NodesPrefix),
		Tenant: strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix),
		Limit:  rpc.PageLimit(req.GetPageSize()),
	}
	var err error
	if q.After, err = rpc.ParsePageToken(req.GetPageToken(), "activations", q.Node, q.Tenant); err != nil {
		return nil, err
	}
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	page, err := c.Activations(ctx, q)
	if err != nil {
		return nil, err
	}
	page.NextPageToken = rpc.PageToken(page.GetNextPageToken(), "activations", q.Node, q.Tenant)
	return page, nil
}

// GetClusterHealth implements the service.
func (s operations) GetClusterHealth(
	ctx context.Context,
	_ *v1.GetClusterHealthRequest,
) (*v1.GetClusterHealthResponse, error) {
	c, err := s.overview()
	if err != nil {
		return nil, err
	}
	health, err := c.Health(ctx)
	return &v1.GetClusterHealthResponse{Health: health}, err
}

// GetClusterMap implements the service.
func (s operations) GetClusterMap(
	ctx context.Context,
	req *v1.GetClusterMapRequest,
) (*v1.GetClusterMapResponse, error) {
	c, err := s.overview()
	if err != nil {
		return nil, err
	}
	return c.Map(ctx, strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix))
}

// FinishUpgrade implements the service.
func (s operations) FinishUpgrade(
	ctx context.Context,
	req *v1.FinishUpgradeRequest,
) (*v1.FinishUpgradeResponse, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	return c.FinishUpgrade(ctx, req.GetDryRun())
}

// GetAdvice implements the service.
func (s operations) GetAdvice(ctx context.Context, _ *v1.GetAdviceRequest) (*v1.GetAdviceResponse, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	return c.Advice(ctx)
}

// GetScalingPlan implements the service.
func (s operations) GetScalingPlan(
	ctx context.Context,
	req *v1.GetScalingPlanRequest,
) (*v1.GetScalingPlanResponse, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	seen := make(map[v1.ScalingGroup]bool)
	for _, z := range req.GetSizes() {
		if seen[z.GetGroup()] {
			return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "sizes",
				"A group is listed twice. List each group only once.")
		}
		seen[z.GetGroup()] = true
	}
	return c.ScalingPlan(ctx, req.GetSizes())
}

// DrainNode implements the service.
func (s operations) DrainNode(ctx context.Context, req *v1.DrainNodeRequest) (*v1.DrainNodeResponse, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	node := strings.TrimPrefix(req.GetName(), rpc.NodesPrefix)
	s.record(ctx, slog.String("node", node))
	return &v1.DrainNodeResponse{}, c.Drain(ctx, node)
}

// RelocateTenant implements the service.
func (s operations) RelocateTenant(
	ctx context.Context,
	req *v1.RelocateTenantRequest,
) (*v1.RelocateTenantResponse, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	tenant := strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix)
	node := strings.TrimPrefix(req.GetNode(), rpc.NodesPrefix)
	s.record(ctx, slog.String("relocated_tenant", tenant), slog.String("node", node))
	return &v1.RelocateTenantResponse{}, c.Relocate(ctx, tenant, node)
}

// Rebalance implements the service.
func (s operations) Rebalance(ctx context.Context, req *v1.RebalanceRequest) (*v1.RebalanceResponse, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	if !req.GetDryRun() {
		s.record(ctx)
	}
	moves, err := c.Rebalance(ctx, req.GetDryRun())
	return &v1.RebalanceResponse{Moves: moves}, err
}

// ListDeadLetters implements the service.
func (s operations) ListDeadLetters(
	ctx context.Context,
	req *v1.ListDeadLettersRequest,
) (*v1.ListDeadLettersResponse, error) {
	after, err := rpc.ParsePageToken(req.GetPageToken(), "dead-letters")
	if err != nil {
		return nil, err
	}
	c, err := s.overview()
	if err != nil {
		return nil, err
	}
	items, next, err := c.DeadLetters(ctx, after, rpc.PageLimit(req.GetPageSize()))
	return &v1.ListDeadLettersResponse{DeadLetters: items, NextPageToken: rpc.PageToken(next, "dead-letters")}, err
}

// RetryDeadLetter implements the service.
func (s operations) RetryDeadLetter(
	ctx context.Context,
	req *v1.RetryDeadLetterRequest,
) (*v1.RetryDeadLetterResponse, error) {
	c, err := s.overview()
	if err != nil {
		return nil, err
	}
	owner, err := rpc.DocumentOwner("document", req.GetDocument())
	if err != nil {
		return nil, err
	}
	_, document, _ := strings.Cut(req.GetDocument(), rpc.DocumentsInfix)
	tenant := strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix)
	s.record(ctx, slog.String("retried_tenant", tenant), slog.String("document", req.GetDocument()))
	if err := c.DeadLetter(ctx, tenant, owner, document); err != nil {
		return nil, err
	}
	h, err := caller.NewOperatorHeader(ctx, tenant, "")
	if err != nil {
		return nil, err
	}
	_, err = s.AskKnowledgeBaseWith(
		ctx,
		owner,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ReprocessDocument{
			ReprocessDocument: &v1.ReprocessDocumentRequest{Name: req.GetDocument()}}},
		h,
	)
	return &v1.RetryDeadLetterResponse{}, err
}
