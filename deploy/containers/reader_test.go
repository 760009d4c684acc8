// Package containers follows the manual on a real Docker engine and a real kubelet. run.sh starts these tests, on a
// machine that is cut off from the network. Anywhere else they are skipped.
package containers

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// reader is somebody who follows the manual in a terminal, in a folder that has the release's files and the examples.
type reader struct {
	*testing.T
	dir      string
	current  release
	released release
}

// release is a folder that `make release` wrote.
type release struct{ dir, version, tag string }

func openRelease(t *testing.T, variable string) release {
	t.Helper()
	dir := os.Getenv(variable)
	charts, err := filepath.Glob(filepath.Join(dir, "granary-chart_*.tgz"))
	if err != nil || len(charts) != 1 {
		t.Fatalf("%s has the charts %q: %v", dir, charts, err)
	}

	version := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(charts[0]), "granary-chart_"), ".tgz")
	return release{dir: dir, version: version, tag: strings.ReplaceAll(version, "+", "-")}
}

// fill puts the release in the place of a word such as VERSION, in the names of files and in the tags of images.
func (r release) fill(word, commands string) string {
	return strings.NewReplacer("_"+word, "_"+r.version, word, r.tag).Replace(commands)
}

func newReader(t *testing.T, engine string) *reader {
	t.Helper()
	if os.Getenv("GRANARY_TEST_ENGINE") != engine {
		t.Skipf("needs %s; run make test-deploy", engine)
	}

	r := &reader{
		T:        t,
		dir:      filepath.Join(os.Getenv("STATE"), t.Name()),
		current:  openRelease(t, "GRANARY_TEST_PACKAGES"),
		released: openRelease(t, "GRANARY_TEST_RELEASED"),
	}
	root, err := filepath.Abs("../..")
	r.check(err, os.Mkdir(r.dir, 0o755), os.Mkdir(filepath.Join(r.dir, "bin"), 0o755))

	r.run(`
		ln -s "$GRANARY_TEST_BINARY" bin/granary
		ln -s ` + root + `/examples .
		cp ` + root + `/cmd/granary/testdata/format1/sources/{fire.pdf,parking.docx} .
		cp {"$GRANARY_TEST_PACKAGES","$GRANARY_TEST_RELEASED"}/*gz .
		touch exports`)
	return r
}

func (r *reader) check(errs ...error) {
	r.Helper()
	if err := errors.Join(errs...); err != nil {
		r.Fatal(err)
	}
}

var codeBlock = regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```$")

// block returns the nth code block below a heading of a guide.
func (r *reader) block(guide, heading string, n int) string {
	r.Helper()
	text, err := os.ReadFile("../../docs/guides/" + guide + ".md")
	r.check(err)

	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	blocks := codeBlock.FindAllStringSubmatch(section, -1)
	if n >= len(blocks) {
		r.Fatalf("%s has %d code blocks below %q", guide, len(blocks), heading)
	}
	return blocks[n][1]
}

// try runs commands up to the first that fails, and returns all that they print. Variables are kept in "exports".
func (r *reader) try(commands string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute)
	defer cancel()

	// A file, because a command in the background would keep a pipe open.
	out, err := os.CreateTemp(r.dir, ".output")
	if err != nil {
		return "", err
	}

	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", "[ ! -e exports ] || . ./exports\n"+commands)
	cmd.Dir, cmd.Stdout, cmd.Stderr = r.dir, out, out
	cmd.Env = append(os.Environ(), "PATH="+r.dir+"/bin:"+os.Getenv("PATH"), "XDG_CONFIG_HOME="+r.dir+"/.config")
	failure := cmd.Run()

	text, err := os.ReadFile(out.Name())
	return string(text), errors.Join(failure, err, out.Close())
}

func (r *reader) run(commands string) string {
	r.Helper()
	out, err := r.try(commands)
	if err != nil {
		r.Fatalf("%s\n%v\n%s", commands, err, out)
	}
	return out
}

func (r *reader) expect(want, commands string) string {
	r.Helper()
	out := r.run(commands)
	if !strings.Contains(out, want) {
		r.Fatalf("%s\nprinted no %q:\n%s", commands, want, out)
	}
	return out
}

func (r *reader) expectFailure(want, commands string) {
	r.Helper()
	out, err := r.try(commands)
	if err == nil || !strings.Contains(out, want) {
		r.Fatalf("%s\ndid not fail with %q: %v\n%s", commands, want, err, out)
	}
}

// await repeats commands until they succeed.
func (r *reader) await(commands string) {
	r.Helper()
	for deadline := time.Now().Add(10 * time.Minute); ; time.Sleep(time.Second) {
		out, err := r.try(commands)
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			r.Fatalf("%s\nnever succeeded: %v\n%s", commands, err, out)
		}
	}
}

func (r *reader) write(name, text string) {
	r.Helper()
	r.check(os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644))
}

// atEnd prints what diagnose finds if the test has failed, and then runs cleanUp.
func (r *reader) atEnd(diagnose, cleanUp string) {
	r.Cleanup(func() {
		if r.Failed() {
			out, _ := r.try("set +e\n" + diagnose)
			r.Log(out)
		}
		if out, err := r.try(cleanUp); err != nil {
			r.Errorf("%s\n%v\n%s", cleanUp, err, out)
		}
	})
}

// firstSearch runs the commands with which a guide begins, which must be five.
func (r *reader) firstSearch(commands string) {
	r.Helper()
	if n := strings.Count(commands, "\n") - strings.Count(commands, "\\\n"); n != 5 {
		r.Errorf("the first search takes %d commands", n)
	}

	// A person types slowly enough for a port to be forwarded.
	commands = strings.Replace(commands, "&\n", "& granary ready --wait\n", 1)

	out := r.run(r.current.fill("VERSION", commands))
	if !regexp.MustCompile(`(?m)^1 .* vacation\.md`).MatchString(out) {
		r.Fatalf("the first hit is not vacation.md:\n%s", out)
	}
}

// addOfficeFiles makes the parsers run in their sandbox, under the container's restrictions.
func (r *reader) addOfficeFiles() {
	r.Helper()
	r.run("granary doc add handbook fire.pdf parking.docx --create --wait")
	r.findOfficeFiles()
}

func (r *reader) findOfficeFiles() {
	r.Helper()
	r.expect("the old oak", "granary search handbook 'where do we meet in case of fire' --top 1")
	r.expect("lower deck", "granary search handbook 'where do electric cars charge' --top 1")
}
