package e2e

import (
	"bytes"
	endian "encoding/binary"
	"errors"
	"fmt"
	"mime/multipart"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	goclient "granary.dev/granary/client"
	"granary.dev/granary/internal/testkit/apptest"
	"granary.dev/granary/internal/testkit/oidctest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// routeStep is one request, command or program of a route.
type routeStep struct {
	route    string // the RPC, command, path or client
	template string // what it sends, with the placeholders of a [scenario]
	run      func(*testing.T, *scenario) (output string, err error)
}

// restriction returns the placeholder of the restriction that the step passes, or "".
func (s routeStep) restriction() string {
	for _, placeholder := range []string{"{rule}", "{user}", "{filter}", "{hidden}"} {
		if strings.Contains(s.template, placeholder) {
			return placeholder
		}
	}
	return ""
}

// saving makes the step store a string of its JSON output in a placeholder.
func (s routeStep) saving(placeholder, key string) routeStep {
	run, pattern := s.run, regexp.MustCompile(`"`+key+`":\s*"([^"]+)"`)
	s.run = func(t *testing.T, in *scenario) (string, error) {
		out, err := run(t, in)
		match := pattern.FindStringSubmatch(out)
		if match == nil {
			t.Fatalf("failed: %s returned no %s: %v %s", s.route, key, err, out)
		}
		in.values[placeholder] = match[1]
		return out, err
	}
	return s
}

type sequence []routeStep

func (route sequence) has(restriction string) bool {
	return slices.ContainsFunc(route, func(s routeStep) bool { return s.restriction() == restriction })
}

// name lists the routes of the steps, without the slashes that separate the names of subtests.
func (route sequence) name() string {
	var parts []string
	for _, s := range route {
		if s.route != "" {
			parts = append(parts, s.route+s.restriction())
		}
	}
	return strings.ReplaceAll(strings.Join(parts, ","), "/", ".")
}

// failureInBody matches an error in a response with status 200: of a stream, an item of a batch, or an MCP tool.
var failureInBody = regexp.MustCompile(`"error":\s*\{|OUTCOME_FAILED|"isError":\s*true`)

func (s *scenario) post(t *testing.T, path, contentType string, body []byte, headers ...string) (string, error) {
	all := []string{"Content-Type", contentType, "Accept", "application/json, text/event-stream"}
	for _, text := range append([]string{"Authorization", "Bearer {token}"}, headers...) {
		all = append(all, s.expand(text))
	}
	if s.answer == "n" {
		all = append(all, "Granary-Widening", "refuse")
	}

	response, err := s.server.send(http.MethodPost, s.expand(path), bytes.NewReader(body), all...)
	if err != nil || response.status >= http.StatusInternalServerError {
		t.Fatalf("failed: %s: %v %v", path, err, response) // that is no refusal
	}

	s.messages += fmt.Sprint(goclient.ParseWarnings(response.header), response.body)
	if response.status != http.StatusOK || failureInBody.MatchString(response.body) {
		return response.body, errors.New(response.String())
	}
	return strings.ReplaceAll(response.body, `": `, `":`), nil // protojson varies its white space
}

// viaHTTP posts a JSON object with these fields. headers alternates names and values.
func viaHTTP(path, fields string, headers ...string) routeStep {
	return routeStep{path, fmt.Sprint(path, fields, headers), func(t *testing.T, s *scenario) (string, error) {
		t.Log(path, fields, headers)
		return s.post(t, path, "application/json", []byte("{"+s.expand(fields)+"}"), headers...)
	}}
}

func viaRPC(method, fields string) routeStep {
	return routeStep{method, fields, func(t *testing.T, s *scenario) (string, error) {
		return s.post(t, "/granary.v1."+method, "application/json", []byte("{"+s.expand(fields)+"}"))
	}}
}

// viaStream calls a streaming RPC with the fields of each message.
func viaStream(method string, messages ...string) routeStep {
	return routeStep{method, strings.Join(messages, ""), func(t *testing.T, s *scenario) (string, error) {
		var body []byte
		for _, fields := range messages {
			message := "{" + s.expand(fields) + "}"
			body = endian.BigEndian.AppendUint32(append(body, 0), uint32(len(message)))
			body = append(body, message...)
		}
		return s.post(t, "/granary.v1."+method, "application/connect+json", body)
	}}
}

// viaForm uploads a file in a form with these NAME=VALUE fields.
func viaForm(fields ...string) routeStep {
	return routeStep{"form", strings.Join(fields, ""), func(t *testing.T, s *scenario) (string, error) {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		file, _ := form.CreateFormFile("file", "pay.md") // a buffer does not fail
		fmt.Fprint(file, "Some text.")
		for _, field := range append([]string{"knowledgeBase={kb}"}, fields...) {
			name, value, _ := strings.Cut(s.expand(field), "=")
			_ = form.WriteField(name, value)
		}
		_ = form.Close()

		return s.post(t, "/granary.v1.DocumentService/CreateDocument", form.FormDataContentType(), body.Bytes())
	}}
}

func viaCLI(command, arguments string) routeStep {
	return routeStep{"granary " + command, arguments, func(t *testing.T, s *scenario) (string, error) {
		var args []string
		for word := range strings.FieldsSeq(command + " " + arguments) {
			if word == "{rule}" {
				args = append(args, s.rule.flags()...)
			} else {
				args = append(args, s.expand(word))
			}
		}
		if s.answer != "" {
			return "", s.runInTerminal(t, args)
		}

		var stderr strings.Builder
		cmd := s.command(t.Context(), args...)
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		s.messages += stderr.String()
		if err != nil {
			err = fmt.Errorf("%w: %s", err, stderr.String())
		}
		return string(out), err
	}}
}

// outputOf runs a program. Its standard error becomes part of the error.
func outputOf(cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, exit.Stderr)
	}
	return string(out), err
}

