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

// backupWorld is a set of servers with the same keys and embedding service, and what was stored in the first.
type backupWorld struct {
	*testing.T
	masterKey, signingKey string // files
	embedding             string
	port                  uint16       // of that service, which also stands in for a webhook endpoint
	embedded              atomic.Int64 // chunks of the documents of populate
	apiKey, file          string
	large                 []byte // a source of several parts
}

func newBackupWorld(t *testing.T) *backupWorld {
	w := &backupWorld{
		T:          t,
		signingKey: filepath.Join(t.TempDir(), "signing.key"),
		large:      make([]byte, backup.BlobPartSize+99_999),
	}
	w.masterKey = w.newMasterKey()
	_, _ = rand.NewChaCha8([32]byte{}).Read(w.large)
	service := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		var request struct{ Input []string }
		if json.NewDecoder(r.Body).Decode(&request) != nil {
			return
		}
		items := make([]string, len(request.Input))
		for i, text := range request.Input {
			if strings.Contains(text, "farm:") {
				w.embedded.Add(1)
			}
			sum := crc32.ChecksumIEEE([]byte(text))
			items[i] = fmt.Sprintf(`{"index":%d,"embedding":[%d,%d,99]}`, i, sum%97, sum%89)
		}
		_, _ = fmt.Fprintf(out, `{"data":[%s]}`, strings.Join(items, ","))
	}))
	t.Cleanup(service.Close)
	w.embedding, w.port = service.URL+"/v1", service.Listener.Addr().(*net.TCPAddr).AddrPort().Port()
	return w
}

func (w *backupWorld) must(_ any, err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *backupWorld) writeFile(data []byte) string {
	path := filepath.Join(w.TempDir(), "file")
	w.must(nil, os.WriteFile(path, data, 0o600))
	return path
}

func (w *backupWorld) newMasterKey() string {
	key, err := sealed.NewMasterKey()
	w.must(nil, err)
	return w.writeFile(key)
}

func (w *backupWorld) configure(c *node.Config) {
	c.Encryption.MasterKeyFile, c.Auth.KeyFile = w.masterKey, w.signingKey
	c.Fetch.Ports = []uint16{w.port}
	c.Embedding = node.EmbedderConfig{Provider: "openai", URL: w.embedding, Model: "m", Dims: 3, Timeout: time.Minute}
}

// start runs a server on a data directory or a database URL, or on a new store for "".
func (w *backupWorld) start(store string, edit ...func(*node.Config)) *nodetest.Server {
	w.Helper()
	return nodetest.Start(w.T, append([]func(*node.Config){w.configure, func(c *node.Config) {
		if strings.HasPrefix(store, "postgres:") {
			c.Store, c.Cluster = node.Secret(store), node.ClusterConfig{
				Gossip: nodetest.FreeAddr(w),
				Actors: nodetest.FreeAddr(w),
				Lease:  nodetest.Lease,
			}
		} else if store != "" {
			c.Data = store
		}
	}}, edit...)...)
}

func (w *backupWorld) admin(s *nodetest.Server, tenant string) *nodetest.Clients {
	authority, err := auth.Open(w.signingKey)
	w.must(nil, err)
	token, err := authority.Issue(auth.Grant{Tenant: tenant, Subject: "ada", Roles: []string{"admin"}})
	w.must(nil, err)
	return nodetest.Dial(w, s.URL, token.Reveal())
}

// try runs granary backup, as the operator of s if that is not nil.
func (w *backupWorld) try(s *nodetest.Server, args ...string) (output string, code int) {
	env := make(map[string]string)
	if s != nil {
		env["GRANARY_SERVER"], env["GRANARY_OPERATOR_TOKEN"] = s.URL, s.Operator.Token
	}
	var out bytes.Buffer
	root := cli.Root(cmdutil.Env{Stdout: &out, Stderr: &out, Getenv: func(name string) string { return env[name] },
		IsTerminal: func(stream any) bool { return stream == &out }})
	root.SetArgs(append([]string{"backup"}, args...))
	code = cli.Execute(w.Context(), root)
	return out.String(), code
}

