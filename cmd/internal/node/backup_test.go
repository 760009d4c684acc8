package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
)

// createUnderWrites takes a backup while documents are added to a new knowledge base. It returns those that
// were acknowledged before the backup began.
func (env *backupEnv) createUnderWrites(s *nodetest.Server, kb string) (path string, acknowledged []string) {
	s.CreateKB(env, kb)
	for i := range 3 {
		acknowledged = append(acknowledged, s.AddText(env, kb, "early", fmt.Sprint("Early document ", i)).GetName())
	}
	ctx, stop := context.WithCancel(env.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; i < 20 && ctx.Err() == nil; i++ {
			_, err := s.Documents.CreateDocument(env.Context(), &granaryv1.CreateDocumentRequest{
				Spec:   &granaryv1.DocumentSpec{KnowledgeBase: kb},
				Source: &granaryv1.CreateDocumentRequest_Text{Text: fmt.Sprint("Concurrent document ", i)},
			})
			if err != nil {
				env.Errorf("a write during the backup: %v", err)
			}
		}
	})
	defer writer.Wait()
	defer stop()
	return env.create(s), acknowledged
}

func TestO1_BackupUnderWritesRestoresIntoEitherStore(t *testing.T) {
	t.Parallel()
	env := newBackupEnv(t)
	s := env.start("")
	env.populate(s)
	want, embedded := env.observe(s.Clients, "farm"), env.embedded.Load()
	s.Restart() // saves the index
	for i, target := range [][]string{{"--data", t.TempDir()}, {"--store", pg.EmptyDatabase(t)}, {"--data", filepath.Join(t.TempDir(), "new")}} {
		kb := fmt.Sprint("busy", i)
		path, acknowledged := env.createUnderWrites(s, kb)
		s.Stop()
		if data, err := os.ReadFile(path); err != nil || bytes.Contains(data, []byte("Grain is kept")) ||
			bytes.Contains(data, env.large[:32]) {
			t.Fatalf("the backup has plaintext, or cannot be read: %v", err)
		}
		if out := env.run(nil, "verify", path); !strings.Contains(out, kb+",farm") {
			t.Errorf("verify does not list the knowledge bases: %s", out)
		}
		env.run(nil, append([]string{"restore", path, "--master-key-file", env.masterKey}, target...)...)

		s = env.start(target[1])
		env.expectSame(nodetest.Dial(t, s.URL, env.apiKey), "farm", want)
		for _, name := range acknowledged {
			if d := s.Settle(t, name); d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
				t.Errorf("%v: %v", target[0], d)
			}
		}
		env.awaitReceipts(s.Clients, 1)
		env.expectAuditVerifies(s.Clients)
		hooks, err := s.Webhooks.ListWebhooks(t.Context(), &granaryv1.ListWebhooksRequest{})
		if env.must(nil, err); len(hooks.GetWebhooks()) != 1 ||
			!slices.Contains(healthReasons(t, s), "CLUSTER_PAUSED") {
			t.Errorf("%v: webhooks %v, health %v", target[0], hooks, healthReasons(t, s))
		}
	}
	if again := env.embedded.Load() - embedded; again != 0 || embedded == 0 {
		t.Errorf("%d of %d chunks were embedded again", again, embedded)
	}
}

