package node_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/sealed"
)

// backupEnv is a set of servers with the same keys and embedding service, and what was stored in the first.
type backupEnv struct {
	*testing.T
	masterKey, signingKey string // files
	embedding             string
	port                  uint16       // of that service, which also stands in for a webhook endpoint
	embedded              atomic.Int64 // chunks of the documents of populate
	apiKey, file          string
	large                 []byte // a source of several parts
}

func newBackupEnv(t *testing.T) *backupEnv {
	env := &backupEnv{
		T:          t,
		signingKey: filepath.Join(t.TempDir(), "signing.key"),
		large:      make([]byte, backup.BlobPartSize+99_999),
	}
	env.masterKey = env.newMasterKey()
	_, _ = rand.NewChaCha8([32]byte{}).Read(env.large)
	service := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		var request struct{ Input []string }
		if json.NewDecoder(r.Body).Decode(&request) != nil {
			return
		}
		items := make([]string, len(request.Input))
		for i, text := range request.Input {
			if strings.Contains(text, "farm:") {
				env.embedded.Add(1)
			}
			sum := crc32.ChecksumIEEE([]byte(text))
			items[i] = fmt.Sprintf(`{"index":%d,"embedding":[%d,%d,99]}`, i, sum%97, sum%89)
		}
		_, _ = fmt.Fprintf(out, `{"data":[%s]}`, strings.Join(items, ","))
	}))
	t.Cleanup(service.Close)
	env.embedding, env.port = service.URL+"/v1", service.Listener.Addr().(*net.TCPAddr).AddrPort().Port()
	return env
}

func (env *backupEnv) must(_ any, err error) {
	env.Helper()
	if err != nil {
		env.Fatal(err)
	}
}

func (env *backupEnv) writeFile(data []byte) string {
	path := filepath.Join(env.TempDir(), "file")
	env.must(nil, os.WriteFile(path, data, 0o600))
	return path
}

func (env *backupEnv) newMasterKey() string {
	key, err := sealed.NewMasterKey()
	env.must(nil, err)
	return env.writeFile(key)
}

func (env *backupEnv) configure(c *node.Config) {
	c.Encryption.MasterKeyFile, c.Auth.KeyFile = env.masterKey, env.signingKey
	c.Fetch.Ports = []uint16{env.port}
	c.Embedding = node.EmbedderConfig{Provider: "openai", URL: env.embedding, Model: "m", Dims: 3, Timeout: time.Minute}
}

// start runs a server on a data directory or a database URL, or on a new store for "".
func (env *backupEnv) start(store string, edit ...func(*node.Config)) *nodetest.Server {
	env.Helper()
	return nodetest.Start(env.T, append([]func(*node.Config){env.configure, func(c *node.Config) {
		if strings.HasPrefix(store, "postgres:") {
			c.Store = node.Secret(store)
			c.Cluster = node.ClusterConfig{
				Gossip: nodetest.FreeAddr(env),
				Actors: nodetest.FreeAddr(env),
				Lease:  nodetest.Lease,
			}
		} else if store != "" {
			c.Data = store
		}
	}}, edit...)...)
}

func (env *backupEnv) admin(s *nodetest.Server, tenant string) *nodetest.Clients {
	authority, err := auth.Open(env.signingKey)
	env.must(nil, err)
	token, err := authority.Issue(auth.Grant{Tenant: tenant, Subject: "ada", Roles: []string{"admin"}})
	env.must(nil, err)
	return nodetest.Dial(env, s.URL, token.Reveal())
}

// try runs granary backup, as the operator of s if that is not nil.
func (env *backupEnv) try(s *nodetest.Server, args ...string) (output string, code int) {
	cliEnv := make(map[string]string)
	if s != nil {
		cliEnv["GRANARY_SERVER"], cliEnv["GRANARY_OPERATOR_TOKEN"] = s.URL, s.Operator.Token
	}
	var out bytes.Buffer
	root := cli.Root(cmdutil.Env{Stdout: &out, Stderr: &out, Getenv: func(name string) string { return cliEnv[name] },
		IsTerminal: func(stream any) bool { return stream == &out }})
	root.SetArgs(append([]string{"backup"}, args...))
	code = cli.Execute(env.Context(), root)
	return out.String(), code
}

