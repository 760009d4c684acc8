package kubernetes

import (
	"bytes"
	"encoding/base64"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"granary.dev/granary/cmd/internal/certs"
)

// object is a printed manifest, as kubectl reads it.
type object struct {
	Kind     string
	Metadata struct {
		Name, Namespace string
		Labels          map[string]string
	}
	Data map[string]string
}

func execute(isTerminal bool, args ...string) (stdout, stderr string, err error) {
	var out, notes bytes.Buffer
	cmd := newCommand(func(any) bool { return isTerminal })
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetOut(&out)
	cmd.SetErr(&notes)
	cmd.SetArgs(args)

	err = cmd.Execute()
	return out.String(), notes.String(), err
}

func printedObjects(t *testing.T, args ...string) (objects []object) {
	t.Helper()
	stdout, _, err := execute(false, args...)
	if err != nil {
		t.Fatal(err)
	}

	for document := range strings.SplitSeq(stdout, "---\n") {
		var o object
		if err := yaml.Unmarshal([]byte(document), &o); err != nil {
			t.Fatal(err)
		}
		objects = append(objects, o)
	}
	return objects
}

func readFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}

	files := make(map[string]string)
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		files[e.Name()] = string(text)
	}
	return files
}

func TestNamespaceAndSecretsAreThoseOfTheChart_H5(t *testing.T) {
	text, err := os.ReadFile("../../../../deploy/helm/granary/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var values struct {
		Namespace struct{ Labels map[string]string }
		Secrets   struct{ Keys, Nodes string }
	}
	if err := yaml.Unmarshal(text, &values); err != nil {
		t.Fatal(err)
	}

	objects := printedObjects(t, "--keys", t.TempDir())
	if got := objects[0].Metadata.Labels; !maps.Equal(got, values.Namespace.Labels) {
		t.Errorf("labels = %v, but the chart has %v", got, values.Namespace.Labels)
	}
	if objects[1].Metadata.Name != values.Secrets.Keys || objects[2].Metadata.Name != values.Secrets.Nodes {
		t.Errorf("the Secrets are not named %+v", values.Secrets)
	}
}

func TestSecretsHaveThePrivateFilesOfTheDirectory_H5(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "keys")
	objects := printedObjects(t, "--keys", dir, "--namespace", "on", "--existing-namespace")
	files := readFiles(t, dir)

	want := []map[string]string{
		{},
		{"ca.crt": "ca.pem", "tls.crt": "node.pem", "tls.key": "node-key.pem"},
	}
	for name := range strings.FieldsSeq(`master.key signing.key audit.key receipts.key gossip.key
		redis-password qdrant-api-key postgres-password postgres-admin-password`) {
		want[0][name] = name
	}
	if len(objects) != len(want) {
		t.Fatalf("%d objects, want only the two Secrets", len(objects))
	}

	for i, o := range objects {
		if o.Kind != "Secret" || o.Metadata.Namespace != "on" || len(o.Data) != len(want[i]) {
			t.Errorf("%s %+v has %v", o.Kind, o.Metadata, slices.Sorted(maps.Keys(o.Data)))
		}
		for key, file := range want[i] {
			if files[file] == "" || o.Data[key] != base64.StdEncoding.EncodeToString([]byte(files[file])) {
				t.Errorf("%s is not the content of %s", key, file)
			}
		}
	}

	if !regexp.MustCompile(`^[0-9a-f]{64}$`).MatchString(files["postgres-password"]) {
		t.Error("the password is not 64 hexadecimal digits")
	}
	for _, name := range append(slices.Collect(maps.Keys(files)), ".") {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("others can read %s (%v)", name, err)
		}
	}
}

func TestOnlyTheTokensAreReplaced_H5(t *testing.T) {
	// The directory is that of an operator who ran "granary cert dev", and took its advice to move the CA's key.
	dir := t.TempDir()
	cert := certs.Command()
	cert.SetOut(io.Discard)
	cert.SetArgs([]string{"dev", "--out", dir, "--nodes", "node"})
	if err := cert.Execute(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(dir, "ca-key.pem")); err != nil {
		t.Fatal(err)
	}

	for _, tenant := range []string{"main", "acme"} {
		before := readFiles(t, dir)
		printedObjects(t, "--keys", dir, "--tenant", tenant)
		after := readFiles(t, dir)

		for name, text := range before {
			if name != operatorTokenFile && (after[name] != text) != (name == tokenFile) {
				t.Errorf("%s: changed = %v", name, after[name] != text)
			}
		}
	}
}

func TestUnusableKeysGiveNoSecrets_H5(t *testing.T) {
	other := t.TempDir()
	printedObjects(t, "--keys", other)
	foreign := readFiles(t, other)

	for name, content := range map[string]string{
		"master.key":     "hunter2",
		"signing.key":    "hunter2",
		"audit.key":      "hunter2",
		"receipts.key":   "hunter2",
		"redis-password": "\n",
		"ca.pem":         foreign["ca.pem"],
		"node-key.pem":   foreign["node-key.pem"],
	} {
		dir := t.TempDir()
		printedObjects(t, "--keys", dir)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}

		stdout, _, err := execute(false, "--keys", dir)
		if err == nil || stdout != "" || !strings.Contains(err.Error(), name) ||
			strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: printed %d bytes, error %v", name, len(stdout), err)
		}
		if readFiles(t, dir)[name] != content {
			t.Errorf("%s was replaced", name)
		}
	}
}

func TestSecretsAreNotPrintedToATerminal_H5(t *testing.T) {
	dir := t.TempDir()
	stdout, _, err := execute(true, "--keys", dir)
	if err == nil || !strings.Contains(err.Error(), "kubectl create") || stdout != "" || len(readFiles(t, dir)) > 0 {
		t.Errorf("printed %d bytes, error %v", len(stdout), err)
	}
}
