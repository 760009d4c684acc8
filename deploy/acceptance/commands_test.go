//go:build unix

package acceptance

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// positive adapts a command that takes at least one argument, and cannot be negated.
func positive(run func(*testscript.TestScript, []string)) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, negated bool, args []string) {
		if negated || len(args) == 0 {
			ts.Fatalf("this command needs arguments, and does not support !")
		}
		run(ts, args)
	}
}

// output returns both streams of the last command.
func output(ts *testscript.TestScript) string { return ts.ReadFile("stdout") + ts.ReadFile("stderr") }

// granaryArgs returns the arguments of the granary command that follows a command's own argument.
func granaryArgs(ts *testscript.TestScript, args []string) []string {
	if len(args) < 2 || args[1] != "granary" {
		ts.Fatalf("expected one argument, and then a granary command")
	}
	return args[2:]
}

// runGranary runs the binary and returns its exit code. No command may print its credentials.
func runGranary(ts *testscript.TestScript, args []string) int {
	err := ts.Exec("granary", args...)

	for _, name := range []string{"GRANARY_TOKEN", "GRANARY_OPERATOR_TOKEN"} {
		if token := ts.Getenv(name); token != "" && strings.Contains(output(ts), token) {
			ts.Fatalf("the command prints %s", name)
		}
	}

	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	ts.Check(err)
	return 0
}

func expectExit(ts *testscript.TestScript, want int, args []string) {
	if code := runGranary(ts, args); code != want {
		ts.Fatalf("exit code %d, want %d", code, want)
	}
}

// cmdGranary accepts only exit code 1 as a failure, so that a mistyped flag or a panic cannot pass for a refusal.
func cmdGranary(ts *testscript.TestScript, negated bool, args []string) {
	want := 0
	if negated {
		want = 1
	}
	expectExit(ts, want, args)
}

func cmdExits(ts *testscript.TestScript, args []string) {
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	expectExit(ts, want, granaryArgs(ts, args))
}

func cmdPrints(ts *testscript.TestScript, negated bool, args []string) {
	if len(args) == 0 {
		ts.Fatalf("usage: prints TEXT...")
	}
	for _, text := range args {
		switch found := strings.Contains(output(ts), text); {
		case found && negated:
			ts.Fatalf("the output contains %q", text)
		case !found && !negated:
			ts.Fatalf("the output lacks %q", text)
		}
	}
}

// firstHit matches the line with which granary search begins its best hit.
var firstHit = regexp.MustCompile(`(?m)^1 +[01]\.\d{3} .*$`)

func cmdFirstHits(ts *testscript.TestScript, documents []string) {
	hits := firstHit.FindAllString(ts.ReadFile("stdout"), -1)
	for i, document := range documents {
		if i >= len(hits) || !strings.Contains(hits[i], document) {
			ts.Fatalf("search %d does not rank %s first", i+1, document)
		}
	}
}

// cmdAwait repeats a command until its output matches or, if negated, until it succeeds without a match.
func cmdAwait(ts *testscript.TestScript, negated bool, args []string) {
	command := granaryArgs(ts, args)
	pattern, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)

	deadline := time.Now().Add(waitLimit)
	for pause := 100 * time.Millisecond; time.Now().Before(deadline); pause += pause / 2 {
		code := runGranary(ts, command)
		done := pattern.MatchString(output(ts))
		if negated {
			done = code == 0 && !done
		}
		if done {
			return
		}
		time.Sleep(pause) // polling another process
	}
	ts.Fatalf("gave up after %v", waitLimit)
}