func (w *backupWorld) run(s *nodetest.Server, args ...string) string {
	w.Helper()
	out, code := w.try(s, args...)
	if code != 0 {
		w.Fatalf("backup %v: exit code %d: %s", args, code, out)
	}
	return out
}

func (w *backupWorld) expectFailure(s *nodetest.Server, want string, args ...string) {
	w.Helper()
	if out, code := w.try(s, args...); code == 0 || !strings.Contains(out, want) {
		w.Errorf("backup %v: exit code %d without %q: %s", args, code, want, out)
	}
}

func (w *backupWorld) create(s *nodetest.Server) string {
	w.Helper()
	path := filepath.Join(w.TempDir(), "granary.backup")
	if out := w.run(s, "create", path); !strings.Contains(out, "backing up [") {
		w.Errorf("no progress bar on a terminal: %q", out)
	}
	return path
}

// populate gives the tenant dev a knowledge base farm in a workspace, with a previous version, an erased
// document, a document from a file and a large source; an API key, a role and a webhook.
func (w *backupWorld) populate(s *nodetest.Server) {
	ctx := w.Context()
	w.must(s.Access.CreateWorkspace(ctx, &granaryv1.CreateWorkspaceRequest{WorkspaceId: "fields"}))
	w.must(s.KBs.CreateKnowledgeBase(ctx, &granaryv1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: "farm",
		Workspace:       "fields",
		KeepVersions:    durationpb.New(24 * time.Hour),
	}))
	add := func(id string, request *granaryv1.CreateDocumentRequest) string {
		request.Spec = &granaryv1.DocumentSpec{KnowledgeBase: "farm", DocumentId: id, DisplayName: id}
		r, err := s.Documents.CreateDocument(ctx, request)
		w.must(nil, err)
		return s.Settle(w, r.GetDocument().GetName()).GetName()
	}
	text := func(text string) *granaryv1.CreateDocumentRequest {
		return &granaryv1.CreateDocumentRequest{Source: &granaryv1.CreateDocumentRequest_Text{Text: "farm: " + text}}
	}
	add("silo", text("The first silo was wooden."))
	for _, id := range []string{"silo", "mill", "tractor"} {
		add(id, text(farm[id]))
	}
	add("large", &granaryv1.CreateDocumentRequest{Source: &granaryv1.CreateDocumentRequest_Data{Data: w.large}})
	w.file = uploadFile(
		w.T,
		s.Clients,
		[]byte("farm: Flour is sold in sacks."),
		&granaryv1.FileSpec{DisplayName: "sacks.txt"},
	).GetName()
	add("", &granaryv1.CreateDocumentRequest{Source: &granaryv1.CreateDocumentRequest_File{File: w.file}})
	w.must(s.Documents.DeleteDocument(ctx, &granaryv1.DeleteDocumentRequest{Name: add("old", text("Old flour."))}))
	w.awaitReceipts(s.Clients, 1)
	key, err := s.Access.CreateApiKey(
		ctx,
		&granaryv1.CreateApiKeyRequest{Grants: []*granaryv1.AccessGrant{{Role: "viewer"}}},
	)
	w.must(nil, err)
	w.apiKey = key.GetSecret()
	w.must(s.Access.SetRoleBinding(ctx, &granaryv1.SetRoleBindingRequest{Binding: &granaryv1.RoleBinding{
		Subject: "bob",
		Grant:   &granaryv1.AccessGrant{Role: "editor"},
	}}))
	w.must(s.Webhooks.CreateWebhook(ctx, &granaryv1.CreateWebhookRequest{Webhook: &granaryv1.Webhook{
		Url:            w.embedding,
		KnowledgeBases: []string{"unused"},
	}}))
	w.must(s.Operator.Keys.RotateKey(ctx, &granaryv1.RotateKeyRequest{Tenant: "dev"}))
	w.must(s.Audit.GetCheckpoint(ctx, &granaryv1.GetCheckpointRequest{Refresh: true}))
}