func TestO1_BadBackupKeyOrTargetIsRefusedAndChangesNothing(t *testing.T) {
	t.Parallel()
	env := newBackupEnv(t)
	s := env.start("")
	s.CreateKB(t, "farm")
	path := env.create(s)
	data, err := os.ReadFile(path)
	env.must(nil, err)
	flipped := slices.Clone(data)
	flipped[len(data)/2] ^= 1
	forged := env.rewrite(path, func(table string, row []any) {
		if table == "accesses" {
			row[5] = "somebody else"
		}
	})
	dir, url := filepath.Join(t.TempDir(), "new"), pg.EmptyDatabase(t)
	for want, args := range map[string][]string{
		"BACKUP_INVALID: the file is truncated":              {env.writeFile(data[:len(data)-1]), "--master-key-file", env.masterKey},
		"BACKUP_INVALID: the file is":                        {env.writeFile(flipped), "--master-key-file", env.masterKey},
		"BACKUP_INVALID: the file was altered: its signatur": {forged, "--master-key-file", env.masterKey},
		"BACKUP_INVALID: the file is not a Granary backup":   {env.masterKey, "--master-key-file", env.masterKey},
		"MASTER_KEY_MISSING: wrong master key":               {path, "--master-key-file", env.newMasterKey()},
	} {
		env.expectFailure(nil, want, append([]string{"verify"}, args...)...)
		for _, target := range [][]string{{"--data", dir}, {"--store", url}, {"--kb", "farm", "--as", "copy"}} {
			env.expectFailure(s, want, slices.Concat([]string{"restore"}, args, target)...)
		}
	}
	conn, err := pgx.Connect(t.Context(), url)
	env.must(nil, err)
	defer conn.Close(t.Context())
	var tables int
	env.must(
		nil,
		conn.QueryRow(t.Context(), `SELECT count(*) FROM pg_tables WHERE schemaname = 'public'`).Scan(&tables),
	)
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) || tables != 0 {
		t.Errorf("refused restores left %d tables, and the directory: %v", tables, err)
	}

	restore := []string{"restore", path, "--master-key-file", env.masterKey}
	env.expectFailure(nil, "TARGET_NOT_EMPTY", append(restore, "--data", s.Data)...)
	env.expectFailure(nil, "TARGET_NOT_EMPTY", append(restore, "--data", filepath.Dir(path))...)
	env.must(conn.Exec(t.Context(), `CREATE TABLE orders ()`))
	env.expectFailure(nil, "TARGET_NOT_EMPTY", append(restore, "--store", url)...)
	env.must(conn.Exec(t.Context(), `DROP TABLE orders`))

	// A server does not start an empty database beside an embedded store, and leaves it fit for the restore.
	s.Stop()
	cfg := node.Config{
		Dev:     true,
		Data:    s.Data,
		Listen:  "127.0.0.1:0",
		Store:   node.Secret(url),
		Metrics: node.MetricsConfig{Listen: "none"},
		Cluster: node.ClusterConfig{Gossip: nodetest.FreeAddr(t), Actors: nodetest.FreeAddr(t)},
	}
	env.configure(&cfg)
	completed, err := cfg.Complete()
	env.must(nil, err)
	if _, err := node.Start(
		t.Context(),
		completed,
		io.Discard,
	); err == nil || !strings.Contains(err.Error(), "granary.db") ||
		!strings.Contains(err.Error(), "granary backup restore") {
		t.Fatalf("store beside an embedded store: %v", err)
	}
	env.run(nil, append(restore, "--store", url)...)
	env.expectFailure(nil, "TARGET_NOT_EMPTY", append(restore, "--store", url)...)
	migrated := env.start(url, func(c *node.Config) { c.Data = s.Data })
	env.must(migrated.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: "farm"}))
	if !migrated.Logged("embedded store that is ignored") {
		t.Error("the log does not mention the leftover embedded store")
	}
}

