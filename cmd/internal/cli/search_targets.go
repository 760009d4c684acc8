package cli

import (
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// parseTargets reads the KB argument of a search: one knowledge base, or a list such as "handbook:2,tickets".
func parseTargets(arg string) (one string, several []*granaryv1.SearchTarget, err error) {
	if !strings.ContainsAny(arg, ",:") {
		return kbName(arg), nil, nil
	}
	for entry := range strings.SplitSeq(arg, ",") {
		name, weight, weighted := strings.Cut(strings.TrimSpace(entry), ":")
		if name == "" {
			return "", nil, usagef("%q has an empty knowledge base name; write a list as handbook,tickets", arg)
		}
		target := &granaryv1.SearchTarget{KnowledgeBase: kbName(name)}
		if weighted {
			w, err := strconv.ParseFloat(weight, 64)
			if err != nil {
				return "", nil, usagef("the weight of %s must be a number, as in %s:0.5", name, name)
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
	for _, h := range res.GetHits() {
		kb, _, _ := strings.Cut(shortKB(h.GetDocument()), "/")
		h.DisplayName = kb + ": " + hitName(h)
	}
}

// noteFailures names the knowledge bases that could not be searched.
func (o *output) noteFailures(res *granaryv1.SearchResponse) {
	for _, k := range res.GetKnowledgeBases() {
		if k.GetErrorReason() != "" {
			o.notef("note: %s was not searched: %s", shortKB(k.GetKnowledgeBase()), oneLine(k.GetErrorMessage()))
		}
	}
}

// parseTimeFlag reads a date or an RFC 3339 time. It returns nil for "".
func parseTimeFlag(flag, text string) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		if at, err = time.Parse(time.DateOnly, text); err != nil {
			return nil, usagef("%s: %q is not a date or a time such as 2027-03-01T00:00:00Z", flag, text)
		}
	}
	return timestamppb.New(at), nil
}
