package node_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/golang-jwt/jwt/v5"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/oidctest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The isolation matrix: every RPC × every kind of wrong credential × every protocol. The RPCs come from the
// proto descriptors, so a new one fails the test until it has a request in matrixRows.

// safe reports whether a method can be called by GET. A stream cannot, even if it has no side effects.
func safe(m protoreflect.MethodDescriptor) bool {
	o, _ := m.Options().(*descriptorpb.MethodOptions)
	return o.GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS && !m.IsStreamingServer()
}

// permissionOf returns the permission that a method requires.
func permissionOf(m protoreflect.MethodDescriptor) *granaryv1.Permission {
	p, _ := proto.GetExtension(m.Options(), granaryv1.E_Permission).(*granaryv1.Permission)
	return p
}

// everyRPC lists the methods that need a credential. The public ones have a test of their own.
func everyRPC() []protoreflect.MethodDescriptor {
	return slices.DeleteFunc(allRPCs(), func(m protoreflect.MethodDescriptor) bool { return !needsCredential(m) })
}

func needsCredential(m protoreflect.MethodDescriptor) bool {
	return permissionOf(m).GetScope() != granaryv1.PermissionScope_PERMISSION_SCOPE_PUBLIC
}

// allRPCs lists the methods of the API, with deletions last.
func allRPCs() []protoreflect.MethodDescriptor {
	var all []protoreflect.MethodDescriptor
	protoregistry.GlobalFiles.RangeFilesByPackage("granary.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			for j := range f.Services().Get(i).Methods().Len() {
				all = append(all, f.Services().Get(i).Methods().Get(j))
			}
		}
		return true
	})
	slices.SortFunc(all, func(a, b protoreflect.MethodDescriptor) int {
		rank := func(m protoreflect.MethodDescriptor) string {
			switch n := string(m.Name()); {
			case n == "DeleteKnowledgeBase":
				return "3"
			case strings.HasPrefix(n, "Delete"):
				return "2"
			}
			return "1"
		}
		return strings.Compare(rank(a)+string(a.FullName()), rank(b)+string(b.FullName()))
	})
	return all
}

// matrix is the test environment: one node, with tenant acme, which has data, and tenant globex, which has
// none.
type matrix struct {
	*testing.T
	w         *rawClient
	authority *auth.Authority
	key       ed25519.PrivateKey
	kb, doc   string // acme's
	apiKey    string // acme's
	receipt   string // acme's erasure receipt
	file      string // acme's, uploaded by another user
	site      string // the URL of an empty web site
	webhook   string // acme's
	turn      string // of ada's conversation in acme
	hooks     *httptest.Server
	idp       *oidctest.Provider
	cells     int

	oneProtocol bool                   // call each method over one protocol only
	before      map[string]rawResponse // the outsiders' responses before acme had any data
}

func newMatrix(t *testing.T, edit ...func(*node.Config)) *matrix {
	hooks := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(hooks.Close)
	idp := oidctest.Start(t)
	s := nodetest.Start(t, withLLM(llmtest.Start(t, "It is planned for May [1].")), func(c *node.Config) {
		c.Fetch.Ports = []uint16{80, 443, 8080, 8443, idp.Port, hooks.Listener.Addr().(*net.TCPAddr).AddrPort().Port()}
		for _, e := range edit {
			e(c)
		}
	})
	path := filepath.Join(s.Data, "dev-key")
	authority, err := auth.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	site := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(site.Close)
	return &matrix{
		T:         t,
		w:         newRawClient(t, s.URL),
		authority: authority,
		key:       key.(ed25519.PrivateKey),
		site:      site.URL,
		hooks:     hooks,
		idp:       idp,
		webhook:   "webhooks/aaaaaaaaaaaa",
		kb:        "plans",
		doc:       "road-map",
		apiKey:    "aaaaaaaaaaaaaaaa",
		receipt:   "erasureReceipts/0123456789abcdef0123456789abcdef",
		file:      "file-none",
		before:    map[string]rawResponse{},
	}
}

