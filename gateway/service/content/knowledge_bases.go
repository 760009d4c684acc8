package content

import (
	"context"
	"errors"
	"slices"
	"sync"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// knowledgeBases serves granary.v1.KnowledgeBaseService. A write's idempotency key is moved to the header, so that a
// request is the same whether its key came as a field or as a header.
type knowledgeBases struct{ *service.Backend }

// CreateKnowledgeBase implements the service.
func (s knowledgeBases) CreateKnowledgeBase(
	ctx context.Context,
	req *v1.CreateKnowledgeBaseRequest,
) (*v1.CreateKnowledgeBaseResponse, error) {
	reply, err := s.AskKnowledgeBase(
		ctx,
		req.GetKnowledgeBaseId(),
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Create{Create: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.CreateKnowledgeBaseResponse{
		KnowledgeBase: reply.GetKnowledgeBase(),
	}, rpc.Check(reply.GetKnowledgeBase(), err)
}

// GetKnowledgeBase implements the service.
func (s knowledgeBases) GetKnowledgeBase(
	ctx context.Context,
	req *v1.GetKnowledgeBaseRequest,
) (*v1.GetKnowledgeBaseResponse, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("name", &req.Name)).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Get{Get: req}}, "")
	return &v1.GetKnowledgeBaseResponse{
		KnowledgeBase: reply.GetKnowledgeBase(),
	}, rpc.Check(reply.GetKnowledgeBase(), err)
}

// CheckKnowledgeBase implements the service.
func (s knowledgeBases) CheckKnowledgeBase(
	ctx context.Context,
	req *v1.CheckKnowledgeBaseRequest,
) (*v1.CheckKnowledgeBaseResponse, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("name", &req.Name)).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Check{Check: req}}, "")
	return rpc.Result(reply.GetChecked(), err)
}

// ListKnowledgeBases implements the service.
func (s knowledgeBases) ListKnowledgeBases(
	ctx context.Context,
	req *v1.ListKnowledgeBasesRequest,
) (*v1.ListKnowledgeBasesResponse, error) {
	if req.GetFull() {
		req.PageSize = min(req.GetPageSize(), fullPage) // 0 means the default, which is smaller
	}
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_List{List: req}}, "")
	if err := rpc.Check(reply.GetList(), err); err != nil {
		return nil, err
	}
	if req.GetFull() {
		return reply.GetList(), s.fill(ctx, reply.GetList())
	}
	return reply.GetList(), nil
}

const (
	fullPage = 100 // maximum size of a page with full details
	fullAsks = 8   // knowledge bases that are asked concurrently
)

// fill fetches the details of each knowledge base in a list. It omits those that were deleted meanwhile.
func (s knowledgeBases) fill(ctx context.Context, list *v1.ListKnowledgeBasesResponse) error {
	all := list.GetKnowledgeBases()
	errs := make([]error, len(all))
	var asking sync.WaitGroup
	free := make(chan struct{}, fullAsks)
	for i, entry := range all {
		free <- struct{}{}
		asking.Go(func() {
			defer func() { <-free }()
			c := *caller.FromContext(ctx) // each goroutine needs its own copy
			got, err := s.GetKnowledgeBase(caller.WithCall(ctx, &c), &v1.GetKnowledgeBaseRequest{Name: entry.GetName()})
			if all[i] = got.GetKnowledgeBase(); !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
				errs[i] = err
			}
		})
	}
	asking.Wait()
	list.KnowledgeBases = slices.DeleteFunc(all, func(k *v1.KnowledgeBase) bool { return k == nil })
	return errors.Join(errs...)
}

// GetAssistant implements the service.
func (s knowledgeBases) GetAssistant(
	ctx context.Context,
	req *v1.GetAssistantRequest,
) (*v1.GetAssistantResponse, error) {
	assistant, err := s.ReadAssistant(ctx, req.GetKnowledgeBase())
	if err := rpc.Check(assistant.GetShown(), err); err != nil {
		return nil, err
	}

	settings, err := s.ReadReviewSettings(ctx)
	if settings.GetAnswerLog() > v1.AnswerLog_ANSWER_LOG_OFF {
		assistant.Shown.AnswerLog = settings.GetAnswerLog()
	}
	return assistant.GetShown(), err
}

