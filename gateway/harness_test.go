package gateway_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"github.com/google/uuid"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/memnet"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// grainCall is one recorded call to a grain.
type grainCall struct {
	kind, tenant, id string
	msg              proto.Message
}

func (a grainCall) kb() *nodev1.KnowledgeBaseCall { return a.msg.(*nodev1.KnowledgeBaseCall) }

// fakeGrains records calls to grains, and replies with script.
type fakeGrains struct {
	mu     sync.Mutex
	calls  []grainCall
	script func(ctx context.Context, a grainCall) (proto.Message, error)
	access func(tenant string, q *nodev1.GetAccess) (proto.Message, error) // nil: every caller is accepted
}

func (g *fakeGrains) Ask(ctx context.Context, kind, tenant, id string, msg proto.Message) (proto.Message, error) {
	if m, ok := msg.(*nodev1.TenantCall); ok && m.GetGetAccess() != nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.access != nil {
			return g.access(tenant, m.GetGetAccess())
		}
		return &nodev1.TenantReply{Result: &nodev1.TenantReply_Access{Access: &nodev1.Access{}}}, nil
	}
	a := grainCall{kind, tenant, id, proto.Clone(msg)}
	g.mu.Lock()
	g.calls = append(g.calls, a)
	script := g.script
	g.mu.Unlock()
	return script(ctx, a)
}

func (g *fakeGrains) answer(m proto.Message) {
	g.setScript(func(context.Context, grainCall) (proto.Message, error) { return m, nil })
}

func (g *fakeGrains) fail(err error) {
	g.setScript(func(context.Context, grainCall) (proto.Message, error) { return nil, err })
}

func (g *fakeGrains) setScript(f func(context.Context, grainCall) (proto.Message, error)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.script = f
}

func (g *fakeGrains) all() []grainCall {
	g.mu.Lock()
	defer g.mu.Unlock()
	return append([]grainCall(nil), g.calls...)
}

func (g *fakeGrains) last(t *testing.T) grainCall {
	t.Helper()
	all := g.all()
	if len(all) == 0 {
		t.Fatal("no grain was asked")
	}
	return all[len(all)-1]
}

// fakeBlobs keeps blobs in memory; with discard it keeps sizes and hashes only.
type fakeBlobs struct {
	mu      sync.Mutex
	discard bool
	fail    error // returned by CreateBlob
	kept    map[string][]byte
	info    map[string]storeapi.BlobInfo
	aborted int
	onAbort chan struct{} // signals each Abort, without blocking
	onBegin chan struct{} // signals each CreateBlob, without blocking
}

func newFakeBlobs() *fakeBlobs {
	return &fakeBlobs{
		kept:    map[string][]byte{},
		info:    map[string]storeapi.BlobInfo{},
		onAbort: make(chan struct{}, 1),
		onBegin: make(chan struct{}, 1),
	}
}

type blobWriter struct {
	store  *fakeBlobs
	tenant string
	body   bytes.Buffer
	size   int64
	hash   hash.Hash
	done   bool
}

func (b *fakeBlobs) CreateBlob(_ context.Context, tenant string) (storeapi.BlobWriter, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case b.onBegin <- struct{}{}:
	default:
	}
	return &blobWriter{store: b, tenant: tenant, hash: sha256.New()}, b.fail
}

func (b *fakeBlobs) PutBlobs(
	ctx context.Context,
	tenant string,
	contents [][]byte,
) (stored []storeapi.BlobInfo, _ error) {
	for _, content := range contents {
		w := &blobWriter{store: b, tenant: tenant, hash: sha256.New()}
		w.Write(content)
		info, _ := w.Commit(ctx)
		stored = append(stored, info)
	}
	return stored, nil
}

func (w *blobWriter) Write(p []byte) (int, error) {
	w.hash.Write(p)
	w.size += int64(len(p))
	if !w.store.discard {
		w.body.Write(p)
	}
	return len(p), nil
}

func (w *blobWriter) Commit(context.Context) (storeapi.BlobInfo, error) {
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	w.done = true
	info := storeapi.BlobInfo{ID: uuid.NewString(), Size: w.size, SHA256: hex.EncodeToString(w.hash.Sum(nil))}
	w.store.kept[w.tenant+"/"+info.ID] = w.body.Bytes()
	w.store.info[w.tenant+"/"+info.ID] = info
	return info, nil
}

func (w *blobWriter) Abort() {
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	if !w.done {
		w.done = true
		w.store.aborted++
		select {
		case w.store.onAbort <- struct{}{}:
		default:
		}
	}
}

