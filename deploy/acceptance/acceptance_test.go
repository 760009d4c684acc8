//go:build unix

// Package acceptance runs the scenarios in testdata against the built binary, and imports nothing of the server.
// README.md describes how to write one.
package acceptance

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/testbinary"
)

var update = flag.Bool("update", false, "rewrite the files in scenarios that a cmp finds to differ")

// llmAnswer is what the servers' LLM replies to every question.
const llmAnswer = "It lasts twelve weeks [1]. Enjoy it."

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"curl": asProgram(curl), "jq": asProgram(jq)})
}

// suite is what all scenarios share.
type suite struct {
	t          *testing.T
	repository string
	binary     string // a link named granary, alone in its directory
	config     string // the configuration file of all servers
	llm        *llmtest.Server
	shared     *server
}

func TestScenarios(t *testing.T) {
	s := newSuite(t)

	testscript.Run(t, testscript.Params{
		Dir:                "testdata",
		Setup:              s.setUp,
		Condition:          sinceRelease,
		UpdateScripts:      *update,
		RequireUniqueNames: true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"api":       cmdAPI,
			"await":     cmdAwait,
			"capture":   positive(cmdCapture),
			"exits":     positive(cmdExits),
			"expand":    positive(cmdExpand),
			"firsthits": positive(cmdFirstHits),
			"follow":    positive(s.cmdFollow),
			"granary":   cmdGranary,
			"json":      positive(cmdJSON),
			"paste":     positive(s.cmdPaste),
			"prints":    cmdPrints,
			"prompts":   positive(s.cmdPrompts),
			"record":    positive(cmdRecord),
			"server":    positive(s.cmdServer),
			"site":      positive(cmdSite),
			"workbook":  positive(cmdWorkbook),
		},
	})
}

// newSuite starts the LLM and the shared server.
func newSuite(t *testing.T) *suite {
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	built, err := testbinary.Path(t.Context(), filepath.Join(repository, "build", "acceptance"))
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	s := &suite{
		t:          t,
		repository: repository,
		binary:     filepath.Join(t.TempDir(), "granary"),
		config:     filepath.Join(dir, "granary.yaml"),
		llm:        llmtest.Start(t, llmAnswer),
	}

	key := filepath.Join(dir, "llm-key")
	config := fmt.Appendf(nil, "answers: {provider: openai, url: %q, model: small, api_key_file: %q}\n", s.llm.URL, key)
	if err := errors.Join(
		os.Symlink(built, s.binary),
		os.WriteFile(key, []byte(llmtest.Key), 0o600),
		os.WriteFile(s.config, config, 0o600),
	); err != nil {
		t.Fatal(err)
	}

	data := filepath.Join(dir, "data")
	if err := shareCache(data); err != nil {
		t.Fatal(err)
	}

	s.shared, err = s.startServer(data)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.shared.stop(); err != nil {
			t.Errorf("the shared server: %v", err)
		}
	})
	return s
}

// setUp makes a scenario the admin of a new tenant, which is named after its file.
func (s *suite) setUp(env *testscript.Env) error {
	tenant := strings.TrimPrefix(filepath.Base(env.WorkDir), "script-")

	env.Setenv("PATH", filepath.Dir(s.binary)+string(os.PathListSeparator)+env.Getenv("PATH"))
	env.Setenv("BIN", filepath.Dir(s.binary))
	env.Setenv("GOGC", "400") // most commands then end before their first collection
	env.Setenv("HOME", env.WorkDir)
	env.Setenv("REPO", s.repository)
	env.Setenv("TENANT", tenant)
	env.Values[ownServerKey{}] = &ownServer{}
	startRecorder(env, tenant)

	return s.signIn(s.shared, tenant, env.Setenv)
}