func (env *backupEnv) run(s *nodetest.Server, args ...string) string {
	env.Helper()
	out, code := env.try(s, args...)
	if code != 0 {
		env.Fatalf("backup %v: exit code %d: %s", args, code, out)
	}
	return out
}

func (env *backupEnv) expectFailure(s *nodetest.Server, want string, args ...string) {
	env.Helper()
	if out, code := env.try(s, args...); code == 0 || !strings.Contains(out, want) {
		env.Errorf("backup %v: exit code %d without %q: %s", args, code, want, out)
	}
}

func (env *backupEnv) create(s *nodetest.Server) string {
	env.Helper()
	path := filepath.Join(env.TempDir(), "granary.backup")
	if out := env.run(s, "create", path); !strings.Contains(out, "backing up [") {
		env.Errorf("no progress bar on a terminal: %q", out)
	}
	return path
}

// populate gives the tenant dev a knowledge base farm in a workspace, with a previous version, an erased
// document, a document from a file and a large source; an API key, a role and a webhook.
func (env *backupEnv) populate(s *nodetest.Server) {
	ctx := env.Context()
	env.must(s.Access.CreateWorkspace(ctx, &granaryv1.CreateWorkspaceRequest{WorkspaceId: "fields"}))
	env.must(s.KBs.CreateKnowledgeBase(ctx, &granaryv1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: "farm",
		Workspace:       "fields",
		KeepVersions:    durationpb.New(24 * time.Hour),
	}))
	add := func(id string, request *granaryv1.CreateDocumentRequest) string {
		request.Spec = &granaryv1.DocumentSpec{KnowledgeBase: "farm", DocumentId: id, DisplayName: id}
		r, err := s.Documents.CreateDocument(ctx, request)
		env.must(nil, err)
		return s.Settle(env, r.GetDocument().GetName()).GetName()
	}
	text := func(text string) *granaryv1.CreateDocumentRequest {
		return &granaryv1.CreateDocumentRequest{Source: &granaryv1.CreateDocumentRequest_Text{Text: "farm: " + text}}
	}
	add("silo", text("The first silo was wooden."))
	for _, id := range []string{"silo", "mill", "tractor"} {
		add(id, text(farm[id]))
	}
	add("large", &granaryv1.CreateDocumentRequest{Source: &granaryv1.CreateDocumentRequest_Data{Data: env.large}})
	env.file = uploadFile(
		env.T,
		s.Clients,
		[]byte("farm: Flour is sold in sacks."),
		&granaryv1.FileSpec{DisplayName: "sacks.txt"},
	).GetName()
	add("", &granaryv1.CreateDocumentRequest{Source: &granaryv1.CreateDocumentRequest_File{File: env.file}})
	env.must(s.Documents.DeleteDocument(ctx, &granaryv1.DeleteDocumentRequest{Name: add("old", text("Old flour."))}))
	env.awaitReceipts(s.Clients, 1)
	key, err := s.Access.CreateApiKey(
		ctx,
		&granaryv1.CreateApiKeyRequest{Grants: []*granaryv1.AccessGrant{{Role: "viewer"}}},
	)
	env.must(nil, err)
	env.apiKey = key.GetSecret()
	env.must(s.Access.SetRoleBinding(ctx, &granaryv1.SetRoleBindingRequest{Binding: &granaryv1.RoleBinding{
		Subject: "bob",
		Grant:   &granaryv1.AccessGrant{Role: "editor"},
	}}))
	env.must(s.Webhooks.CreateWebhook(ctx, &granaryv1.CreateWebhookRequest{Webhook: &granaryv1.Webhook{
		Url:            env.embedding,
		KnowledgeBases: []string{"unused"},
	}}))
	env.must(s.Operator.Keys.RotateKey(ctx, &granaryv1.RotateKeyRequest{Tenant: "dev"}))
	env.must(s.Audit.GetCheckpoint(ctx, &granaryv1.GetCheckpointRequest{Refresh: true}))
}

