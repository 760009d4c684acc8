package answers

import (
	"context"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A front end's task, such as writing a title, is admitted and charged like a question. It quotes a whole chat, with
// what its answers say about private files, so nothing of it is searched or kept.

// checkTask refuses a task that its caller may not send, or that asks for more than a reply.
func checkTask(ctx context.Context, req *v1.AskRequest) error {
	if !req.GetTask() {
		return nil
	}

	// No documents bound a task, so it needs the trust that the caller's own instructions need.
	if !mayInstruct(caller.FromContext(ctx).Principal) {
		return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
			"A task, such as writing a chat's title, requires an API key or a scoped token with allow_instructions.")
	}

	isInConversation := req.GetStore() || req.GetConversationId() != "" || req.GetPreviousAnswerId() != ""
	if isInConversation || len(req.GetHistory()) > 0 || len(req.GetAttachments()) > 0 {
		return rpc.Invalid(apierror.ReasonRequestInvalid, "task",
			"A task cannot be combined with store, conversation_id, previous_answer_id, history or attachments.")
	}
	return nil
}

// writeTask sends the reply to a task in the form of an answer, all but its end.
func writeTask(ctx context.Context, job *answering.Job, send func(*v1.AskResponse) error) (*v1.AskResponse, error) {
	statement, end, err := job.RunTask(ctx)
	if err != nil {
		return nil, err
	}

	if err := send(&v1.AskResponse{Item: &v1.AskResponse_Found{Found: &v1.SearchResponse{}}}); err != nil {
		return nil, err
	}
	if err := send(&v1.AskResponse{Item: &v1.AskResponse_Statement{Statement: statement}}); err != nil {
		return nil, err
	}
	return &v1.AskResponse{Item: &v1.AskResponse_End{End: end}}, nil
}
