package answering

import (
	"slices"
	"strings"

	"granary.dev/granary/gateway/answering/prompts"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Assistant is what the owner of a knowledge base has set for its answers.
type Assistant struct {
	Instructions string
	Refusal      string
}

// Assistants has those of a question's knowledge bases, by their resource names.
type Assistants map[string]Assistant

// involved returns the assistants of the knowledge bases that contributed to a search, and of the one with the first
// passage. The editors of the others must not steer an answer that they have no part in.
func (j *Job) involved(found *v1.SearchResponse, passages []*v1.Hit) (out []Assistant) {
	searched := found.GetKnowledgeBases()
	if len(searched) == 0 {
		return []Assistant{j.Assistants[j.Request.GetKnowledgeBase()]}
	}

	for _, k := range searched {
		name := k.GetKnowledgeBase()
		hasFirst := len(passages) > 0 && strings.HasPrefix(passages[0].GetDocument(), name+"/")
		if k.GetContributed() || hasFirst || len(searched) == 1 {
			out = append(out, j.Assistants[name])
		}
	}
	return out
}

// questionFor returns the question with the instructions that apply to a context. Those of the request replace all
// others.
func (j *Job) questionFor(c *Context) prompts.Question {
	if own := j.Request.GetInstructions(); own != "" {
		return j.question(own)
	}

	var texts []string
	for _, a := range j.involved(c.search, c.Hits) {
		if !slices.Contains(texts, a.Instructions) {
			texts = append(texts, a.Instructions)
		}
	}
	return j.question(strings.TrimSpace(strings.Join(texts, "\n\n")))
}

// ownRefusal returns the refusal that an owner has written, or "". If no knowledge base is involved, one that all of
// them share applies, such as the tenant's.
func (j *Job) ownRefusal(c *Context) string {
	for _, a := range j.involved(c.search, c.Hits) {
		if refusal := strings.TrimSpace(a.Refusal); refusal != "" {
			return refusal
		}
	}

	var all []string
	for _, a := range j.Assistants {
		all = append(all, strings.TrimSpace(a.Refusal))
	}
	if all = slices.Compact(all); len(all) == 1 {
		return all[0]
	}
	return ""
}