// viaAccessColumn imports a table that has the rule in its cells.
var viaAccessColumn = routeStep{"access column", "{rule}", func(t *testing.T, s *scenario) (string, error) {
	allow := s.rule.ID
	switch lists := s.rule.message().GetAllow(); {
	case len(lists) > 1:
		t.Skip("a cell has one allow list")
	case len(lists) == 1:
		allow = strings.Join(lists[0].GetPrincipals(), ", ")
	}

	table := fmt.Sprintf("id,body,acl,acl.deny\n1,Some text.,%q,%q\n", allow, strings.Join(s.rule.Deny, ", "))
	s.edit("acl.csv", table)
	return viaCLI("doc import", "{kb} {dir}/acl.csv --access acl").run(t, s)
}}

var viaGoClient = routeStep{"Go", "{rule}", func(t *testing.T, s *scenario) (string, error) {
	granary, err := goclient.New("http://"+s.server.addr, goclient.Token(s.server.token()))
	if err != nil {
		t.Fatal(err)
	}
	ctx, kb, rule := t.Context(), granary.KB(s.values["{kb}"]), s.rule.message()
	restrict := func(spec *granaryv1.DocumentSpec) { spec.Access = rule }
	site := &granaryv1.Connector{Type: "website", Settings: map[string]string{"url": s.site}, Access: rule}

	errorOf := func(_ any, err error) error { return err }
	return "", errors.Join(
		errorOf(kb.SetAccess(ctx, "pay", rule)),
		errorOf(kb.Add(ctx, filepath.Join(s.dir, "folder"), restrict)),
		errorOf(kb.AddContent(ctx, "more.txt", strings.NewReader("More text."), restrict)),
		errorOf(kb.Upsert(ctx, "", &granaryv1.Record{DocumentId: "1", Text: "The text of a record.", Access: rule})),
		errorOf(kb.CreateConnector(ctx, "source", site)),
	)
}}

// viaPython runs a program in which granary and kb are defined. Tabs do not count as indentation.
func viaPython(program string) routeStep {
	const preamble = `from granary_client import Granary, v1; granary = Granary(); kb = granary.kb("{kb}")`
	return routeStep{"Python", program, func(t *testing.T, s *scenario) (string, error) {
		packages := pythonTools(t, "clients").dir
		s.copyClient(t, "python/src/granary_client", "granary_client")

		cmd := s.interpreter(t, "python3", "-c", s.expand(preamble+strings.ReplaceAll(program, "\t", "")))
		cmd.Env = append(cmd.Env, "PYTHONPATH="+packages)
		return outputOf(cmd)
	}}
}

// viaTypeScript runs a program in which granary and kb are defined.
func viaTypeScript(program string) routeStep {
	const preamble = `import { Granary } from "./client/dist/index.js";
		const granary = new Granary(), kb = granary.kb("{kb}");`
	return routeStep{"TypeScript", program, func(t *testing.T, s *scenario) (string, error) {
		modules := filepath.Join(typeScriptPackages(t), "node_modules")
		if s.copyClient(t, "typescript/src", "client/src") {
			s.compileTypeScriptClient(t, modules)
		}
		return outputOf(s.interpreter(t, "node", "--input-type=module", "--eval", s.expand(preamble+program)))
	}}
}

// copyClient copies sources into the working directory, and reports whether they were not there yet.
func (s *scenario) copyClient(t *testing.T, from, to string) bool {
	err := os.CopyFS(filepath.Join(s.dir, to), os.DirFS("../../clients/"+from))
	if err != nil && !errors.Is(err, os.ErrExist) {
		t.Fatal(err)
	}
	return err == nil
}

