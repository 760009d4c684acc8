package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/testsize"
)

// modelConfig returns a configuration file for a server whose LLM always writes the same answer.
func modelConfig(t *testing.T) string {
	t.Helper()
	model, dir := llmtest.Start(t, "It lasts twelve weeks [1]. Enjoy it."), t.TempDir()
	config, key := filepath.Join(dir, "granary.yaml"), filepath.Join(dir, "key")
	if err := errors.Join(os.WriteFile(key, []byte(llmtest.Key), 0o600),
		os.WriteFile(config, fmt.Appendf(nil, "answers: {provider: openai, url: %q, model: small, api_key_file: %q}\n",
			model.URL, key), 0o600)); err != nil {
		t.Fatal(err)
	}
	return config
}

// OpenAI's SDKs get answers with citations from a server with an LLM.
func TestL3_OpenAISDKsGetAnswers(t *testing.T) {
	testsize.Long(t)
	u := newUser(t, "--config", modelConfig(t))
	u.run(0, "", "kb", "create", "handbook")
	u.run(0, "", "doc", "add", "handbook", "docs/leave.md", "--wait")
	pythonTools(t, "openai").run(t, u.server, "openai/answers.py")
	nodeTools(t, "openai").run(t, u.server, "openai/answers.mjs")
}
