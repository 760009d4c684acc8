package search

import (
	"context"
	"slices"
	"strings"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// applyAssistant checks what the caller may ask, and gives the request the instructions of its knowledge bases unless it
// has its own. It reports whether the caller can read one of them; if not, the search fails.
func (s answers) applyAssistant(ctx context.Context, req *v1.AskRequest) (readable bool, err error) {
	switch p := caller.FromContext(ctx).Principal; {
	case !p.MayChat():
		return false, apierror.Errorf(
			apierror.CodePermissionDenied,
			apierror.ReasonChatDisabled,
			"Chat is off for this public key. An admin can set a budget with: granary key update %s --answers-per-day N",
			p.KeyID,
		)
	case req.GetInstructions() != "" && p.Scoped && !p.Claims.GetScope().GetAllowInstructions():
		return false, apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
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
	var stored []string
	for _, target := range targets {
		assistant, err := s.ReadAssistant(ctx, target.GetKnowledgeBase())
		// A node of the previous release rejects the call, and a search in several knowledge bases outlives the failure of one.
		if err != nil && !service.IsRejected(err) && len(targets) == 1 {
			return false, err
		}
		if text := assistant.GetInstructions(); err == nil && !slices.Contains(stored, text) {
			stored = append(stored, text)
		}
	}
	if req.GetInstructions() == "" {
		req.Instructions = strings.TrimSpace(strings.Join(stored, "\n\n"))
	}
	return len(stored) > 0, nil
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
	if release, err = s.answering.acquire(ctx, c.Principal.Tenant, c.EndUser(), report); err != nil {
		return nil, err
	}
	if err := s.Auth.ChargeAnswer(ctx); err != nil {
		release()
		return nil, err
	}
	return release, nil
}