// token returns an Authorization header with a valid token of a tenant.
func (m *matrix) token(tenant, workspace string, roles ...string) string {
	m.Helper()
	token, err := m.authority.Issue(auth.Grant{Tenant: tenant, Subject: "ada", Roles: roles, Workspace: workspace})
	if err != nil {
		m.Fatal(err)
	}
	return "Bearer " + token.Reveal()
}

func (m *matrix) operatorToken() string {
	m.Helper()
	token, err := m.authority.IssueOperator(auth.OperatorGrant{Subject: "olga"})
	if err != nil {
		m.Fatal(err)
	}
	return "Bearer " + token.Reveal()
}

// forged signs a token with arbitrary claims and any algorithm.
func (m *matrix) forged(method jwt.SigningMethod, key any, edit func(jwt.MapClaims)) string {
	m.Helper()
	now := time.Now()
	claims := jwt.MapClaims{
		"iss":    auth.Issuer,
		"aud":    []string{auth.Audience},
		"sub":    "ada",
		"tenant": "acme",
		"roles":  []string{"admin"},
		"nbf":    now.Add(-time.Hour).Unix(),
		"iat":    now.Add(-time.Hour).Unix(),
		"exp":    now.Add(time.Hour).Unix(),
	}
	edit(claims)
	text, err := jwt.NewWithClaims(method, claims).SignedString(key)
	if err != nil {
		m.Fatal(err)
	}
	return "Bearer " + text
}

// invalidCredentials returns invalid credentials for the tenant or the operator API.
func (m *matrix) invalidCredentials(operator bool) map[string]string {
	public := m.key.Public().(ed25519.PublicKey)
	audience, other := auth.Audience, m.operatorToken()
	if operator {
		audience, other = auth.OperatorAudience, m.token("acme", "", "admin")
	}
	of := func(c jwt.MapClaims) {
		if c["aud"] = []string{audience}; operator {
			delete(c, "tenant")
			c["roles"] = []string{"operator"}
		}
	}
	keep := func(jwt.MapClaims) {}
	with := func(edit func(jwt.MapClaims)) func(jwt.MapClaims) {
		return func(c jwt.MapClaims) { of(c); edit(c) }
	}
	return map[string]string{
		"no token":       "",
		"malformed":      "Bearer not.a.token",
		"another scheme": "Basic YWRhOmx1bmNo",
		"expired": m.forged(
			jwt.SigningMethodEdDSA,
			m.key,
			with(func(c jwt.MapClaims) { c["exp"] = time.Now().Add(-time.Hour).Unix() }),
		),
		"of the other API": other,
		"wrong audience": m.forged(
			jwt.SigningMethodEdDSA,
			m.key,
			with(func(c jwt.MapClaims) { c["aud"] = "elsewhere" }),
		),
		"HS256, the public key": m.forged(jwt.SigningMethodHS256, []byte(public), with(keep)),
		"alg none":              m.forged(jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, with(keep)),
		"signed by somebody else": m.forged(
			jwt.SigningMethodEdDSA,
			ed25519.NewKeyFromSeed(make([]byte, 32)),
			with(keep),
		),
	}
}

// lower returns a valid credential with the role below the required one.
func (m *matrix) lower(p *granaryv1.Permission) string {
	switch p.GetRole() {
	case granaryv1.PermissionRole_PERMISSION_ROLE_ADMIN:
		return m.token("acme", "", "editor")
	case granaryv1.PermissionRole_PERMISSION_ROLE_EDITOR:
		return m.token("acme", "", "viewer")
	}
	return m.token("acme", "")
}

