package node_test

import (
	"bytes"
	"encoding/base64"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/internal/s3/s3test"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// bucketEnv is a backupEnv whose servers have a bucket.
type bucketEnv struct {
	*backupEnv
	server *s3test.Server
	client *s3.Client
}

func bucketSettings(t *testing.T, server *s3test.Server) node.BucketConfig {
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte("unchecked"), 0o600); err != nil {
		t.Fatal(err)
	}
	return node.BucketConfig{
		URL:                 server.URL,
		Name:                s3test.Bucket,
		MinBytes:            4096,
		AccessKeyIDFile:     key,
		SecretAccessKeyFile: key,
	}
}

func (env bucketEnv) configureBucket(c *node.Config) { c.Bucket = bucketSettings(env.T, env.server) }

// expectOutput runs the command line as the operator of s.
func (env bucketEnv) expectOutput(s *nodetest.Server, want string, args ...string) {
	env.Helper()
	cliEnv := map[string]string{"GRANARY_SERVER": s.URL, "GRANARY_OPERATOR_TOKEN": s.Operator.Token,
		s3.EnvURL: env.server.URL, s3.EnvAccessKeyID: "test-key", s3.EnvSecretAccessKey: "secret"}
	var out bytes.Buffer
	root := cli.Root(cmdutil.Env{
		Stdout:     &out,
		Stderr:     &out,
		Getenv:     func(name string) string { return cliEnv[name] },
		IsTerminal: func(any) bool { return false },
	})
	root.SetArgs(args)
	if code := cli.Execute(env.Context(), root); code != 0 || !strings.Contains(out.String(), want) {
		env.Fatalf("%v: exit code %d, want %q in: %s", args, code, want, &out)
	}
}

func (env bucketEnv) expectObjects(n int) {
	env.Helper()
	if keys := slices.DeleteFunc(
		s3test.Keys(env, env.client, "sources/"),
		func(k string) bool { return uuid.Validate(path.Base(k)) != nil },
	); len(
		keys,
	) != n {
		env.Fatalf("the bucket has the objects %q, want %d", keys, n)
	}
}

// page returns a web page that is too large for the database, but has little text.
func (env bucketEnv) page(text string) string {
	return "<!doctype html><html><body><p>" + text + "</p><!-- " + base64.StdEncoding.EncodeToString(
		env.large[:6000],
	) + " --></body></html>"
}

func (env bucketEnv) add(s *nodetest.Server, text string) (string, error) {
	res, err := s.Documents.CreateDocument(env.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "farm", MediaType: "text/html"},
		Source: &granaryv1.CreateDocumentRequest_Text{Text: env.page(text)},
	})
	return res.GetDocument().GetName(), err
}

func TestO3_SourcesInABucketFitOutagesBackupsAndCopies(t *testing.T) {
	t.Parallel()
	env := bucketEnv{backupEnv: newBackupEnv(t), server: s3test.Start(t)}
	env.client = s3test.Client(t, env.server.URL, "")
	s := env.start("", env.configureBucket)
	s.CreateKB(t, "farm")
	silo, err := env.add(s, "The silo holds barley.")
	env.must(nil, err)
	s.Settle(t, silo)
	env.expectObjects(1)
	env.expectOutput(s, "1 moved to the database", "cluster", "bucket", "move", "--to", "database")
	env.expectOutput(s, "1 objects deleted", "cluster", "bucket", "sweep", "--now")
	env.expectOutput(s, "1 moved to the bucket", "cluster", "bucket", "move", "--to", "bucket")
	env.expectOutput(s, "the backup is complete", "backup", "create", "s3://granary/backups/monday")
	env.expectOutput(
		s,
		"knowledgeBases/restored",
		"backup",
		"restore",
		"s3://granary/backups/monday",
		"--kb",
		"farm",
		"--as",
		"restored",
		"--json",
	)
	env.expectObjects(2)

	env.server.SetHook(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodGet && uuid.Validate(path.Base(r.URL.Path)) == nil {
			s3test.Fail(http.StatusForbidden, "AccessDenied")(out, r, next)
			return
		}
		next.ServeHTTP(out, r)
	})
	waiting, err := env.add(s, "The barn holds hay.")
	env.must(nil, err)
	nodetest.Await(t, "the document waits for the bucket", func() bool {
		res, err := s.Documents.GetDocument(t.Context(), &granaryv1.GetDocumentRequest{Name: waiting})
		return err == nil && res.GetDocument().GetError().GetReason() == "BUCKET_UNAVAILABLE" &&
			!nodetest.Terminal(res.GetDocument().GetState())
	})
	env.server.SetHook(s3test.Fail(http.StatusForbidden, "AccessDenied"))
	if _, err := env.add(
		s,
		"The mill grinds rye.",
	); reason(t, err) != "BUCKET_UNAVAILABLE" ||
		!nodetest.Finds(t, s.Clients, "farm", "barley", silo) {
		t.Errorf("during an outage, the search found nothing, or the upload ended with: %v", err)
	}
	env.expectOutput(s, "unavailable: ", "cluster", "bucket", "status")
	s.Stop()
	env.server.SetHook(nil)

	copied := filepath.Join(t.TempDir(), "copy")
	env.must(nil, os.CopyFS(copied, os.DirFS(s.Data)))
	s = env.start(copied, env.configureBucket)
	if got := string(env.download(s.Clients, silo, 1)); got != env.page("The silo holds barley.") {
		t.Errorf("the copy downloads %.80q", got)
	}
	env.expectOutput(s, "inherited:  4", "cluster", "bucket", "status") // with the failed upload
	env.expectOutput(s, "4 objects adopted", "cluster", "bucket", "adopt", "--yes")
	env.must(s.Documents.DeleteDocument(t.Context(), &granaryv1.DeleteDocumentRequest{Name: silo}))
	env.awaitReceipts(s.Clients, 1)
	env.expectObjects(2)
}
