package e2e

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	goclient "granary.dev/granary/client"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// L2: each client is installed as users install it, from a git URL and as a package. Its README example
// runs verbatim, and its own tests pass against a real server behind a faulty proxy.

func TestThePythonClient_L2(t *testing.T) {
	runInParallel(t)
	packages := pythonTools(t, "clients")
	u, w := clientUser(t)
	home := t.TempDir()
	installing := []string{
		"-m",
		"pip",
		"install",
		"--quiet",
		"--disable-pip-version-check",
		"--no-compile",
		"--no-deps",
		"--no-build-isolation",
		"--no-index",
		"--target",
		home,
	}
	at := func(path string) []string {
		return append(
			[]string{"PYTHONPATH=" + path + string(os.PathListSeparator) + packages.dir, "PYTHONDONTWRITEBYTECODE="},
			w...)
	}
	u.program(t, at(""), "python3", append(installing, "git+file://"+repository(t)+"#subdirectory=clients/python")...)
	found := u.program(t, at(home), "python3", "-c", readmeExample(t, "../../clients/python", "python"))
	if !strings.Contains(found, "memory-high.md › High memory usage") || !strings.Contains(found, "document.indexed") {
		t.Errorf("the README's example printed\n%s", found)
	}
	u.runTenantExample(t, at(home), "python3", "backend.py")
	tests, err := filepath.Abs("../../clients/python")
	if err != nil {
		t.Fatal(err)
	}
	u.dir = tests
	pattern := testsize.Of("*test_*.py", "test_*.py") // long_test_retrievers.py spends seconds importing its frameworks
	u.program(
		t,
		at(home),
		"python3",
		"-m",
		"unittest",
		"discover",
		"--start-directory",
		"tests",
		"--top-level-directory",
		".",
		"--pattern",
		pattern,
	)

	if testsize.Of(true, false) { // it imports LangChain
		u.runRetrieversOfTheGuide(t, at(home))
	}
}

// runRetrieversOfTheGuide runs each retriever example of the integrations guide with the key that the guide creates for it.
func (u user) runRetrieversOfTheGuide(t *testing.T, env []string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/guides/integrations.md")
	if err != nil {
		t.Fatal(err)
	}
	keys := regexp.MustCompile(`(?m)^granary (key create .*) > \w+\.key$`).FindAllStringSubmatch(string(page), -1)
	programs := regexp.MustCompile("(?m)^```python\n([^`]*retriever[^`]*)^```$").FindAllStringSubmatch(string(page), -1)
	if len(keys) < 2 || len(programs) != 2 {
		t.Fatalf("the guide has %d keys and %d retrievers", len(keys), len(programs))
	}

	// The README's example has created the knowledge base.
	u.run(0, "Parental leave lasts sixteen weeks.", "doc", "add", "handbook", "-", "--name", "leave.md", "--wait")

	var program string
	for i, example := range programs {
		program += example[1]
		key := strings.TrimSpace(u.run(0, "", strings.Fields(keys[i][1])...).out)
		u.wants(u.program(t, append(env, "GRANARY_TOKEN="+key), "python3", "-c", program), "sixteen weeks")
	}
}

// typeScriptPackages returns the directory with the dependencies of the TypeScript client.
func typeScriptPackages(t *testing.T) string {
	return nodePackages(t, filepath.Join("..", "..", "clients", "typescript"))
}

func TestTheTypeScriptClient_L2(t *testing.T) {
	runInParallel(t)
	folder := filepath.Join("..", "..", "clients", "typescript")
	packages := typeScriptPackages(t)
	u, w := clientUser(t)
	built := filepath.Join(t.TempDir(), "built")
	if err := errors.Join(os.CopyFS(built, os.DirFS(folder)), os.RemoveAll(filepath.Join(built, "node_modules")),
		os.Symlink(filepath.Join(packages, "node_modules"), filepath.Join(built, "node_modules"))); err != nil {
		t.Fatal(err)
	}
	data := u.dir
	u.dir = built
	tarball := strings.TrimSpace(u.program(t, nil, "npm", "pack", "--silent"))
	u.program(t, w, "node", "--test", "test/")

	// The package has its dependencies beside it, as npm install puts them.
	u.dir = data
	modules := filepath.Join(data, "node_modules")
	if err := errors.Join(
		os.Mkdir(modules, 0o700),
		os.Mkdir(filepath.Join(modules, "granary-client"), 0o700),
	); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"@bufbuild", "@connectrpc"} {
		if err := os.Symlink(filepath.Join(packages, "node_modules", name), filepath.Join(modules, name)); err != nil {
			t.Fatal(err)
		}
	}
	u.program(
		t,
		nil,
		"tar",
		"-xzf",
		filepath.Join(built, tarball),
		"--strip-components=1",
		"-C",
		filepath.Join(modules, "granary-client"),
	)
	found := u.program(t, w, "node", "--input-type=module", "--eval", readmeExample(t, folder, "js"))
	if !strings.Contains(found, "memory-high.md › High memory usage") || !strings.Contains(found, "document.indexed") {
		t.Errorf("the README's example printed\n%s", found)
	}
	u.runTenantExample(t, w, "node", "backend.mjs")
}

