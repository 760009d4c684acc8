//go:build unix

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/s3/s3test"
)

// container runs commands as "kubectl exec" does: with the server's variables, and with no other input than stdin.
type container struct {
	t   *testing.T
	env map[string]string
}

func (c container) try(stdin string, args ...string) (stdout, stderr string, code int) {
	var out, errs bytes.Buffer
	code = currentVersion(c.t.Context(), c.env, strings.NewReader(stdin), &out, &errs, args...)
	return out.String(), errs.String(), code
}

// expect fails the test unless the command succeeds and prints a text.
func (c container) expect(text, stdin string, args ...string) {
	c.t.Helper()
	if out, errs, code := c.try(stdin, args...); code != 0 || !strings.Contains(out+errs, text) {
		c.t.Fatalf("granary %s exits with %d, and must print %q:\n%s%s", strings.Join(args, " "), code, text, out, errs)
	}
}

func writeTemp(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func TestBackupsAreListedAndRestoredWithOnlyTheServersConfiguration_O4_H5(t *testing.T) {
	t.Run("directory", func(t *testing.T) {
		testRecovery(t, "backup: {directory: "+t.TempDir()+"}")
	})

	t.Run("bucket", func(t *testing.T) {
		t.Setenv("GRANARY_BACKUP_BUCKET_URL", s3test.Start(t).URL)
		testRecovery(t, fmt.Sprintf(
			"backup: {directory: s3://%s/backups, access_key_id_file: %s, secret_access_key_file: %s}",
			s3test.Bucket, writeTemp(t, "key-id"), writeTemp(t, "secret")))
	})
}

func testRecovery(t *testing.T, backupSettings string) {
	data, masterKey := t.TempDir(), filepath.Join(t.TempDir(), "master.key")
	config := writeTemp(
		t,
		fmt.Sprintf("data: %s\nencryption: {master_key_file: %s}\n%s", data, masterKey, backupSettings),
	)
	pod := container{t, map[string]string{"GRANARY_CONFIG": config}}
	pod.expect("", "", "master-key", "new", masterKey)

	start := func() *server {
		s := serve(t, currentVersion, filepath.Join(data, "dev-key"), "--dev", "--config", config)
		pod.env["GRANARY_SERVER"] = s.url
		return s
	}
	backUp := func(s *server) {
		s.await("a backup", func() bool { // the schedule may be writing its first one
			_, _, code := s.try(asOperator, nil, "backup", "run")
			return code == 0
		})
	}

	m := &fixtureBuilder{}
	m.server = start()
	m.run("acme", "kb", "create", "notes", "--model", "none")
	m.add("acme", "notes", "leave-1.md", "erased")
	backUp(m.server)
	name, _ := newestOf(pod, "acme")

	m.run("acme", "doc", "delete", "notes", "erased")
	m.awaitErasure()
	backUp(m.server)
	pod.expect("restored knowledge base acme/old", m.token(asOperator),
		"backup", "restore", name, "--tenant", "acme", "--kb", "notes", "--as", "old", "--token-file", "/dev/stdin")
	m.end(nil)

	// The data is lost, and an empty server writes the newest backup before anybody notices.
	check(t, os.RemoveAll(data))
	empty := start()
	backUp(empty)
	empty.end(nil)
	check(t, os.RemoveAll(data))
	pod.expect("2 installations", "", "backup", "list")

	// Only the data directory is writable.
	t.Setenv("TMPDIR", filepath.Join(data, "missing", "tmp"))
	pod.expect("authentic", "", "backup", "verify", name)
	pod.expect("comes back: tenants/acme/knowledgeBases/notes/documents/erased", "", "backup", "restore", name)

	_, ledger := newestOf(pod, "acme")
	pod.expect("erased or revoked 1 item", start().token(asOperator),
		"backup", "replay", ledger, "--yes", "--token-file", "/dev/stdin")
}

// newestOf returns the newest files of the installation that has a tenant.
func newestOf(c container, tenant string) (backup, ledger string) {
	c.t.Helper()
	var listing struct {
		Installations []struct {
			Backup  string `json:"newest_backup"`
			Ledger  string `json:"newest_ledger"`
			Tenants []string
		}
	}
	out, errs, _ := c.try("", "backup", "list", "--json")
	_ = json.Unmarshal([]byte(out), &listing) // reported below

	for _, in := range listing.Installations {
		if slices.Contains(in.Tenants, tenant) {
			return in.Backup, in.Ledger
		}
	}
	c.t.Fatalf("no installation has %s: %s%s", tenant, out, errs)
	return "", ""
}

func TestArgumentsOfBackupCommandsOverrideTheConfiguration_I5_O4(t *testing.T) {
	backups := t.TempDir()
	unpack(t, eighth+"ledger.tar.zst", backups)
	name := filepath.Base(onlyFile(t, backups, "*.backup"))
	t.Chdir(backups)

	for _, config := range []string{"not: valid", "backup: {directory: /missing}\nstore: postgres://127.0.0.1:1/none"} {
		pod := container{t, map[string]string{"GRANARY_CONFIG": writeTemp(t, config)}}
		pod.expect(name, "", "backup", "list", ".")
		pod.expect("the backup is restored", "",
			"backup", "restore", name, "--master-key-file", "master-key", "--data", t.TempDir())
	}
}

func TestIdleRunsUntilItIsStopped_H5(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if code := currentVersion(ctx, nil, nil, nil, nil, "idle"); code != 0 || ctx.Err() == nil {
		t.Errorf("it exits with %d; stopped: %v", code, ctx.Err() != nil)
	}
}
