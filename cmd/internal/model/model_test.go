package model_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/model"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/hub/hubtest"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/pipeline/transformer/transformertest"
)

func TestModelsArePulledListedAndRemoved_N4(t *testing.T) {
	fake := hubtest.Start(t)
	fake.Publish(t, hub.Recommended, transformertest.Write(t, "modernbert", transformer.Embedder))
	fake.Publish(t, "acme/judge", transformertest.Write(t, "bert", transformer.CrossEncoder))
	fake.Intercept(func(_ http.ResponseWriter, r *http.Request, _ []byte) bool {
		if got := r.Header.Get("Authorization"); got != "Bearer hf_secret" {
			t.Errorf("authorization %q", got)
		}
		return false
	})
	variables := map[string]string{"HF_ENDPOINT": fake.URL, "HF_TOKEN": "hf_secret", hub.DirVariable: t.TempDir()}
	terminal := false
	run := func(line string, wantCode int, want ...string) string {
		t.Helper()
		var stdout, stderr bytes.Buffer
		env := cmdutil.Env{
			Stdout:     &stdout,
			Stderr:     &stderr,
			Getenv:     func(name string) string { return variables[name] },
			IsTerminal: func(any) bool { return terminal },
		}
		env.ExtraCommands = []*cobra.Command{model.Command(env)}
		root := cli.Root(env)
		root.SetArgs(strings.Fields(line))
		code := cli.Execute(t.Context(), root)
		all := stdout.String() + stderr.String()
		for _, text := range want {
			if code != wantCode || !strings.Contains(all, text) || strings.Contains(all, "hf_secret") ||
				strings.Contains(all, "\x1b") != terminal {
				t.Errorf("%s: want exit code %d and %q, got %d and %q", line, wantCode, text, code, all)
			}
		}
		return stdout.String()
	}
	run("model list", 0, "no models")
	run("model list --json", 0, `{"models":[]}`)
	run("model pull", 0, "Downloading "+hub.Recommended+": 100%", "Pulled "+hub.Recommended, "new knowledge bases")
	terminal = true
	run("model pull acme/judge", 0, "█] 100%", "rerank.provider")
	terminal = false
	run("model list", 0, "FINGERPRINT", "cross-encoder", hub.Recommended)
	run("model pull acme/absent", 1, "HF_TOKEN")
	run("model pull judge", 2, "OWNER/NAME")
	run("model pul", 2, "unknown command")
	run("model remove acme/judge", 0, "Removed acme/judge")
	run("model remove acme/judge", 1, "not in the cache")

	var listed struct{ Models []map[string]any }
	if err := json.Unmarshal([]byte(run("model list --json", 0)), &listed); err != nil || len(listed.Models) != 1 {
		t.Fatalf("listed %v, %v", listed, err)
	}
	for _, field := range []string{"name", "revision", "fingerprint", "kind", "dims", "bytes", "path"} {
		if listed.Models[0][field] == nil {
			t.Errorf("no %s in %v", field, listed.Models[0])
		}
	}
}