func (s *scenario) compileTypeScriptClient(t *testing.T, modules string) {
	for _, name := range []string{"package.json", "tsconfig.json"} {
		text, err := os.ReadFile("../../clients/typescript/" + name)
		if err != nil {
			t.Fatal(err)
		}
		s.edit("client/"+name, string(text))
	}

	if err := os.Symlink(modules, filepath.Join(s.dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	s.program(t, nil, filepath.Join(modules, ".bin", "tsc"), "--project", "client", "--noCheck")
}

// interpreter returns a command with the working directory and the environment of the CLI.
func (s *scenario) interpreter(t *testing.T, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env = s.dir, s.command(t.Context()).Env
	return cmd
}

// setupStep returns a step that is no route, and so cannot refuse.
func setupStep(do func(*testing.T, *scenario)) routeStep {
	return routeStep{run: func(t *testing.T, s *scenario) (string, error) {
		do(t, s)
		return "", nil
	}}
}

// useAnotherKB makes {kb} an id that does not exist yet.
var useAnotherKB = setupStep(func(_ *testing.T, s *scenario) {
	s.kbCount++
	s.values["{kb}"] = fmt.Sprint("kb-", s.kbCount)
})

// mayBeRefused marks a route that is ambiguous with any rule.
var mayBeRefused = setupStep(func(_ *testing.T, s *scenario) { s.rule.Ambiguous = true })

// nameTheLists prepares {rule} for defining a named rule.
func nameTheLists(id string) routeStep {
	return setupStep(func(t *testing.T, s *scenario) {
		if s.rule.ID != "" {
			t.Skip("a named rule cannot refer to another")
		}
		s.rule.ID = id
	})
}

// exportAndImport continues with a copy of the knowledge base.
var exportAndImport = routeStep{route: "export and import", run: func(t *testing.T, s *scenario) (string, error) {
	archive, err := viaCLI("kb export", "{kb}").run(t, s)
	if err != nil {
		return "", err
	}

	s.values["{kb}"] += "-copy"
	cmd := s.command(t.Context(), "kb", "import", s.values["{kb}"])
	cmd.Stdin = strings.NewReader(archive)
	return outputOf(cmd)
}}

// signInAsUser makes {token} that of a viewer.
var signInAsUser = routeStep{"token of ", "{user}", func(t *testing.T, s *scenario) (string, error) {
	user := s.values["{user}"]
	if s.tokens[user] == "" {
		s.tokens[user] = s.program(t, nil, binary, "token", "issue", "--tenant", "dev", "--role", "viewer",
			"--subject", user, "--key-file", filepath.Join(s.server.data, "dev-key"))
	}
	s.values["{token}"] = strings.TrimSpace(s.tokens[user])
	return "", nil
}}

// connectAppAsUser makes {token} that of an app which the user has connected as a member.
var connectAppAsUser = routeStep{"app of ", "{user}", func(t *testing.T, s *scenario) (string, error) {
	member := strings.ToLower(s.values["{user}"])
	if s.appTokens[member] == "" {
		app := apptest.Register(t, "http://"+s.server.addr, "none")
		s.appTokens[member] = app.Connect(s.joinAsMember(t, member), "/mcp").Access
	}
	s.values["{token}"] = s.appTokens[member]
	return "", nil
}}

// signInAtProvider makes {token} that of a viewer from the tenant's own identity provider.
var signInAtProvider = routeStep{"provider's token of ", "{user}", func(_ *testing.T, s *scenario) (string, error) {
	claims := oidctest.Claims{"aud": "urn:granary:tenant:dev", "roles": "staff", "email": s.values["{user}"]}
	s.values["{token}"] = "dev~" + s.idp.Sign(claims)
	return "", nil
}}

// ingested waits until no connector is running, and all documents are processed.
var ingested = setupStep(func(t *testing.T, s *scenario) {
	pollUntil(t, "the runs have ended", func() bool {
		list, err := viaRPC("ConnectorService/ListConnectors", `"parent": "{kb}"`).run(t, s)
		if err != nil {
			t.Fatal("failed: ", list)
		}
		return strings.Count(list, `"beginTime"`) == strings.Count(list, `"endTime"`)
	})

	pollUntil(t, "the documents are processed", func() bool {
		for _, d := range s.server.clients().documents(t, s.values["{kb}"]) {
			if !isTerminal(d) {
				return false
			}
		}
		return true
	})
})

// foundBy waits until a user finds a document. The groups of a source take a moment to apply.
func foundBy(user string) routeStep {
	return setupStep(func(t *testing.T, s *scenario) {
		pollUntil(t, user+" finds a document", func() bool { return s.finds(t, user) })
	})
}

func pollUntil(t *testing.T, what string, isDone func() bool) {
	for deadline := time.Now().Add(time.Minute); !isDone(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("failed: timed out waiting until ", what)
		}
	}
}
