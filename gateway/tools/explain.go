package tools

import (
	"context"
	"errors"
	"fmt"
	"math"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/domain/apierror"
)

// mistake is an invalid tool call, described for the model.
type mistake string

// Error implements error.
func (m mistake) Error() string { return string(m) }

func mistaken(format string, args ...any) error { return mistake(fmt.Sprintf(format, args...)) }

// Explain converts an error into advice for the model.
func Explain(ctx context.Context, err error) string {
	if m, ok := errors.AsType[mistake](err); ok {
		return string(m)
	}
	p := inprocess.ProblemOf(err)
	if e, ok := errors.AsType[*apierror.Error](err); ok { // of a call inside the server
		p = inprocess.Problem{Reason: e.Reason, Message: e.Message}
	}
	out := inprocess.Sentence(p.Message)
	switch {
	case p.RetryAfter > 0:
		return out + fmt.Sprintf(" Retry in %d seconds.", int(math.Ceil(p.RetryAfter.Seconds())))
	case p.Reason == apierror.ReasonKnowledgeBaseNotFound && scopeOf(ctx).KnowledgeBase != "":
		return "The knowledge base " + scopeOf(
			ctx,
		).KnowledgeBase + " does not exist, or you have no access to it. Tell the user to check its id in this MCP server's URL."
	case p.Reason == apierror.ReasonKnowledgeBaseNotFound, p.Field == "knowledge_base":
		return "The knowledge base does not exist, or you have no access to it. Use an id from list_knowledge_bases."
	case p.Reason == apierror.ReasonDocumentNotFound:
		return "The document no longer exists. Search again."
	case p.Reason == apierror.ReasonFilterInvalid:
		return out + " " + filterAbout
	}
	return out
}