func TestO1_KnowledgeBaseAndTenantRestoreIntoARunningServer(t *testing.T) {
	t.Parallel()
	env, ctx := newBackupEnv(t), t.Context()
	s := env.start("")
	env.populate(s)
	want, embedded := env.observe(s.Clients, "farm"), env.embedded.Load()
	s.Restart() // saves the index
	path := env.create(s)

	env.expectFailure(s, "KNOWLEDGE_BASE_EXISTS", "restore", path, "--kb", "farm")
	env.expectFailure(s, "TENANT_EXISTS", "restore", path, "--tenant", "dev")
	env.expectFailure(s, "KNOWLEDGE_BASE_NOT_FOUND", "restore", path, "--kb", "barn")
	env.expectFailure(s, "TENANT_NOT_FOUND", "restore", path, "--tenant", "acme")
	// A value that does not decrypt stops the restore halfway. What it wrote is erased.
	env.expectFailure(s, "BACKUP_INVALID", "restore", env.rewrite(path, func(table string, row []any) {
		if table == "vectors" {
			row[len(row)-1] = append(slices.Clone(row[len(row)-1].([]byte)), 0)
		}
	}), "--kb", "farm", "--as", "copy")
	if _, err := s.KBs.GetKnowledgeBase(ctx, &granaryv1.GetKnowledgeBaseRequest{Name: "copy"}); err == nil {
		t.Error("a partly restored knowledge base is visible")
	}
	env.run(s, "restore", path, "--tenant", "dev", "--kb", "farm", "--as", "copy")

	// The copy shares nothing with the original, and the original returns under its own name.
	env.must(s.KBs.DeleteKnowledgeBase(ctx, &granaryv1.DeleteKnowledgeBaseRequest{Name: "farm"}))
	env.awaitReceipts(s.Clients, 3)
	env.expectSame(s.Clients, "copy", want)
	env.must(s.Files.DeleteFile(ctx, &granaryv1.DeleteFileRequest{Name: env.file}))
	if got := env.observe(s.Clients, "copy"); strings.Contains(got, "sacks") {
		t.Errorf("a restored document outlives its file:\n%s", got)
	}
	env.awaitReceipts(s.Clients, 5)
	env.run(s, "restore", path, "--kb", "farm", "--bring-back", env.file)
	s.Restart()
	env.expectSame(s.Clients, "farm", want)
	s.Settle(t, s.AddText(t, "farm", "new", "A write after the restore.").GetName())
	env.expectAuditVerifies(s.Clients)

	env.expectFailure(s, "MASTER_KEY_MISSING", "restore", path, "--kb", "farm", "--as", "acme/farm")
	if out := env.run(
		s,
		"restore",
		path,
		"--tenant",
		"dev",
		"--as",
		"acme",
		"--master-key-file",
		env.masterKey,
		"--bring-back",
		"*",
	); !strings.Contains(
		out,
		"API keys not restored: 1",
	) {
		t.Errorf("no warning about the API key: %s", out)
	}
	acme := env.admin(s, "acme")
	env.expectSame(acme, "farm", want)
	roles, err := acme.Access.ListRoleBindings(ctx, &granaryv1.ListRoleBindingsRequest{})
	env.must(nil, err)
	hooks, err := acme.Webhooks.ListWebhooks(ctx, &granaryv1.ListWebhooksRequest{})
	env.must(nil, err)
	usage, err := acme.Tenants.GetUsage(ctx, &granaryv1.GetUsageRequest{})
	env.must(nil, err)
	counted := slices.ContainsFunc(usage.GetUsage().GetQuotas(), func(q *granaryv1.Quota) bool {
		return q.GetUsed() > int64(len(env.large))
	})
	if len(roles.GetBindings()) != 1 || len(hooks.GetWebhooks()) != 1 || !hooks.GetWebhooks()[0].GetDisabled() ||
		!counted {
		t.Errorf("the restored tenant has %v, %v and %v", roles, hooks, usage)
	}

	// An erased tenant returns under its own name, with its API keys.
	env.must(s.Operator.Admin.DeleteTenant(ctx, &granaryv1.DeleteTenantRequest{
		Name:        "dev",
		UndeleteFor: durationpb.New(0),
	}))
	nodetest.Await(t, "the tenant is erased, although it has a file", func() bool { return s.Logged("tenant erased") })
	env.run(s, "restore", path, "--tenant", "dev")
	s.Restart()
	env.expectSame(nodetest.Dial(t, s.URL, env.apiKey), "farm", want)
	if again := env.embedded.Load() - embedded; again != 0 {
		t.Errorf("%d chunks were embedded again", again)
	}
}

func TestO1_TenantRestoresIntoAnotherClusterWithItsVectorsInQdrant(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	env := newBackupEnv(t)
	s := env.start(
		"",
		withQdrant(qdranttest.New(t, "").Addr()),
		func(c *node.Config) { c.Qdrant.Timeout = time.Minute },
	)
	env.populate(s)
	want, path, key := env.observe(s.Clients, "farm"), env.create(s), env.masterKey
	s.Stop()

	env.masterKey = env.newMasterKey()
	qdrant := qdranttest.New(t, "")
	c := nodetest.StartCluster(t, pg.Database(t), 2, env.configure, withQdrant(qdrant.Addr()), func(c *node.Config) {
		c.Qdrant.Timeout = time.Minute
	})
	env.expectFailure(c.Nodes[0].Server, "MASTER_KEY_MISSING", "restore", path, "--tenant", "dev")
	env.run(c.Nodes[0].Server, "restore", path, "--tenant", "dev", "--master-key-file", key)
	remote := c.KBs(c.Nodes[1], "dev", "copy", 1)[0]
	env.run(c.Nodes[0].Server, "restore", path, "--kb", "farm", "--as", remote, "--master-key-file", key)
	env.expectSame(c.Nodes[1].Clients, "farm", want)
	env.expectSame(c.Nodes[0].Clients, remote, want)
	if qdrant.Points() == 0 {
		t.Error("Qdrant has no vectors")
	}
}

