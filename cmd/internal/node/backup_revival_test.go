package node_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/s3/s3test"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/backup"
)

const millName = "knowledgeBases/farm/documents/mill"

func (env *backupEnv) startWithMill(edit ...func(*node.Config)) *nodetest.Server {
	s := env.start("", edit...)
	s.CreateKB(env, "farm")
	env.must(s.Documents.CreateDocument(env.Context(), &v1.CreateDocumentRequest{
		Spec:   &v1.DocumentSpec{KnowledgeBase: "farm", DocumentId: "mill"},
		Source: &v1.CreateDocumentRequest_Text{Text: "The mill grinds the grain."},
	}))
	s.Settle(env, millName)
	return s
}

// expectRestore runs a full restore, and looks for a text in its output.
func (env *backupEnv) expectRestore(want string, args ...string) {
	env.Helper()
	out := env.run(nil, append([]string{"restore", "--master-key-file", env.masterKey}, args...)...)
	if !strings.Contains(out, want) {
		env.Errorf("the restore does not say %q: %s", want, out)
	}
}

// expectReminder checks that resuming and doctor both warn with a text, or for "" that neither warns.
func (env *backupEnv) expectReminder(s *nodetest.Server, text string) {
	env.Helper()
	warnings := ok(s.Operator.Cluster.ResumeCluster(env.Context(), &v1.ResumeClusterRequest{}))(env).GetWarnings()
	if got := strings.Join(warnings, ""); !strings.Contains(got, text) || text == "" && got != "" {
		env.Errorf("resuming warns %q, want %q", got, text)
	}

	finding := "warning restore " + text
	if text == "" {
		finding = "ok restore no restore"
	}
	expectFindings(env.T, runDoctor(env.T, s), finding)
}

func TestAFullRestoreWarnsOfWhatComesBackUntilTheOperatorDecides_M4(t *testing.T) {
	t.Parallel()
	const summary = "1 API key, 1 document"
	env, ctx := newBackupEnv(t), t.Context()
	s := env.startWithMill()
	key := ok(s.Access.CreateApiKey(ctx, &v1.CreateApiKeyRequest{Grants: []*v1.AccessGrant{{Role: "viewer"}}}))(t)
	file := env.create(s)
	beside := func(name string) string { return filepath.Join(filepath.Dir(file), name) }
	env.expectRestore("no newer ledger", file, "--dry-run")

	// Additions are lost, but are no reason to warn.
	s.Settle(t, s.AddText(t, "farm", "silo", "The silo is full.").GetName())
	env.run(s, "create", "--ledger", beside("z.ledger"))
	data := t.TempDir()
	env.expectRestore("nothing that was erased", file, "--data", data)
	env.expectReminder(env.start(data), "")

	env.must(s.Documents.DeleteDocument(ctx, &v1.DeleteDocumentRequest{Name: millName}))
	env.must(s.Access.RevokeApiKey(ctx, &v1.RevokeApiKeyRequest{Name: key.GetApiKey().GetName()}))
	ledger := beside("a.ledger")
	env.run(s, "create", "--ledger", ledger)
	env.expectRestore("no newer ledger", file, "--dry-run", "--ledger", "none")
	env.run(env.start(""), "create", beside("other-store.backup"))
	env.expectFailure(nil, "another store",
		"restore", file, "--dry-run", "--master-key-file", env.masterKey, "--ledger", beside("other-store.backup"))

	for flag, target := range map[string]string{"--data": t.TempDir(), "--store": pg.EmptyDatabase(t)} {
		env.expectRestore("comes back: tenants/dev/"+millName, file, flag, target)
		s := env.start(target)
		env.expectReminder(s, summary)

		// A dry run, an outdated ledger and the restored server's own backup decide nothing.
		env.run(s, "replay", ledger)
		env.run(s, "replay", beside("z.ledger"), "--yes")
		env.run(s, "replay", env.create(s), "--yes")
		env.expectReminder(s, summary)
		env.must(s.Documents.GetDocument(ctx, &v1.GetDocumentRequest{Name: millName}))

		env.run(s, "replay", ledger, "--yes")
		env.expectReminder(s, "")
	}

	// A damaged ledger does not prevent the recovery, and the older one does not give the all-clear.
	env.must(nil, os.Truncate(ledger, 1000))
	data = t.TempDir()
	env.expectRestore("cannot compare", file, "--data", data)
	s = env.start(data)
	env.expectReminder(s, "could not be compared")
	env.must(s.Operator.Cluster.ResumeCluster(ctx, &v1.ResumeClusterRequest{KeepRestored: true}))
	env.expectReminder(s, "")
	env.must(s.Documents.GetDocument(ctx, &v1.GetDocumentRequest{Name: millName}))
}

