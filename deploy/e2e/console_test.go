package e2e

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"granary.dev/granary/internal/testkit/testsize"
)

// The tests of gateway/console/web/e2e, in Chromium, over the console that is embedded in the binary.
func TestTheConsole_J1_J3(t *testing.T) {
	if !slices.ContainsFunc(
		[]string{os.Getenv("CHROMIUM"), "chromium-headless-shell", "chromium"},
		func(name string) bool {
			_, err := exec.LookPath(name)
			return err == nil
		},
	) {
		t.Skip("no chromium on the PATH, and CHROMIUM names none")
	}
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(root, "gateway/console/web/node_modules/.installed")); err != nil {
		without(t, errors.New("the console's packages are not installed"))
	}
	python := filepath.Join(
		root,
		"clients",
		"python",
		"src",
	) + string(
		os.PathListSeparator,
	) + pythonTools(
		t,
		"clients",
	).dir

	fakeIdP := filepath.Join(t.TempDir(), "fakeidp")
	build := exec.CommandContext(t.Context(), "go", "build", "-C", root, "-o", fakeIdP, "./cmd/dev/fakeidp")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	c := exec.CommandContext(t.Context(), "node", "node_modules/@playwright/test/cli.js", "test")
	c.Args = append(c.Args, testsize.Of("--workers=2", "--grep-invert=@long"))
	c.Dir = filepath.Join(root, "gateway", "console", "web")
	c.Env = append(
		os.Environ(),
		"CONSOLE_TEST_BINARY="+binary,
		"CONSOLE_TEST_FAKE_IDP="+fakeIdP,
		"CONSOLE_TEST_QUICK="+cmp.Or(os.Getenv("CONSOLE_TEST_QUICK"), "1"),
		"PYTHONPATH="+python,
		"PYTHONDONTWRITEBYTECODE=1",
	)
	out, err := c.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
}
