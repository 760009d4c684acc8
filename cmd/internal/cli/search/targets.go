package search

import (
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// parseTargets reads the KB argument of a search: one knowledge base, or a list such as "handbook:2,tickets".
func parseTargets(arg string) (one string, several []*granaryv1.SearchTarget, err error) {
	if !strings.ContainsAny(arg, ",:") {
		return resource.KBName(arg), nil, nil
	}
	for entry := range strings.SplitSeq(arg, ",") {
		name, weight, weighted := strings.Cut(strings.TrimSpace(entry), ":")
		if name == "" {
			return "", nil, cmdutil.Usagef("%q has an empty knowledge base name; write a list as handbook,tickets", arg)
		}
		target := &granaryv1.SearchTarget{KnowledgeBase: resource.KBName(name)}
		if weighted {
			w, err := strconv.ParseFloat(weight, 64)
			if err != nil {
				return "", nil, cmdutil.Usagef("the weight of %s must be a number, as in %s:0.5", name, name)
			}
			target.Weight = &w
		}
		several = append(several, target)
	}
	return "", several, nil
}

// nameKnowledgeBases prefixes the names of hits with their knowledge base, if several were searched.
func nameKnowledgeBases(res *granaryv1.SearchResponse) {
	if len(res.GetKnowledgeBases()) < 2 {
		return
	}
	for _, h := range slices.Concat(res.GetHits(), res.GetContext()) {
		if kb, _, _ := strings.Cut(resource.KBID(h.GetDocument()), "/"); kb != "" {
			h.DisplayName = kb + ": " + hitName(h)
		}
	}
}

// noteFailures names the knowledge bases that could not be searched.
func noteFailures(o *output.Printer, res *granaryv1.SearchResponse) {
	for _, k := range res.GetKnowledgeBases() {
		if k.GetErrorReason() != "" {
			o.Notef("note: %s was not searched: %s",
				resource.KBID(k.GetKnowledgeBase()), output.OneLine(k.GetErrorMessage()))
		}
	}
}
