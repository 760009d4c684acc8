package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"granary.dev/granary/internal/pipeline/answer/answertest"
)

// People and OpenAI's packages get answers with citations from a server that has a model.
func TestL3_PeopleAndProgramsGetAnswers(t *testing.T) {
	model := answertest.Start(t, "It lasts twelve weeks [1]. Enjoy it.")
	config := filepath.Join(t.TempDir(), "granary.yaml")
	if err := os.WriteFile(config, fmt.Appendf(nil, "answers: {provider: openai, url: %q, model: small}\n", model.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GRANARY_ANSWERS_API_KEY", answertest.Key)
	u := newUser(t, "--config", config)
	u.run(0, "", "kb", "create", "handbook")
	u.run(0, "", "doc", "add", "handbook", "docs/leave.md", "--wait")
	out := u.run(0, "", "ask", "handbook", "How long is parental leave?")
	u.wants(out.out, "It lasts twelve weeks. [1] Enjoy it. (no source)", "[1] ", "leave.md")
	pythonTools(t, "openai").run(t, u.server, "openai/answers.py")
	nodeTools(t, "openai").run(t, u.server, "openai/answers.mjs")
}