func TestARestoreFindsTheScheduledLedgerInABucketWithItsOwnVariables_O1(t *testing.T) {
	const folder = "s3://" + s3test.Bucket + "/backups/"
	env, store, variables := newBackupEnv(t), s3test.Start(t), backup.OwnVariables()
	t.Setenv(variables.URL, store.URL)
	t.Setenv(variables.AccessKeyID, "test-key")
	t.Setenv(variables.SecretAccessKey, "secret")

	s := env.startWithMill(func(c *node.Config) {
		c.Backup = node.BackupConfig{Directory: folder, LedgerEvery: time.Second}
	})
	var location string
	nodetest.Await(t, "a backup has the document", func() bool {
		out, code := env.try(s, "run") // the first scheduled backup may still be running
		location = regexp.MustCompile(`s3://\S+`).FindString(out)
		return code == 0
	})
	env.must(s.Documents.DeleteDocument(t.Context(), &v1.DeleteDocumentRequest{Name: millName}))

	// The second ledger from now on was begun after the deletion.
	client, seen := s3test.Client(t, store.URL, "backups"), make(map[string]bool)
	nodetest.Await(t, "the ledger is replaced twice", func() bool {
		isBackup := func(key string) bool { return !strings.HasSuffix(key, ".ledger") }
		if ledgers := slices.DeleteFunc(s3test.Keys(t, client, ""), isBackup); len(ledgers) == 1 {
			seen[ledgers[0]] = true
		}
		return len(seen) >= 3
	})
	s.Stop()

	var out bytes.Buffer
	root := cli.Root(cmdutil.Env{Stdout: &out, Stderr: &out, Getenv: os.Getenv})
	root.SetArgs([]string{"backup", "restore", location, "--dry-run", "--master-key-file", env.masterKey})
	if code := cli.Execute(t.Context(), root); code != 0 || !strings.Contains(out.String(), millName) {
		t.Errorf("exit code %d: %s", code, &out)
	}

	// A server without backups in a bucket ignores the variables.
	expectFindings(t, runDoctor(t, env.start("")), "ok bucket not configured")
}

func TestAnUnsupportedURLDoesNotBecomeAFolder_O1(t *testing.T) {
	t.Parallel()
	env := newBackupEnv(t)
	if out, code := env.try(env.start(""), "create", "gs://b/c"); code == 0 || !strings.Contains(out, "not supported") {
		t.Errorf("exit code %d: %s", code, out)
	}
}

func TestARestoreKeepsADeniedGroupThatIsNewerThanTheBackup_M7(t *testing.T) {
	t.Parallel()
	env, ctx := newBackupEnv(t), t.Context()
	s := env.startWithMill()
	file := env.create(s)
	env.must(s.Groups.SetGroup(ctx, &v1.SetGroupRequest{Group: "rivals", Members: []string{"user:u1"}}))
	env.must(s.Documents.UpdateDocument(ctx, &v1.UpdateDocumentRequest{
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
		Document:   &v1.Document{Name: millName, Access: inlineRule([]string{"group:rivals"}, []string{"everyone"})},
	}))

	env.run(s, "restore", file, "--tenant", "dev", "--as", "copy", "--master-key-file", env.masterKey)
	for user, want := range map[string]int{"u1": 0, "u2": 1} {
		reader := mint(t, s.URL, env.admin(s, "copy"), &v1.TokenScope{KnowledgeBases: []string{"farm"}, User: user})
		found := ok(reader.Search.Search(ctx, &v1.SearchRequest{KnowledgeBase: "farm", Query: "mill"}))(t)
		if len(found.GetHits()) != want {
			t.Errorf("%s finds %v", user, found.GetHits())
		}
	}

	env.expectFailure(s, "rivals",
		"restore", file, "--kb", "farm", "--as", "other/farm", "--master-key-file", env.masterKey)
}
