package rpc

import (
	"fmt"
	"slices"

	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// NormalizeTargets completes the names of a search's knowledge bases, and returns the id of the first.
func NormalizeTargets(req *v1.SearchRequest) (first string, err error) {
	switch {
	case len(req.GetKnowledgeBases()) == 0:
		first, req.KnowledgeBase, err = ParseKnowledgeBase("knowledge_base", req.GetKnowledgeBase())
		return first, err
	case req.GetKnowledgeBase() != "":
		return "", Invalid(apierror.ReasonRequestInvalid, "knowledge_bases",
			"Set either knowledge_base or knowledge_bases, not both.")
	case req.GetMinRevision() != 0 || req.GetAsOfRevision() != 0 || req.GetGeneration() != 0:
		return "", Invalid(
			apierror.ReasonRequestInvalid,
			"knowledge_bases",
			"min_revision, as_of_revision and generation apply to one knowledge base. With several, set min_revision on each of them.",
		)
	}

	var ids []string
	for i, t := range req.GetKnowledgeBases() {
		field := fmt.Sprintf("knowledge_bases[%d].knowledge_base", i)
		id, full, err := ParseKnowledgeBase(field, t.GetKnowledgeBase())
		if err != nil {
			return "", err
		}
		if slices.Contains(ids, id) {
			return "", Invalid(apierror.ReasonRequestInvalid, field, "The knowledge base %q is listed twice.", id)
		}
		ids, t.KnowledgeBase = append(ids, id), full
	}
	return ids[0], nil
}