func (env *backupEnv) awaitReceipts(c *nodetest.Clients, n int) {
	env.Helper()
	nodetest.Await(env, "the erasures have their receipts", func() bool {
		r, err := c.Erasures.ListErasureReceipts(env.Context(), &granaryv1.ListErasureReceiptsRequest{})
		return err == nil && len(r.GetReceipts()) >= n
	})
}

// observe describes a copy of the knowledge base farm: search results, documents and sources.
func (env *backupEnv) observe(c *nodetest.Clients, kb string) string {
	env.Helper()
	var out strings.Builder
	for _, query := range []string{"flour", "grain in a silo", "tyres of the tractor"} {
		r, err := c.Search.Search(env.Context(), &granaryv1.SearchRequest{KnowledgeBase: kb, Query: query})
		if env.must(nil, err); len(r.GetHits()) == 0 || r.GetFallbackUsed() != "" {
			env.Fatalf("search for %q: %v", query, r)
		}
		for _, h := range r.GetHits() {
			fmt.Fprintf(&out, "%s: %.4f %.40q\n", query, h.GetScore(), h.GetText())
		}
	}
	list, err := c.Documents.ListDocuments(env.Context(), &granaryv1.ListDocumentsRequest{Parent: kb})
	env.must(nil, err)
	for _, d := range list.GetDocuments() {
		for version := range d.GetVersion() {
			fmt.Fprintln(
				&out,
				d.GetDisplayName(),
				d.GetState(),
				d.GetUpdateTime().AsTime(),
				crc32.ChecksumIEEE(env.download(c, d.GetName(), version+1)),
			)
		}
	}
	return out.String()
}

func (env *backupEnv) download(c *nodetest.Clients, name string, version int64) (data []byte) {
	env.Helper()
	stream, err := c.Documents.DownloadDocument(
		env.Context(),
		&granaryv1.DownloadDocumentRequest{Name: name, Version: version},
	)
	env.must(nil, err)
	defer stream.Close()
	for {
		part, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return data
		}
		env.must(nil, err)
		data = append(data, part.GetData()...)
	}
}

func (env *backupEnv) expectSame(c *nodetest.Clients, kb, want string) {
	env.Helper()
	if got := env.observe(c, kb); got != want {
		env.Errorf("%s differs from the original:\n%s\nwant:\n%s", kb, got, want)
	}
}

func (env *backupEnv) expectAuditVerifies(c *nodetest.Clients) {
	env.Helper()
	stream, err := c.Audit.VerifyAudit(env.Context(), &granaryv1.VerifyAuditRequest{})
	env.must(nil, err)
	defer stream.Close()
	for {
		r, err := stream.Receive()
		if env.must(nil, err); r.GetReport() != nil {
			if len(r.GetReport().GetProblems()) > 0 || r.GetReport().GetEvents() == 0 {
				env.Errorf("audit: %v", r.GetReport())
			}
			return
		}
	}
}

// rewrite returns a copy of a backup with valid checksums, in which edit has changed rows.
func (env *backupEnv) rewrite(path string, edit func(table string, row []any)) string {
	data, err := os.ReadFile(path)
	env.must(nil, err)
	r, err := backup.NewReader(bytes.NewReader(data))
	env.must(nil, err)
	var out bytes.Buffer
	writer, err := backup.NewWriter(&out, r.Header)
	env.must(nil, err)
	for r.NextTable() {
		env.must(nil, writer.StartTable(r.Table()))
		for r.Next() {
			row := append([]any(nil), r.Values()...)
			edit(r.Table().Name, row)
			env.must(nil, writer.WriteRow(row))
		}
	}
	env.must(nil, errors.Join(r.Err(), writer.Close(nil)))
	return env.writeFile(out.Bytes())
}