// UpdateKnowledgeBase implements the service.
func (s knowledgeBases) UpdateKnowledgeBase(
	ctx context.Context,
	req *v1.UpdateKnowledgeBaseRequest,
) (*v1.UpdateKnowledgeBaseResponse, error) {
	id, full, err := rpc.ParseKnowledgeBase("knowledge_base.name", req.GetKnowledgeBase().GetName())
	if err != nil {
		return nil, err
	}
	key := req.GetRequestId()
	req.KnowledgeBase.Name, req.RequestId = full, ""
	reply, err := s.AskKnowledgeBase(
		ctx,
		id,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Update{Update: req}},
		key,
	)
	return &v1.UpdateKnowledgeBaseResponse{
		KnowledgeBase: reply.GetKnowledgeBase(),
		Warnings:      reply.GetWarnings(),
	}, rpc.Check(reply.GetKnowledgeBase(), err)
}

// DeleteKnowledgeBase implements the service.
func (s knowledgeBases) DeleteKnowledgeBase(
	ctx context.Context,
	req *v1.DeleteKnowledgeBaseRequest,
) (*emptypb.Empty, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("name", &req.Name)).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Delete{Delete: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &emptypb.Empty{}, rpc.Check(reply.GetDone(), err)
}

// RebuildKnowledgeBase implements the service.
func (s knowledgeBases) RebuildKnowledgeBase(
	ctx context.Context,
	req *v1.RebuildKnowledgeBaseRequest,
) (*v1.RebuildKnowledgeBaseResponse, error) {
	out, err := askNamed(
		ctx,
		s,
		&req.Name,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Rebuild{Rebuild: req}},
		rpc.TakeRequestID(&req.RequestId),
		(*nodev1.KnowledgeBaseReply).GetKnowledgeBase,
	)
	return &v1.RebuildKnowledgeBaseResponse{KnowledgeBase: out}, err
}

// ControlRebuild implements the service.
func (s knowledgeBases) ControlRebuild(
	ctx context.Context,
	req *v1.ControlRebuildRequest,
) (*v1.ControlRebuildResponse, error) {
	out, err := askNamed(
		ctx,
		s,
		&req.Name,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ControlRebuild{ControlRebuild: req}},
		rpc.TakeRequestID(&req.RequestId),
		(*nodev1.KnowledgeBaseReply).GetKnowledgeBase,
	)
	return &v1.ControlRebuildResponse{KnowledgeBase: out}, err
}

// PromoteRebuild implements the service.
func (s knowledgeBases) PromoteRebuild(
	ctx context.Context,
	req *v1.PromoteRebuildRequest,
) (*v1.PromoteRebuildResponse, error) {
	out, err := askNamed(
		ctx,
		s,
		&req.Name,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_PromoteRebuild{PromoteRebuild: req}},
		rpc.TakeRequestID(&req.RequestId),
		(*nodev1.KnowledgeBaseReply).GetKnowledgeBase,
	)
	return &v1.PromoteRebuildResponse{KnowledgeBase: out}, err
}

// RollBackKnowledgeBase implements the service.
func (s knowledgeBases) RollBackKnowledgeBase(
	ctx context.Context,
	req *v1.RollBackKnowledgeBaseRequest,
) (*v1.RollBackKnowledgeBaseResponse, error) {
	out, err := askNamed(
		ctx,
		s,
		&req.Name,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_RollBack{RollBack: req}},
		rpc.TakeRequestID(&req.RequestId),
		(*nodev1.KnowledgeBaseReply).GetKnowledgeBase,
	)
	return &v1.RollBackKnowledgeBaseResponse{KnowledgeBase: out}, err
}
