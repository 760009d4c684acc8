package gateway

import (
	"context"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ListRevisions implements the service.
func (s knowledgeBases) ListRevisions(ctx context.Context, req *v1.ListRevisionsRequest) (*v1.ListRevisionsResponse, error) {
	return askNamed(ctx, s, &req.Name, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListRevisions{ListRevisions: req}},
		"", (*nodev1.KnowledgeBaseReply).GetRevisions)
}

// RestoreKnowledgeBase implements the service.
func (s knowledgeBases) RestoreKnowledgeBase(ctx context.Context, req *v1.RestoreKnowledgeBaseRequest) (*v1.RestoreKnowledgeBaseResponse, error) {
	key := req.GetRequestId()
	req.RequestId = ""
	return askNamed(ctx, s, &req.Name, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Restore{Restore: req}},
		key, (*nodev1.KnowledgeBaseReply).GetRestored)
}

// askNamed is [knowledgeBases.named] for any kind of result.
func askNamed[T any](ctx context.Context, s knowledgeBases, name *string, msg *nodev1.KnowledgeBaseCall, key string,
	result func(*nodev1.KnowledgeBaseReply) *T,
) (*T, error) {
	id, full, err := parseKnowledgeBase("name", *name)
	if err != nil {
		return nil, err
	}
	*name = full
	reply, err := s.askKnowledgeBase(ctx, id, msg, key)
	if err != nil {
		return nil, err
	}
	if result(reply) == nil {
		return nil, errReply
	}
	return result(reply), nil
}