// owner returns a valid credential with the required role.
func (m *matrix) owner(p *granaryv1.Permission) string {
	switch p.GetRole() {
	case granaryv1.PermissionRole_PERMISSION_ROLE_OPERATOR:
		return m.operatorToken()
	case granaryv1.PermissionRole_PERMISSION_ROLE_ADMIN:
		return m.token("acme", "", "admin")
	case granaryv1.PermissionRole_PERMISSION_ROLE_EDITOR:
		return m.token("acme", "", "editor")
	}
	return m.token("acme", "", "viewer")
}

// try runs one cell of the matrix.
func (m *matrix) try(rpc protoreflect.MethodDescriptor, way, authorization string) rawResponse {
	m.Helper()
	m.cells++
	return m.w.call(rpc, way, authorization, matrixRows[string(rpc.Name())](m)...)
}

// outsiders returns credentials that must not learn of acme's data: another tenant's admin, and acme's
// admin of another workspace.
func (m *matrix) outsiders() map[string]string {
	return map[string]string{
		"a foreign tenant":  m.token("globex", "", "admin"),
		"another workspace": m.token("acme", "elsewhere", "admin"),
	}
}

// unlike lists the methods whose responses differ between calls anyway, so only their codes are compared.
// GetUsage and GetDailyUsage count their own calls.
var unlike = map[string]bool{
	"SetLlm":             true,
	"AppendUpload":       true,
	"CreateApiKey":       true,
	"CreateMember":       true,
	"ListMembers":        true,
	"ListApiKeys":        true,
	"GetApiKey":          true,
	"WhoAmI":             true,
	"GetUsage":           true,
	"GetDailyUsage":      true,
	"ExportTenant":       true,
	"CreateFile":         true,
	"UploadFile":         true,
	"UploadPart":         true,
	"EraseEndUser":       true,
	"CreatePublicKey":    true,
	"UpdatePublicKey":    true,
	"BatchCreateMembers": true,

	"SetIdentityProvider": true, // it has the time of the change
	"BeginTestSignIn":     true, // its state is random

	// These errors name the missing resource.
	"GetFile":                 true,
	"DownloadFile":            true,
	"DeleteFile":              true,
	"CreateWebhook":           true,
	"ListWebhooks":            true,
	"GetWebhook":              true,
	"UpdateWebhook":           true,
	"RotateWebhookSecret":     true,
	"TestWebhook":             true,
	"ListWebhookDeliveries":   true,
	"ResendWebhookDeliveries": true, // the message names the one that is not there
	// An audit log contains the caller's own calls.
	"ListAuditEvents":  true,
	"ExportAudit":      true,
	"GetCheckpoint":    true,
	"VerifyAudit":      true,
	"ListRoleBindings": true,
}

// eachOutsider calls every tenant method as every outsider.
func (m *matrix) eachOutsider(do func(cell string, rpc protoreflect.MethodDescriptor, who string, a rawResponse)) {
	m.Helper()
	for _, rpc := range everyRPC() {
		p := permissionOf(rpc)
		if p.GetScope() == granaryv1.PermissionScope_PERMISSION_SCOPE_CLUSTER {
			continue
		}
		for who, credential := range m.outsiders() {
			for _, way := range m.protocolsOf(rpc) {
				do(fmt.Sprintf("%s over %s as %s", rpc.FullName(), way, who), rpc, who, m.try(rpc, way, credential))
			}
		}
	}
}

