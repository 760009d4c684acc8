package node_test

import (
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestM6_ATenantsLLMAppliesOnEveryNodeAtOnce(t *testing.T) {
	c := nodetest.StartCluster(t, pg.Database(t), 2, func(c *node.Config) { c.Fetch.AllowLoopback = true })
	officeKB(t, c.Nodes[0].Server)

	for i, word := range []string{"First", "Second"} {
		llm := &granaryv1.Llm{Provider: "openai", Url: llmtest.Start(t, word+" [1].").URL, Model: "small"}
		ok(c.Nodes[i].LLMs.SetLlm(t.Context(), &granaryv1.SetLlmRequest{Llm: llm, ApiKey: new(llmtest.Key)}))(t)

		for _, m := range c.Nodes {
			question := &granaryv1.AskRequest{KnowledgeBase: "handbook", Question: "When is the office open?"}
			got, err := ask(t.Context(), m.Clients, question)
			if err != nil || len(got.said) != 1 || !strings.Contains(got.said[0].GetText(), word) {
				t.Errorf("%s answers %v, %v; want %s", m.Name, got.said, err, word)
			}
			if !ok(m.Access.WhoAmI(t.Context(), &granaryv1.WhoAmIRequest{}))(t).GetAnswersConfigured() {
				t.Errorf("%s reports that there is no LLM", m.Name)
			}
		}
	}
}