// runTenantExample runs a program of examples/multi-tenant, and compares its output with the README's (M1, M2, M3).
func (u user) runTenantExample(t *testing.T, env []string, interpreter, program string) {
	t.Helper()

	// Node.js looks for the client in the directories above the program.
	example := filepath.Join(u.dir, "multi-tenant")
	if err := os.CopyFS(example, os.DirFS("../../examples/multi-tenant")); err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile(filepath.Join(example, "README.md"))
	operator, err2 := os.ReadFile(filepath.Join(u.server.data, "dev-operator-token"))
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}

	env = append(slices.Clone(env), "GRANARY_TOKEN=", "GRANARY_OPERATOR_TOKEN="+strings.TrimSpace(string(operator)))
	printed := u.program(t, env, interpreter, filepath.Join(example, program))
	if !strings.Contains(string(readme), "## Check the result\n\n```\n"+printed+"```\n") {
		t.Errorf("%s printed\n%s", program, printed)
	}
}

// The root package.json, which npm uses for a git URL, must match the client's.
func TestBothNpmManifestsAgree(t *testing.T) {
	type description struct {
		Name, Version   string
		Exports         map[string]string
		Dependencies    map[string]string
		DevDependencies map[string]string
	}
	var root, own description
	for path, d := range map[string]*description{"../../package.json": &root, "../../clients/typescript/package.json": &own} {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(data, d); err != nil {
			t.Fatal(err)
		}
	}
	if root.Name != own.Name || root.Version != own.Version || !maps.Equal(root.Dependencies, own.Dependencies) {
		t.Errorf("%+v\n%+v", root, own)
	}
	for name, path := range own.Exports {
		if root.Exports[name] != "./clients/typescript/"+strings.TrimPrefix(path, "./") {
			t.Errorf("%s is %s, and at the root %s", name, path, root.Exports[name])
		}
	}
	for name, version := range root.DevDependencies {
		if own.DevDependencies[name] != version {
			t.Errorf("%s is %s, and at the root %s", name, own.DevDependencies[name], version)
		}
	}
}

func TestTheGoClient_L2(t *testing.T) {
	runInParallel(t)
	u, w := clientUser(t)
	main := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(main, []byte(readmeExample(t, "../../client", "go")), 0o600); err != nil {
		t.Fatal(err)
	}
	program, err := build(filepath.Join(t.TempDir(), "example"), main)
	if err != nil {
		t.Fatal(err)
	}
	if found := u.program(t, w, program); !strings.Contains(found, "memory-high.md › High memory usage") {
		t.Errorf("the README's example printed\n%s", found)
	}
}

func TestTheGoClientSurvivesNetworkFaults_L2(t *testing.T) {
	runInParallel(t)
	u := newUser(t)
	w := newFaultyProxy(t, u.server)
	idle := &http.Transport{}
	defer idle.CloseIdleConnections()
	granary, err := goclient.New(w.url, goclient.Token(u.server.token()), goclient.HTTP(&http.Client{Transport: idle}))
	if err != nil {
		t.Fatal(err)
	}
	w.lose()
	kb, err := granary.CreateKB(t.Context(), "once") // a second one would be KNOWLEDGE_BASE_EXISTS
	if err != nil {
		t.Fatal(err)
	}
	if _, err := granary.KB("nope").Search(t.Context(), "x"); goclient.Reason(err) != "KNOWLEDGE_BASE_NOT_FOUND" {
		t.Errorf("a search in no knowledge base: %v", err)
	}
	documents, err := kb.Add(t.Context(), filepath.Join(u.dir, "notes"))
	if len(documents) != 3 || err != nil {
		t.Errorf("%d documents, %v", len(documents), err)
	}
	if err := kb.Wait(
		t.Context(),
		documents...); err == nil || !strings.Contains(err.Error(), "broken.docx") ||
		strings.Contains(err.Error(), "one.txt") {
		t.Errorf("waiting for a broken document: %v", err)
	}
	onboardsAndDelegates(t, u, idle)
	var last goclient.Event
	for event, err := range kb.Watch(t.Context(), func(r *granaryv1.WatchEventsRequest) { r.FromStart = true }) {
		if err != nil {
			t.Fatal(err)
		}
		if event.GetRevision() != last.GetRevision()+1 {
			t.Errorf("revision %d after %d", event.GetRevision(), last.GetRevision())
		}
		if last = event; last.GetRevision() == 6 {
			break
		}
		w.cut()
	}
	for event, err := range kb.Watch(t.Context(), func(r *granaryv1.WatchEventsRequest) {
		r.ResumeToken = last.ResumeToken
	}) {
		if err != nil || event.GetRevision() != 7 {
			t.Errorf("behind revision 6: %d, %v", event.GetRevision(), err)
		}
		break
	}
}