func (b *fakeBlobs) OpenBlob(_ context.Context, tenant, id string) (io.ReadCloser, storeapi.BlobInfo, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	body, ok := b.kept[tenant+"/"+id]
	if !ok {
		return nil, storeapi.BlobInfo{}, storeapi.ErrNotFound
	}
	return io.NopCloser(bytes.NewReader(body)), b.info[tenant+"/"+id], nil
}

func (b *fakeBlobs) DeleteBlobs(_ context.Context, tenant string, ids []string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range ids {
		delete(b.kept, tenant+"/"+id)
	}
	return nil
}

// ClaimedBlobs returns all of the tenant's blobs, since this fake never claims one.
func (b *fakeBlobs) ClaimedBlobs(
	_ context.Context,
	id storeapi.Identity,
	after string,
	limit int,
) (out []string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key := range b.kept {
		if tenant, blob, _ := strings.Cut(key, "/"); tenant == id.Tenant && blob > after {
			out = append(out, blob)
		}
	}
	slices.Sort(out)
	return out[:min(limit, len(out))], nil
}

func (b *fakeBlobs) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.kept)
}

func (b *fakeBlobs) body(t *testing.T, tenant, id string) string {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	body, ok := b.kept[tenant+"/"+id]
	if !ok {
		t.Fatalf("no blob %s of %s", id, tenant)
	}
	return string(body)
}

// testEnv is a gateway on loopback, with fake grains and blobs.
type testEnv struct {
	*testing.T
	grains  *fakeGrains
	blobs   *fakeBlobs
	auth    *auth.Authority
	gateway *gateway.Gateway
	address string // host:port
	url     string
	log     *syncBuffer
}

// syncBuffer is a log that a test can wait on.
type syncBuffer struct {
	mu      sync.Mutex
	b       bytes.Buffer
	written chan struct{} // signals each write, without blocking
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.written <- struct{}{}:
	default:
	}
	return s.b.Write(p)
}

