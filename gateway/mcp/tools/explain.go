package tools

import (
	"context"
	"errors"
	"fmt"
	"math"

	"granary.dev/granary/gateway/inside"
	"granary.dev/granary/internal/domain/kb"
)

// mistake is what is wrong with a call of a tool, in a sentence for the model that made it.
type mistake string

// Error implements error.
func (m mistake) Error() string { return string(m) }

func mistaken(format string, args ...any) error { return mistake(fmt.Sprintf(format, args...)) }

// Explain says to a model what is wrong, and what it can do about it.
func Explain(ctx context.Context, err error) string {
	if m, ok := errors.AsType[mistake](err); ok {
		return string(m)
	}
	p := inside.ProblemOf(err)
	out := inside.Sentence(p.Message)
	switch {
	case p.RetryAfter > 0:
		return out + fmt.Sprintf(" Try again in %d seconds.", int(math.Ceil(p.RetryAfter.Seconds())))
	case p.Reason == kb.ReasonKnowledgeBaseNotFound && scopeOf(ctx).KnowledgeBase != "":
		return "There is no knowledge base " + scopeOf(ctx).KnowledgeBase + ", or you may not see it. Tell your user: the address of this server names it."
	case p.Reason == kb.ReasonKnowledgeBaseNotFound, p.Field == "knowledge_base":
		return "There is no such knowledge base, or you may not see it. Its id is what list_knowledge_bases shows first."
	case p.Reason == kb.ReasonDocumentNotFound:
		return "The document is not there any more. Search again."
	case p.Reason == kb.ReasonFilterInvalid:
		return out + " " + filterAbout
	}
	return out
}
