package answers

import (
	"context"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// readAssistants checks what the caller may ask, and returns the assistants of the knowledge bases that the caller can
// read. If there is none, the search fails.
func (s answers) readAssistants(ctx context.Context, req *v1.AskRequest) (answering.Assistants, error) {
	switch p := caller.FromContext(ctx).Principal; {
	case !p.MayChat():
		return nil, apierror.Errorf(
			apierror.CodePermissionDenied,
			apierror.ReasonChatDisabled,
			"Chat is off for this public key. An admin can set a budget with: granary key update %s --answers-per-day N",
			p.KeyID,
		)
	case req.GetInstructions() != "" && !mayInstruct(p):
		return nil, apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
			"Replacing the assistant's instructions requires a scoped token with allow_instructions, or an API key.")
	case p.Public != nil:
		req.Style = "" // not an error, since chat front ends always send a system message
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	targets := req.GetKnowledgeBases()
	if len(targets) == 0 {
		targets = []*v1.SearchTarget{{KnowledgeBase: req.GetKnowledgeBase()}}
	}

	stored := make(answering.Assistants)
	for _, target := range targets {
		assistant, err := s.ReadAssistant(ctx, target.GetKnowledgeBase())
		// A node of the previous release rejects the call, and a search in several knowledge bases outlives the failure of one.
		if err != nil && !service.IsRejected(err) && len(targets) == 1 {
			return nil, err
		}
		if err == nil {
			stored[target.GetKnowledgeBase()] = answering.Assistant{
				Instructions: assistant.GetInstructions(),
				Refusal:      assistant.GetRefusal(),
			}
		}
	}
	return stored, nil
}

// mayInstruct reports whether a caller may replace the assistant's instructions. A public key never may.
func mayInstruct(p caller.Principal) bool {
	return !p.Scoped || p.Claims.GetScope().GetAllowInstructions()
}

// admit waits for a slot, and then charges the chat budget, so that a question that gives up costs nothing.
func (s answers) admit(
	ctx context.Context,
	req *v1.AskRequest,
	send func(*v1.AskResponse) error,
) (release func(), err error) {
	var report func(int) error
	if req.GetWait() {
		report = func(position int) error { return send(&v1.AskResponse{QueuePosition: int32(position)}) }
	}
	c := caller.FromContext(ctx)
	leave, err := s.answerQueue.acquire(ctx, c.Principal.Tenant, c.EndUser(), report)
	if err != nil {
		return nil, err
	}

	// With an account of their own, answers do not wait behind their tenant's exports.
	free, err := admission.Reserve(ctx, c.Principal.Tenant+"/answers", answerBytes)
	if err != nil {
		leave()
		return nil, err
	}

	release = func() {
		free()
		leave()
	}
	if err := s.Auth.ChargeAnswer(ctx); err != nil {
		release()
		return nil, err
	}
	return release, nil
}