// settle creates acme's knowledge base, with a document and a site.
func (m *matrix) settle() {
	m.Helper()
	token := strings.TrimPrefix(m.token("acme", "", "admin"), "Bearer ")
	c := nodetest.Dial(m.T, m.w.base, token)
	if _, err := c.KBs.CreateKnowledgeBase(
		m.Context(),
		&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: m.kb},
	); err != nil {
		m.Fatal(err)
	}
	r, err := c.Documents.CreateDocument(m.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: m.kb, DocumentId: m.doc, DisplayName: "road-map.md"},
		Source: &granaryv1.CreateDocumentRequest_Text{Text: rotation}})
	if err != nil {
		m.Fatal(err)
	}
	c.Settle(m.T, r.GetDocument().GetName())
	if _, err := c.Sites.CreateSite(m.Context(), &granaryv1.CreateSiteRequest{Parent: m.kb, SiteId: "web",
		Site: &granaryv1.Site{Address: m.site + "/web"}}); err != nil {
		m.Fatal(err)
	}
	for _, id := range []string{"kept", "ready"} {
		draftOf(m.T, c, m.kb, id, map[string][]byte{"plan.txt": []byte("What is planned for " + id)})
	}
	key, err := c.Access.CreatePublicKey(m.Context(), &granaryv1.CreatePublicKeyRequest{KnowledgeBase: m.kb})
	if err != nil {
		m.Fatal(err)
	}
	m.apiKey = key.GetApiKey().GetName()
	other, err := m.authority.Issue(auth.Grant{Tenant: "acme", Subject: "eve", Roles: []string{"admin"}})
	if err != nil {
		m.Fatal(err)
	}
	file, err := nodetest.Dial(
		m.T,
		m.w.base,
		other.Reveal(),
	).Files.CreateFile(
		m.Context(),
		&granaryv1.CreateFileRequest{
			Spec: &granaryv1.FileSpec{
				DisplayName: "terms.txt",
				Purpose:     "acme-only",
			},
			Data: []byte("What acme sells."),
		},
	)
	if err != nil {
		m.Fatal(err)
	}
	m.file = file.GetFile().GetName()
	hook, err := c.Webhooks.CreateWebhook(m.Context(), &granaryv1.CreateWebhookRequest{Webhook: &granaryv1.Webhook{
		Url:        m.hooks.URL,
		EventTypes: []string{"document.failed"},
	}})
	if err != nil {
		m.Fatal(err)
	}
	m.webhook = hook.GetWebhook().GetName()
	ok(c.Members.CreateMember(m.Context(), &granaryv1.CreateMemberRequest{Email: matrixMember}))(m.T)
	everyQualityMethod(m.T, c, m.kb)
	m.saveConversation(c)
	mustSetProvider(m.T, c, providerSettings(m.idp))
	m.erase(c)
}

// matrixConversation is the id of ada's conversation. Every tenant has a user of that name.
const matrixConversation = "7b1c2f0e-5d3a-4e8b-9c46-0a1f2e3d4c5b"

func (m *matrix) saveConversation(ada *nodetest.Clients) {
	m.Helper()
	req := &granaryv1.AskRequest{KnowledgeBase: m.kb, Question: "What is planned?", ConversationId: matrixConversation}
	ok(ask(m.Context(), ada, req))(m.T)

	open := &granaryv1.GetConversationRequest{ConversationId: matrixConversation}
	m.turn = ok(ada.Chats.GetConversation(m.Context(), open))(m.T).GetTurns()[0].GetTurnId()
}

// turnID returns the id of ada's turn, or any valid one before she has asked.
func (m *matrix) turnID() string {
	if m.turn == "" {
		return "none"
	}
	return m.turn
}

// erase deletes a document of acme's, to get a receipt.
func (m *matrix) erase(c *nodetest.Clients) {
	m.Helper()
	name := c.Settle(m.T, c.AddText(m.T, m.kb, "old.md", "To be forgotten.").GetName()).GetName()
	if _, err := c.Documents.DeleteDocument(m.Context(), &granaryv1.DeleteDocumentRequest{Name: name}); err != nil {
		m.Fatal(err)
	}
	for deadline := time.Now().Add(30 * time.Second); ; {
		r, err := c.Erasures.ListErasureReceipts(m.Context(), &granaryv1.ListErasureReceiptsRequest{})
		if err != nil || time.Now().After(deadline) {
			m.Fatalf("no receipt: %v", err)
		}
		if len(r.GetReceipts()) > 0 {
			m.receipt = r.GetReceipts()[0].GetName()
			return
		}
	}
}