// onboardsAndDelegates goes from an operator's token to an end user's search with the Go client (M2, M3).
func onboardsAndDelegates(t *testing.T, u user, transport *http.Transport) {
	t.Helper()
	as := func(token string, err error) *goclient.Client {
		t.Helper()
		c, err2 := goclient.New(
			"http://"+u.server.addr,
			goclient.Token(strings.TrimSpace(token)),
			goclient.HTTP(&http.Client{Transport: transport}),
		)
		if err := errors.Join(err, err2); err != nil {
			t.Fatal(err)
		}
		return c
	}
	operator, err := os.ReadFile(filepath.Join(u.server.data, "dev-operator-token"))
	backend := as(as(string(operator), err).CreateTenant(t.Context(), "acme"))
	if _, err := backend.CreateKB(t.Context(), "contracts"); err != nil {
		t.Fatal(err)
	}
	page := as(
		backend.ScopedToken(t.Context(), &granaryv1.TokenScope{KnowledgeBases: []string{"contracts"}, User: "u17"}, 0),
	)
	if _, err := page.KB("contracts").Search(t.Context(), "contract"); err != nil {
		t.Error(err)
	}
	if _, err := page.CreateKB(t.Context(), "other"); goclient.Reason(err) != "PERMISSION_DENIED" {
		t.Errorf("a scoped token created a knowledge base: %v", err)
	}
}

// clientUser returns a user with a server and a docs directory, and the environment for a faulty proxy.
func clientUser(t *testing.T) (user, []string) {
	t.Helper()
	u := newUser(t, "--config", modelConfig(t))
	u.dir = t.TempDir()
	if err := os.Mkdir(filepath.Join(u.dir, "docs"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"memory-high.md", "cpu-high.md", "disk-full.md"} {
		text, err := os.ReadFile(filepath.Join("..", "..", "docs", "runbooks", name))
		if err == nil {
			err = os.WriteFile(filepath.Join(u.dir, "docs", name), text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	names, err := filepath.Abs("../../client/sources/testdata/names.json")
	if err != nil {
		t.Fatal(err)
	}
	w := newFaultyProxy(t, u.server)
	return u, []string{"GRANARY_SERVER=http://" + u.server.addr, "GRANARY_TOKEN=" + u.server.token(),
		"GRANARY_WIRE=" + w.url, "GRANARY_WIRE_CONTROL=" + w.control, "GRANARY_NAMES=" + names,
		"GRANARY_LIMITED=" + newLimitingProxy(t, u.server, 128<<10)}
}

// program runs a program in the user's directory, and returns its output.
func (u user) program(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), name, args...)
	c.Dir, c.Env = u.dir, append(os.Environ(), env...)
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}

// readmeExample returns a README's only code block in a language.
func readmeExample(t *testing.T, folder, language string) string {
	t.Helper()
	page := filepath.Join(folder, "README.md")
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllSubmatch(text, -1)
	if len(found) != 1 {
		t.Fatalf("%s has %d examples", page, len(found))
	}
	return string(found[0][1])
}

// repository creates a git repository with the Python client at its usual path.
func repository(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "clients", "python"), os.DirFS("../../clients/python")); err != nil {
		t.Fatal(err)
	}
	u := user{dir: dir}
	u.program(t, nil, "git", "init", "--quiet")
	u.program(t, nil, "git", "add", ".")
	u.program(
		t,
		nil,
		"git",
		"-c",
		"user.name=test",
		"-c",
		"user.email=test@example.com",
		"commit",
		"--quiet",
		"--message",
		"Python client",
	)
	return dir
}