func (w *backupWorld) awaitReceipts(c *nodetest.Clients, n int) {
	w.Helper()
	nodetest.Await(w, "the erasures have their receipts", func() bool {
		r, err := c.Erasures.ListErasureReceipts(w.Context(), &granaryv1.ListErasureReceiptsRequest{})
		return err == nil && len(r.GetReceipts()) >= n
	})
}

// observe describes a copy of the knowledge base farm: search results, documents and sources.
func (w *backupWorld) observe(c *nodetest.Clients, kb string) string {
	w.Helper()
	var out strings.Builder
	for _, query := range []string{"flour", "grain in a silo", "tyres of the tractor"} {
		r, err := c.Search.Search(w.Context(), &granaryv1.SearchRequest{KnowledgeBase: kb, Query: query})
		if w.must(nil, err); len(r.GetHits()) == 0 || r.GetFallbackUsed() != "" {
			w.Fatalf("search for %q: %v", query, r)
		}
		for _, h := range r.GetHits() {
			fmt.Fprintf(&out, "%s: %.4f %.40q\n", query, h.GetScore(), h.GetText())
		}
	}
	list, err := c.Documents.ListDocuments(w.Context(), &granaryv1.ListDocumentsRequest{Parent: kb})
	w.must(nil, err)
	for _, d := range list.GetDocuments() {
		for version := range d.GetVersion() {
			fmt.Fprintln(
				&out,
				d.GetDisplayName(),
				d.GetState(),
				d.GetUpdateTime().AsTime(),
				crc32.ChecksumIEEE(w.download(c, d.GetName(), version+1)),
			)
		}
	}
	return out.String()
}

func (w *backupWorld) download(c *nodetest.Clients, name string, version int64) (data []byte) {
	w.Helper()
	stream, err := c.Documents.DownloadDocument(
		w.Context(),
		&granaryv1.DownloadDocumentRequest{Name: name, Version: version},
	)
	w.must(nil, err)
	defer stream.Close()
	for {
		part, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return data
		}
		w.must(nil, err)
		data = append(data, part.GetData()...)
	}
}

func (w *backupWorld) expectSame(c *nodetest.Clients, kb, want string) {
	w.Helper()
	if got := w.observe(c, kb); got != want {
		w.Errorf("%s differs from the original:\n%s\nwant:\n%s", kb, got, want)
	}
}

func (w *backupWorld) expectAuditVerifies(c *nodetest.Clients) {
	w.Helper()
	stream, err := c.Audit.VerifyAudit(w.Context(), &granaryv1.VerifyAuditRequest{})
	w.must(nil, err)
	defer stream.Close()
	for {
		r, err := stream.Receive()
		if w.must(nil, err); r.GetReport() != nil {
			if len(r.GetReport().GetProblems()) > 0 || r.GetReport().GetEvents() == 0 {
				w.Errorf("audit: %v", r.GetReport())
			}
			return
		}
	}
}

// rewrite returns a copy of a backup with valid checksums, in which edit has changed rows.
func (w *backupWorld) rewrite(path string, edit func(table string, row []any)) string {
	data, err := os.ReadFile(path)
	w.must(nil, err)
	r, err := backup.NewReader(bytes.NewReader(data))
	w.must(nil, err)
	var out bytes.Buffer
	writer, err := backup.NewWriter(&out, r.Header)
	w.must(nil, err)
	for r.NextTable() {
		w.must(nil, writer.StartTable(r.Table()))
		for r.Next() {
			row := append([]any(nil), r.Values()...)
			edit(r.Table().Name, row)
			w.must(nil, writer.WriteRow(row))
		}
	}
	w.must(nil, errors.Join(r.Err(), writer.Close(nil)))
	return w.writeFile(out.Bytes())
}