// await waits until the log contains text.
func (s *syncBuffer) await(t *testing.T, text string, limit time.Duration) {
	t.Helper()
	end := time.After(limit)
	for !strings.Contains(s.String(), text) {
		select {
		case <-s.written:
		case <-end:
			t.Fatalf("after %v the log has no %q", limit, text)
		}
	}
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

func start(t *testing.T, change ...func(*gateway.Config)) *testEnv {
	t.Helper()
	return startWith(t, func(*gateway.Gateway) {}, change...)
}

// startWith is like start, and lets the test change the gateway's internals before it serves.
func startWith(t *testing.T, turn func(*gateway.Gateway), change ...func(*gateway.Config)) *testEnv {
	t.Helper()
	return startOn(t, "127.0.0.1:0", turn, change...)
}

// network connects to gateways in memory for tests on synctest's fake clock, and over TCP for the others.
var network memnet.Network

// startInMemory is start for a test on the fake clock.
func startInMemory(t *testing.T, change ...func(*gateway.Config)) *testEnv {
	t.Helper()
	return startOn(t, network.Addr(), func(*gateway.Gateway) {}, change...)
}

func startOn(t *testing.T, addr string, turn func(*gateway.Gateway), change ...func(*gateway.Config)) *testEnv {
	t.Helper()
	authority, err := auth.Open(filepath.Join(t.TempDir(), "key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	env := &testEnv{
		T:      t,
		grains: &fakeGrains{},
		blobs:  newFakeBlobs(),
		auth:   authority,
		log:    &syncBuffer{written: make(chan struct{}, 1)},
	}
	env.grains.fail(errors.New("no script"))
	cfg := gateway.Config{
		Grains:    env.grains,
		Blobs:     env.blobs,
		Verifier:  authority,
		UploadKey: caller.Secret(strings.Repeat("k", 32)),
		Access: gateway.Access{
			Operators:        authority,
			KeyPepper:        caller.Secret(strings.Repeat("p", 32)),
			CheckScopeFilter: func(string) error { return nil },
			HasTenant:        func(context.Context, string) (bool, error) { return true, nil },
		},
		Status:    gateway.Status{Version: "test"},
		TenantAPI: gateway.TenantAPI{WebhookSecrets: hookSecrets{}},
		HTTP:      gateway.HTTP{Grace: 20 * time.Millisecond},
		Observers: gateway.Observers{
			Logger: slog.New(slog.NewJSONHandler(env.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		},
	}
	for _, c := range change {
		c(&cfg)
	}
	if env.gateway, err = gateway.New(cfg); err != nil {
		t.Fatal(err)
	}
	turn(env.gateway)
	listener, err := network.Listen(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	env.address, env.url = listener.Addr().String(), "http://"+listener.Addr().String()
	served := make(chan error, 1)
	go func() { served <- env.gateway.Serve(context.Background(), listener) }()
	t.Cleanup(func() {
		_ = env.gateway.Shutdown(context.Background())
		if err := <-served; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	return env
}

func (env *testEnv) token(roles ...string) string {
	env.Helper()
	return env.tokenOf("acme", "ada", roles...)
}

func (env *testEnv) tokenOf(tenant, subject string, roles ...string) string {
	env.Helper()
	token, err := env.auth.Issue(auth.Grant{Tenant: tenant, Subject: subject, Roles: roles, Life: time.Hour})
	if err != nil {
		env.Fatal(err)
	}
	return token.Reveal()
}

func (env *testEnv) operatorToken() string {
	env.Helper()
	token, err := env.auth.IssueOperator(auth.OperatorGrant{Subject: "olga", Life: time.Hour})
	if err != nil {
		env.Fatal(err)
	}
	return token.Reveal()
}

// httpClient speaks HTTP/1.1, or HTTP/2 without TLS.
func httpClient(t *testing.T, h2 bool) *http.Client {
	t.Helper()
	p := new(http.Protocols)
	p.SetHTTP1(!h2)
	p.SetUnencryptedHTTP2(h2)
	transport := &http.Transport{Protocols: p, DialContext: network.DialContext}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// client is a Connect client that sends the token and headers (name, value, …).
func (env *testEnv) client(token string, headers ...string) *connect.Client {
	env.Helper()
	return env.clientWith(token, headers)
}

func (env *testEnv) clientWith(token string, headers []string, options ...connecthttp.Option) *connect.Client {
	env.Helper()
	return connect.NewClient(connecthttp.NewTransport(httpClient(env.T, true), env.url, options...),
		func(next connect.ClientFunc) connect.ClientFunc {
			return func(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
				info, _ := connect.CallInfoForClientContext(ctx)
				if token != "" {
					info.RequestHeader().Set("Authorization", "Bearer "+token)
				}
				for i := 0; i+1 < len(headers); i += 2 {
					info.RequestHeader().Set(headers[i], headers[i+1])
				}
				return next(ctx, spec)
			}
		})
}

// do sends one request over HTTP/1.1, as curl would.
func (env *testEnv) do(method, path, body string, headers ...string) (*http.Response, string) {
	env.Helper()
	req, err := http.NewRequest(method, env.url+path, strings.NewReader(body))
	if err != nil {
		env.Fatal(err)
	}
	if body == "" {
		req.Body = http.NoBody
	}
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Add(headers[i], headers[i+1])
	}
	res, err := httpClient(env.T, false).Do(req)
	if err != nil {
		env.Fatal(err)
	}
	defer res.Body.Close()
	out, err := io.ReadAll(res.Body)
	if err != nil {
		env.Fatal(err)
	}
	return res, string(out)
}

// post calls an RPC with JSON and the token.
func (env *testEnv) post(token, procedure, body string, headers ...string) (*http.Response, string) {
	env.Helper()
	return env.do(http.MethodPost, procedure, body,
		append([]string{"Content-Type", "application/json", "Authorization", "Bearer " + token}, headers...)...)
}

func knowledgeBaseReply(id string, revision int64) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Revision: revision, Result: &nodev1.KnowledgeBaseReply_KnowledgeBase{
		KnowledgeBase: &v1.KnowledgeBase{Name: "knowledgeBases/" + id, Uid: "uid-" + id, Revision: revision},
	}}
}

func addReply(duplicate bool) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Revision: 2, Result: &nodev1.KnowledgeBaseReply_AddDocument{
		AddDocument: &nodev1.AddDocumentResult{
			Document: &v1.Document{
				Name:  "knowledgeBases/handbook/documents/d1",
				State: v1.DocumentState_DOCUMENT_STATE_QUEUED,
			},
			Duplicate: duplicate,
		},
	}}
}

func errorReply(code int32, reason, message string) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Error{
		Error: &nodev1.Error{Code: code, Reason: reason, Message: message},
	}}
}

// hookSecrets derives readable webhook secrets, which show their inputs.
type hookSecrets struct{}

func (hookSecrets) Text(tenant, webhook string, salt []byte) string {
	return "whsec_" + tenant + "/" + webhook + "/" + string(salt)
}