func TestO1_ScheduledBackupRestoresWithTheKeyInTheDataDirectory(t *testing.T) {
	t.Parallel()
	env, backups, target := newBackupEnv(t), t.TempDir(), t.TempDir()
	s := nodetest.Start(t, func(c *node.Config) { c.Backup.Directory = backups })
	nodetest.Await(t, "the metric shows a backup", func() bool {
		return s.Metrics(t).Sum("granary_backup_size_bytes") > 0
	})
	files, err := filepath.Glob(filepath.Join(backups, "*.backup"))
	if env.must(nil, err); len(files) != 1 || s.Metrics(t).Sum("granary_backup_age_seconds") > time.Hour.Seconds() {
		t.Fatalf("backups: %v", files)
	}
	env.run(nil, "restore", files[0], "--master-key-file", filepath.Join(s.Data, "master-key"), "--data", target)
	nodetest.Start(t, func(c *node.Config) { c.Data = target })
}

func TestARestoreKeepsErasuresAndRevocations_M4(t *testing.T) {
	t.Parallel()
	env, ctx := newBackupEnv(t), t.Context()
	s := env.start("")
	env.populate(s)
	const docs = "knowledgeBases/farm/documents/"
	setRule := func(id string, rule *granaryv1.AccessRule) {
		env.must(s.Documents.UpdateDocument(ctx, &granaryv1.UpdateDocumentRequest{
			Document:   &granaryv1.Document{Name: docs + id, Access: rule},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
		}))
	}
	env.must(s.Groups.SetGroup(ctx, &granaryv1.SetGroupRequest{Group: "temps", Members: []string{"user:u1"}}))
	setRule("large", &granaryv1.AccessRule{
		Allow: []*granaryv1.AllowList{{Principals: []string{kb.Everyone}}},
		Deny:  []string{"group:temps"},
	})
	path := env.create(s)
	env.must(s.Documents.DeleteDocument(ctx, &granaryv1.DeleteDocumentRequest{Name: docs + "mill"}))
	env.must(s.Files.DeleteFile(ctx, &granaryv1.DeleteFileRequest{Name: env.file}))
	env.must(s.Access.RemoveRoleBinding(ctx, &granaryv1.RemoveRoleBindingRequest{Subject: "bob"}))
	setRule("silo", &granaryv1.AccessRule{Allow: []*granaryv1.AllowList{{Principals: []string{"user:ada"}}}})
	env.awaitReceipts(s.Clients, 4)
	expect := func(c *nodetest.Clients, base, want string) {
		t.Helper()
		var got []string
		for _, d := range ok(c.Documents.ListDocuments(ctx, &granaryv1.ListDocumentsRequest{Parent: base}))(t).GetDocuments() {
			if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_DELETING {
				got = append(got, d.GetDisplayName())
			}
		}
		if slices.Sort(got); strings.Join(got, " ") != want {
			t.Errorf("%s shows %q, want %s", base, got, want)
		}
	}
	viewer := nodetest.Dial(t, s.URL, env.apiKey)
	out := env.run(s, "restore", path, "--kb", "farm", "--as", "copy")
	if !strings.Contains(out, docs+"mill") || !strings.Contains(out, docs+"silo/access") ||
		!strings.Contains(out, env.file) {
		t.Errorf("the restore does not list what it withheld: %s", out)
	}
	expect(s.Clients, "copy", "large silo tractor")
	expect(viewer, "copy", "large tractor")
	env.awaitReceipts(s.Clients, 6) // the copy erases what it withheld

	env.must(s.KBs.DeleteKnowledgeBase(ctx, &granaryv1.DeleteKnowledgeBaseRequest{Name: "farm"}))
	env.awaitReceipts(s.Clients, 7)
	env.run(s, "restore", path, "--kb", "farm", "--as", "second", "--bring-back", docs+"mill")
	expect(s.Clients, "second", "large mill silo tractor")
	env.run(s, "restore", path, "--tenant", "dev", "--as", "acme", "--master-key-file", env.masterKey)
	acme := env.admin(s, "acme")
	bases := ok(acme.KBs.ListKnowledgeBases(ctx, &granaryv1.ListKnowledgeBasesRequest{}))(t)
	roles := ok(acme.Access.ListRoleBindings(ctx, &granaryv1.ListRoleBindingsRequest{}))(t)
	if len(bases.GetKnowledgeBases())+len(roles.GetBindings()) > 0 {
		t.Errorf("the restored tenant has %v and %v", bases, roles)
	}

	env.must(s.Groups.DeleteGroup(ctx, &granaryv1.DeleteGroupRequest{Group: "temps"}))
	env.expectFailure(s, "GROUP_NOT_FOUND", "restore", path, "--kb", "farm")
}
