package answers

import (
	"context"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/llm"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// TenantLLMs calls the LLMs that tenants have connected.
type TenantLLMs interface {
	// Normalize validates settings without calling the LLM, and completes their URL. Its error is an *apierror.Error.
	Normalize(llm *v1.Llm) error
	// Answerer returns the client of a tenant's LLM.
	Answerer(tenant string, llm *nodev1.TenantLlm) (*answering.LLM, error)
	// Test calls an LLM, and describes how it failed.
	Test(ctx context.Context, llm *nodev1.TenantLlm) (*v1.TestLlmResponse, error)
}

// chosenLLM is the LLM that serves all steps of one question.
type chosenLLM struct {
	*answering.LLM      // nil: neither the tenant nor the server has an LLM
	isOwn          bool // the tenant pays for it, so the token quota does not apply
}

// chooseLLM returns the LLM of the caller's tenant, or else the server's. An error does not fall back to the server's,
// because the tenant may have chosen its own to keep its documents from that provider.
func (b *base) chooseLLM(ctx context.Context) (chosenLLM, error) {
	if b.cfg.TenantLLMs == nil {
		return chosenLLM{LLM: b.cfg.Answers}, nil
	}

	own, err := b.ResolveLLM(ctx, nil)
	if err != nil {
		return chosenLLM{}, err
	}
	if own.GetSettings() == nil {
		return chosenLLM{LLM: b.cfg.Answers}, nil
	}

	answerer, err := b.cfg.TenantLLMs.Answerer(caller.FromContext(ctx).Principal.Tenant, own)
	return chosenLLM{LLM: answerer, isOwn: true}, err
}

// llms serves granary.v1.LlmService.
type llms struct{ *base }

// GetLlm implements the service.
func (s llms) GetLlm(ctx context.Context, req *v1.GetLlmRequest) (*v1.GetLlmResponse, error) {
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetLlm{GetLlm: req}}, "")
	return &v1.GetLlmResponse{
		Llm:          reply.GetLlm().GetSettings(),
		ServerHasLlm: s.cfg.Answers != nil,
		Forbidden:    s.cfg.TenantLLMs == nil,
	}, rpc.Check(reply.GetLlm(), err)
}

// SetLlm implements the service.
func (s llms) SetLlm(ctx context.Context, req *v1.SetLlmRequest) (*v1.SetLlmResponse, error) {
	if s.cfg.TenantLLMs == nil {
		return nil, llmForbiddenError()
	}
	if err := s.cfg.TenantLLMs.Normalize(req.GetLlm()); err != nil {
		return nil, err
	}

	// A node of the previous release would fail all of the tenant's questions.
	if llm.Provider(req.GetLlm().GetProvider()) == llm.Anthropic && !s.Allows(kb.FeatureMessagesAPI) {
		return nil, kb.UpgradeUnfinished()
	}

	key := rpc.TakeRequestID(&req.RequestId)
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_SetLlm{SetLlm: req}}, key)
	return &v1.SetLlmResponse{Llm: reply.GetLlm().GetSettings()}, rpc.Check(reply.GetLlm(), err)
}

// DeleteLlm implements the service.
func (s llms) DeleteLlm(ctx context.Context, req *v1.DeleteLlmRequest) (*emptypb.Empty, error) {
	key := rpc.TakeRequestID(&req.RequestId)
	return s.ChangeTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteLlm{DeleteLlm: req}}, key)
}

// TestLlm implements the service.
func (s llms) TestLlm(ctx context.Context, req *v1.TestLlmRequest) (*v1.TestLlmResponse, error) {
	switch {
	case s.cfg.TenantLLMs == nil:
		return nil, llmForbiddenError()
	case req.GetLlm() != nil:
		if err := s.cfg.TenantLLMs.Normalize(req.GetLlm()); err != nil {
			return nil, err
		}
	case req.ApiKey != nil:
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonLLMInvalid,
			"To test an API key, send the LLM's settings with it.")
	}

	llm, err := s.ResolveLLM(ctx, req)
	if err != nil {
		return nil, err
	}
	if llm.GetSettings() == nil {
		return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonLLMNotFound,
			"This tenant has no LLM of its own. Connect one first, or send the settings to test.")
	}

	// A test takes one of the tenant's slots for answers, which limits its calls in flight.
	release, err := s.answerQueue.acquire(ctx, caller.FromContext(ctx).Principal.Tenant, "", nil)
	if err != nil {
		return nil, err
	}
	defer release()

	return s.cfg.TenantLLMs.Test(ctx, llm)
}

func llmForbiddenError() error {
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonTenantLLMForbidden,
		"The operator of this server does not allow tenants to connect their own LLM.").
		With("setting", "answers.forbid_tenant_llms")
}
