package e2e

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// These tests run other projects' client packages against the binary. deploy/provide.sh installs the packages into
// build/tools. Without them the tests are skipped, or fail with GRANARY_TEST_REQUIRE_TOOLS=1.

// tools are installed packages, and the folder that scripts run in.
type tools struct {
	dir string
	env []string
}

// nodeTools returns the packages of testdata/tools/NAME/package.json.
func nodeTools(t *testing.T, name string) tools {
	t.Helper()
	return tools{dir: nodePackages(t, filepath.Join("testdata", "tools", name))}
}

// nodePackages returns the directory in which the dependencies of a folder's package.json are installed.
func nodePackages(t *testing.T, folder string) string {
	t.Helper()
	return installed(t, "node", filepath.Join(folder, "package.json"), filepath.Join(folder, "package-lock.json"))
}

// pythonTools returns the packages of testdata/tools/NAME.txt.
func pythonTools(t *testing.T, name string) tools {
	t.Helper()
	dir := installed(t, "python3", filepath.Join("testdata", "tools", name+".txt"))
	return tools{dir: dir, env: []string{"PYTHONPATH=" + dir, "PYTHONDONTWRITEBYTECODE="}} // compiled once, in dir
}

// installed returns the directory below build/tools that has the packages which these files list.
func installed(t *testing.T, program string, files ...string) string {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		without(t, err)
	}
	sum := sha256.New()
	for _, f := range files {
		data, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		sum.Write(data)
	}
	dir, err := filepath.Abs(
		filepath.Join("..", "..", "build", "tools", program+"-"+hex.EncodeToString(sum.Sum(nil)[:6])),
	)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := os.Stat(filepath.Join(dir, "installed")); err != nil {
		without(t, fmt.Errorf("the packages of %s are not installed", files[0]))
	}
	return dir
}

func without(t *testing.T, err error) {
	t.Helper()
	if os.Getenv("GRANARY_TEST_REQUIRE_TOOLS") != "" {
		t.Fatal(err)
	}
	t.Skip("no SDKs, which make test-integration installs if it finds Node.js 20 and pip:", err)
}

// run runs a script and returns its output. A failing script fails the test.
func (x tools) run(t *testing.T, s *server, script string, args ...string) string {
	t.Helper()
	out, err := x.command(t, s, script, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// command returns a command for a script in testdata/tools that uses these packages. The script finds the
// server in GRANARY_URL and GRANARY_TOKEN.
func (x tools) command(t *testing.T, s *server, script string, args ...string) *exec.Cmd {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", "tools", script))
	if err != nil {
		t.Fatal(err)
	}
	// Node.js looks for packages beside the script.
	path := filepath.Join(x.dir, strings.ReplaceAll(script, "/", "-"))
	if err := os.WriteFile(path, data, 0o644); err != nil {
		t.Fatal(err)
	}
	program := "node"
	if filepath.Ext(script) == ".py" {
		program = "python3"
	}
	c := exec.CommandContext(t.Context(), program, append([]string{path}, args...)...)
	c.Env = append(append(os.Environ(), x.env...), "GRANARY_URL=http://"+s.addr, "GRANARY_TOKEN="+s.token())
	c.Dir = t.TempDir()
	return c
}