func TestEveryRPCIsolatesTenants_B1_INV13(t *testing.T) {
	t.Parallel()
	m := newMatrix(t)
	m.oneProtocol = testsize.Of(false, true)
	for _, rpc := range everyRPC() {
		if permissionOf(rpc) == nil || matrixRows[string(rpc.Name())] == nil {
			t.Fatalf("%s has no permission, or no request in the matrix", rpc.FullName())
		}
	}
	m.setGroup("globex", "user:bob") // as the matrix will, so that its lists stay the same
	m.eachOutsider(func(cell string, _ protoreflect.MethodDescriptor, _ string, a rawResponse) { m.before[cell] = a })
	m.settle()
	m.eachOutsider(func(cell string, rpc protoreflect.MethodDescriptor, _ string, a rawResponse) {
		if was := m.before[cell]; a.code != was.code || a.text != was.text && !unlike[string(rpc.Name())] {
			t.Errorf("%s: that acme has something shows:\n%s\n--- before ---\n%s", cell, a.text, was.text)
		}
		named := permissionOf(rpc).GetScope() == granaryv1.PermissionScope_PERMISSION_SCOPE_KNOWLEDGE_BASE
		if named && a.code != connect.CodeNotFound {
			t.Errorf("%s: %v, want not found", cell, a.code)
		}
	})
	m.setGroup("acme", "user:eve")
	m.credentials()
	m.owners()
	t.Logf("%d RPCs, %d cells tried", len(everyRPC()), m.cells)
}

// credentials tries invalid credentials, and valid ones with too low a role.
func (m *matrix) credentials() {
	m.Helper()
	strangers := map[bool]map[string]string{false: m.invalidCredentials(false), true: m.invalidCredentials(true)}
	for _, rpc := range everyRPC() {
		p := permissionOf(rpc)
		operator := p.GetScope() == granaryv1.PermissionScope_PERMISSION_SCOPE_CLUSTER
		for _, way := range m.protocolsOf(rpc) {
			refusals := map[string][]string{}
			for who, credential := range strangers[operator] {
				a := m.try(rpc, way, credential)
				if a.code != connect.CodeUnauthenticated {
					m.Errorf("%s over %s with %s: %v", rpc.FullName(), way, who, a.code)
				}
				refusals[a.text] = append(refusals[a.text], who)
			}
			if len(refusals) != 1 {
				m.Errorf("%s over %s: bad credentials are told apart: %v",
					rpc.FullName(), way, slices.Collect(maps.Keys(refusals)))
			}
			if operator {
				continue // there is no lower role
			}
			if a := m.try(rpc, way, m.lower(p)); a.code != connect.CodePermissionDenied {
				m.Errorf("%s over %s with a lower role: %v", rpc.FullName(), way, a.code)
			}
		}
	}
}

// owners proves that the matrix's requests are valid: with the right credential, none is denied or not
// found.
func (m *matrix) owners() {
	m.Helper()
	for _, rpc := range everyRPC() {
		a := m.tryAsOwner(rpc)
		if strings.HasSuffix(string(rpc.Name()), "Answer") && strings.Contains(a.text, "ANSWER_NOT_FOUND") {
			continue // stored answers belong to one caller, see package answerer
		}
		if strings.Contains(a.text, "REVIEW_ITEM_NOT_FOUND") {
			continue // it was admitted to the inbox
		}
		if rpc.Name() == "RetryDeadLetter" && strings.Contains(a.text, "DEAD_LETTER_NOT_FOUND") {
			continue // it was authorized, but the document is no dead letter
		}
		if strings.Contains(a.text, "SCIM_RESOURCE_NOT_FOUND") {
			continue // likewise; scim_test.go tries a user of another tenant
		}
		switch a.code {
		case connect.CodeUnauthenticated,
			connect.CodePermissionDenied,
			connect.CodeNotFound,
			connect.CodeInvalidArgument,
			connect.CodeUnimplemented,
			connect.CodeInternal:
			m.Errorf("%s with the right role: %s", rpc.FullName(), a.text)
		}
	}
}
