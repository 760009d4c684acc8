package e2e

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// These tests run other projects' client packages against the binary. The packages are installed once into
// build/tools. Without a registry, Node.js or Python the tests are skipped, or fail with
// GRANARY_TEST_REQUIRE_TOOLS=1.

// tools are installed packages, and the folder that scripts run in.
type tools struct {
	dir string
	env []string
}

var installing sync.Mutex

// nodeTools installs testdata/tools/NAME/package.json with its lock file.
func nodeTools(t *testing.T, name string) tools {
	t.Helper()
	from := filepath.Join("testdata", "tools", name)
	dir := installed(
		t,
		"node",
		[]string{filepath.Join(from, "package.json"), filepath.Join(from, "package-lock.json")},
		func(dir string) *exec.Cmd {
			c := exec.Command("npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts", "--silent")
			c.Dir = dir
			return c
		},
	)
	return tools{dir: dir}
}

// pythonTools installs the requirements in testdata/tools/NAME.txt. It uses uv, installed with pip, which
// needs two CPU seconds where pip needs thirty.
func pythonTools(t *testing.T, name string) tools {
	t.Helper()
	from := filepath.Join("testdata", "tools", name+".txt")
	uv := installed(t, "python3", []string{filepath.Join("testdata", "tools", "uv.txt")}, func(dir string) *exec.Cmd {
		return exec.Command("python3", "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile",
			"--target", dir, "-r", filepath.Join(dir, "uv.txt"))
	})
	dir := installed(t, "python3", []string{from}, func(dir string) *exec.Cmd {
		return exec.Command(filepath.Join(uv, "bin", "uv"), "pip", "install", "--quiet", "--no-cache", "--no-config",
			"--target", dir, "-r", filepath.Join(dir, name+".txt"))
	})
	return tools{dir: dir, env: []string{"PYTHONPATH=" + dir, "PYTHONDONTWRITEBYTECODE="}} // compiled once, in dir
}

// installed returns a directory below build/tools with these files, in which install has run.
func installed(t *testing.T, program string, files []string, install func(dir string) *exec.Cmd) string {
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
	installing.Lock() // parallel installs would be no faster
	defer installing.Unlock()
	done := filepath.Join(dir, "installed")
	if _, err := os.Stat(done); err == nil {
		return dir
	}
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		data, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(f)), data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := install(dir).CombinedOutput(); err != nil {
		without(t, errors.New(err.Error()+": "+string(out)))
	}
	if err := os.WriteFile(done, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

func without(t *testing.T, err error) {
	t.Helper()
	if os.Getenv("GRANARY_TEST_REQUIRE_TOOLS") != "" {
		t.Fatal(err)
	}
	t.Skip("packages of other clients are not to be had here: ", err)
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