// cmdFollow reads some lines from a command that never ends, and expects it to exit cleanly on Ctrl-C.
func (s *suite) cmdFollow(ts *testscript.TestScript, args []string) {
	count, err := strconv.Atoi(args[0])
	ts.Check(err)

	ctx, cancel := context.WithTimeout(s.t.Context(), waitLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.binary, granaryArgs(ts, args)...)
	cmd.Dir = ts.MkAbs(".")
	cmd.Stderr = ts.Stderr()
	for _, name := range []string{"HOME", "GRANARY_SERVER", "GRANARY_TOKEN"} {
		cmd.Env = append(cmd.Env, name+"="+ts.Getenv(name))
	}

	out, err := cmd.StdoutPipe()
	ts.Check(err)
	ts.Check(cmd.Start())
	for lines := bufio.NewScanner(out); count > 0 && lines.Scan(); count-- {
		fmt.Fprintln(ts.Stdout(), lines.Text())
	}

	_ = cmd.Process.Signal(os.Interrupt)
	_, _ = io.Copy(io.Discard, out)
	ts.Check(cmd.Wait())
	if count > 0 {
		ts.Fatalf("the command ended %d lines early", count)
	}
}

func cmdAPI(ts *testscript.TestScript, negated bool, args []string) {
	if len(args) != 2 {
		ts.Fatalf("usage: api SERVICE/METHOD JSON")
	}

	header := http.Header{
		"Authorization": {"Bearer " + ts.Getenv("GRANARY_TOKEN")},
		"Content-Type":  {"application/json"},
	}
	status, err := post(ts.Stdout(), ts.Getenv("GRANARY_SERVER")+"/granary.v1."+args[0], header, args[1])
	ts.Check(err)
	if failed := status != http.StatusOK; failed != negated {
		ts.Fatalf("unexpected status %d", status)
	}
}

// queryStdout applies a jq filter to the last command's output, and joins the results with spaces.
func queryStdout(ts *testscript.TestScript, filter string) string {
	results, err := query(filter, strings.NewReader(ts.ReadFile("stdout")), true)
	ts.Check(err)
	return strings.Join(results, " ")
}

func cmdJSON(ts *testscript.TestScript, args []string) {
	if got, want := queryStdout(ts, args[0]), strings.Join(args[1:], " "); got != want {
		ts.Fatalf("got %q, want %q", got, want)
	}
}

func cmdCapture(ts *testscript.TestScript, args []string) {
	value := strings.TrimSpace(ts.ReadFile("stdout"))
	if len(args) > 1 {
		value = queryStdout(ts, args[1])
	}
	if value == "" || value == "null" {
		ts.Fatalf("there is no value for %s", args[0])
	}
	ts.Setenv(args[0], value)
}

// cmdExpand replaces the variables in files with their values.
func cmdExpand(ts *testscript.TestScript, files []string) {
	for _, file := range files {
		ts.Check(os.WriteFile(ts.MkAbs(file), []byte(os.Expand(ts.ReadFile(file), ts.Getenv)), 0o600))
	}
}

func cmdSite(ts *testscript.TestScript, args []string) {
	site := httptest.NewServer(http.FileServer(http.Dir(ts.MkAbs(args[0]))))
	ts.Defer(site.Close)
	ts.Setenv("SITE", site.URL)
}

// cmdPrompts prints the prompts that contain a text. All scenarios share the LLM, so the text must be unique.
func (s *suite) cmdPrompts(ts *testscript.TestScript, args []string) {
	out := ts.Stdout()
	for _, request := range s.llm.Requests() {
		if strings.Contains(request.Prompt(), args[0]) {
			fmt.Fprintln(out, request.Prompt())
		}
	}
}

var codeBlock = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")

// cmdPaste runs the commands of a page of the manual in one shell. Code blocks with a language are example output.
func (s *suite) cmdPaste(ts *testscript.TestScript, args []string) {
	var script strings.Builder
	for _, block := range codeBlock.FindAllStringSubmatch(ts.ReadFile(s.repository+"/"+args[0]), -1) {
		if block[1] == "" {
			script.WriteString(block[2])
		}
	}
	if script.Len() == 0 {
		ts.Fatalf("the page has no commands")
	}

	addresses := strings.NewReplacer(
		"http://127.0.0.1:8080", ts.Getenv("GRANARY_SERVER"),
		"http://127.0.0.1:3000", ts.Getenv("SITE"),
	)
	ts.Check(ts.Exec("bash", "-e", "-o", "pipefail", "-c", addresses.Replace(script.String())))
}
