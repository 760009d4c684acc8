package masterkey

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/storage/sealed"
)

// run runs the command and returns the key ids that it printed.
func run(t *testing.T, args ...string) ([]string, error) {
	t.Helper()
	cmd := Command()
	var out bytes.Buffer
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(t.Context())
	var ids []string
	for l := range strings.Lines(out.String()) {
		ids = append(ids, strings.Fields(l)[0])
	}
	return ids, err
}

func must(t *testing.T, ids []string, err error) []string {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return ids
}

// I2: a rotation adds a key, makes it the primary, and removes the old one. Only the owner can read the file,
// and no key is printed.
func TestI2_MasterKeysAreRotatedInTheirFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "master-key")
	do := func(args ...string) []string {
		ids, err := run(t, args...)
		return must(t, ids, err)
	}
	first := do("new", path)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("%v, %v", info.Mode(), err)
	}
	if _, err := run(t, "new", path); err == nil {
		t.Fatal("a key was written over")
	}
	both := do("add", path)
	if len(first) != 1 || len(both) != 2 || both[0] != first[0] {
		t.Fatalf("%v and %v", first, both)
	}
	if _, err := run(t, "remove", path, first[0]); err == nil {
		t.Fatal("the key in use was removed")
	}
	if _, err := run(t, "first", path, "00000000"); err == nil || !strings.Contains(err.Error(), first[0]) {
		t.Fatalf("an unknown key: %v", err)
	}
	if got := do("first", path, both[1]); !slices.Equal(got, []string{both[1], both[0]}) {
		t.Fatalf("the order is %v", got)
	}
	if got := do("remove", path, first[0]); !slices.Equal(got, both[1:]) || !slices.Equal(do("list", path), both[1:]) {
		t.Fatalf("left are %v", got)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	m, err := sealed.FixedMaster(text)
	if err != nil || !slices.Equal(m.IDs(), both[1:]) {
		t.Fatalf("nodes read %v, %v", m.IDs(), err)
	}
	if left, err := filepath.Glob(filepath.Join(filepath.Dir(path), ".*")); err != nil || len(left) > 0 {
		t.Fatalf("left behind: %v, %v", left, err)
	}
}

// I2: every command that creates a key says to back it up, and keeps that off standard output.
func TestI2_NewKeysComeWithABackupReminder(t *testing.T) {
	path := filepath.Join(t.TempDir(), "master-key")
	for _, args := range [][]string{{"new"}, {"new", path}, {"add", path}} {
		cmd := Command()
		var stdout, stderr bytes.Buffer
		cmd.SetOut(&stdout)
		cmd.SetErr(&stderr)
		cmd.SetArgs(args)
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(stderr.String(), "Back it up") || strings.Contains(stdout.String(), "Back it up") {
			t.Errorf("%v: standard error is %q", args, &stderr)
		}
		if _, err := sealed.FixedMaster(stdout.Bytes()); len(args) == 1 && err != nil {
			t.Errorf("standard output is not a key file: %v", err)
		}
	}
}
