package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"granary.dev/granary/internal/testkit/testsize"
)

// TestOpenWebUI_L12 runs gateway/console/web/e2e/openWebUI.spec.ts. Open WebUI and its libraries contact other hosts
// by default, so it shares a network namespace that has only loopback with Granary, the LLM and the browser.
func TestOpenWebUI_L12(t *testing.T) {
	testsize.Long(t)

	isolated := []string{"--net", "--map-root-user", "sh", "-c", `ip link set lo up && exec "$@"`, "sh"}
	probe := exec.CommandContext(t.Context(), "unshare", append(isolated, "true")...)
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("no network namespace: %v: %s", err, out)
	}

	web := filepath.Join("..", "..", "gateway", "console", "web")
	if _, err := os.Stat(filepath.Join(web, "node_modules", ".installed")); err != nil {
		without(t, errors.New("the console's packages are not installed"))
	}
	packages := pythonTools(t, "open-webui").dir

	playwright := []string{"node", "node_modules/@playwright/test/cli.js", "test", "openWebUI.spec.ts"}
	c := exec.CommandContext(t.Context(), "unshare", append(isolated, playwright...)...)
	c.Args = append(c.Args, "--output=../../../build/open-webui") // the console's tests may be running too
	c.Dir = web
	c.Env = append(os.Environ(), "CONSOLE_TEST_BINARY="+binary, "CONSOLE_TEST_OPEN_WEBUI="+packages)

	out, err := c.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
}
