package nodetest

import (
	"context"
	"crypto/rand"
	"net/http"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Clients holds a client for each service of one server, all with the same token.
type Clients struct {
	Token      string
	KBs        granaryv1connect.KnowledgeBaseServiceClient
	Documents  granaryv1connect.DocumentServiceClient
	Files      granaryv1connect.FileServiceClient
	Sites      granaryv1connect.SiteServiceClient
	Connectors granaryv1connect.ConnectorServiceClient
	Drafts     granaryv1connect.DraftServiceClient
	Quality    granaryv1connect.QualityServiceClient
	Search     granaryv1connect.SearchServiceClient
	Answers    granaryv1connect.AskServiceClient
	LLMs       granaryv1connect.LlmServiceClient
	Providers  granaryv1connect.IdentityProviderServiceClient
	Usage      granaryv1connect.UsageServiceClient
	Chats      granaryv1connect.ConversationServiceClient
	Events     granaryv1connect.EventServiceClient
	Tenants    granaryv1connect.TenantServiceClient
	Webhooks   granaryv1connect.WebhookServiceClient
	Access     granaryv1connect.AccessServiceClient
	Apps       granaryv1connect.AppServiceClient
	Rules      granaryv1connect.AccessRuleServiceClient
	Groups     granaryv1connect.GroupServiceClient
	Members    granaryv1connect.MemberServiceClient
	Sessions   granaryv1connect.SessionServiceClient
	Account    granaryv1connect.AccountServiceClient
	Archives   granaryv1connect.ArchiveServiceClient
	Erasures   granaryv1connect.ErasureServiceClient
	Cluster    granaryv1connect.ClusterServiceClient
	Bucket     granaryv1connect.BucketServiceClient
	Doctor     granaryv1connect.DoctorServiceClient
	Backups    granaryv1connect.BackupServiceClient
	Keys       granaryv1connect.EncryptionServiceClient
	Admin      granaryv1connect.TenantAdminServiceClient // the operators' API for all tenants
	Audit      granaryv1connect.AuditServiceClient
	Audits     granaryv1connect.AuditAdminServiceClient // the operators' API for all tenants
}

// Dial creates clients for a server. Each watch function is called with the path of each request.
func Dial(t testing.TB, url, token string, watch ...func(path string)) *Clients {
	tr := &http.Transport{Protocols: new(http.Protocols)}
	tr.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(tr.CloseIdleConnections)
	client := connect.NewClient(
		connecthttp.NewTransport(&http.Client{Transport: bearerTransport{tr, token, watch}}, url),
	)
	return &Clients{
		Token:      token,
		KBs:        granaryv1connect.NewKnowledgeBaseServiceClient(client),
		Documents:  granaryv1connect.NewDocumentServiceClient(client),
		Files:      granaryv1connect.NewFileServiceClient(client),
		Sites:      granaryv1connect.NewSiteServiceClient(client),
		Connectors: granaryv1connect.NewConnectorServiceClient(client),
		Drafts:     granaryv1connect.NewDraftServiceClient(client),
		Quality:    granaryv1connect.NewQualityServiceClient(client),
		Search:     granaryv1connect.NewSearchServiceClient(client),
		Answers:    granaryv1connect.NewAskServiceClient(client),
		LLMs:       granaryv1connect.NewLlmServiceClient(client),
		Providers:  granaryv1connect.NewIdentityProviderServiceClient(client),
		Usage:      granaryv1connect.NewUsageServiceClient(client),
		Chats:      granaryv1connect.NewConversationServiceClient(client),
		Events:     granaryv1connect.NewEventServiceClient(client),
		Tenants:    granaryv1connect.NewTenantServiceClient(client),
		Webhooks:   granaryv1connect.NewWebhookServiceClient(client),
		Access:     granaryv1connect.NewAccessServiceClient(client),
		Apps:       granaryv1connect.NewAppServiceClient(client),
		Rules:      granaryv1connect.NewAccessRuleServiceClient(client),
		Groups:     granaryv1connect.NewGroupServiceClient(client),
		Members:    granaryv1connect.NewMemberServiceClient(client),
		Sessions:   granaryv1connect.NewSessionServiceClient(client),
		Account:    granaryv1connect.NewAccountServiceClient(client),
		Archives:   granaryv1connect.NewArchiveServiceClient(client),
		Erasures:   granaryv1connect.NewErasureServiceClient(client),
		Cluster:    granaryv1connect.NewClusterServiceClient(client),
		Bucket:     granaryv1connect.NewBucketServiceClient(client),
		Doctor:     granaryv1connect.NewDoctorServiceClient(client),
		Backups:    granaryv1connect.NewBackupServiceClient(client),
		Keys:       granaryv1connect.NewEncryptionServiceClient(client),
		Admin:      granaryv1connect.NewTenantAdminServiceClient(client),
		Audit:      granaryv1connect.NewAuditServiceClient(client),
		Audits:     granaryv1connect.NewAuditAdminServiceClient(client),
	}
}

// bearerTransport adds the token to each request.
type bearerTransport struct {
	next  http.RoundTripper
	token string
	watch []func(path string)
}

// RoundTrip implements http.RoundTripper.
func (b bearerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	for _, w := range b.watch {
		w(r.URL.Path)
	}
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.token)
	return b.next.RoundTrip(r)
}

// The helpers below set request ids, as real clients should. Without one, a write is not resent when the
// connection between two nodes breaks.

// CreateKB creates a knowledge base.
func (c *Clients) CreateKB(t testing.TB, id string) *granaryv1.KnowledgeBase {
	t.Helper()
	r, err := c.KBs.CreateKnowledgeBase(t.Context(), &granaryv1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: id,
		RequestId:       rand.Text(),
	})
	if err != nil {
		t.Fatalf("create %s: %v", id, err)
	}
	return r.GetKnowledgeBase()
}

// AddText adds a text document and returns it as queued.
func (c *Clients) AddText(t testing.TB, kb, name, text string) *granaryv1.Document {
	t.Helper()
	r, err := c.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: kb, DisplayName: name, RequestId: rand.Text()},
		Source: &granaryv1.CreateDocumentRequest_Text{Text: text},
	})
	if err != nil {
		t.Fatalf("add %s: %v", name, err)
	}
	return r.GetDocument()
}

// AddURL adds a document to be fetched and returns it as queued.
func (c *Clients) AddURL(t testing.TB, kb, url string) *granaryv1.Document {
	t.Helper()
	r, err := c.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: kb, RequestId: rand.Text()},
		Source: &granaryv1.CreateDocumentRequest_Url{Url: url},
	})
	if err != nil {
		t.Fatalf("add %s: %v", url, err)
	}
	return r.GetDocument()
}

// Terminal reports whether a document in this state has finished processing.
func Terminal(s granaryv1.DocumentState) bool {
	return s >= granaryv1.DocumentState_DOCUMENT_STATE_READY && s <= granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED
}

// Settle follows the event stream until a document reaches a terminal state, and returns it.
func (c *Clients) Settle(t testing.TB, name string) *granaryv1.Document {
	t.Helper()

	// A parser may run at a low priority, and then gets little of a machine that other tests keep busy.
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()

	get := func() *granaryv1.Document {
		d, err := c.Documents.GetDocument(ctx, &granaryv1.GetDocumentRequest{Name: name})
		if err != nil {
			t.Fatalf("get %s: %v", name, err)
		}
		return d.GetDocument()
	}

	// The stream replays the whole journal, which a loop over many documents must not do for each of them.
	d := get()
	if Terminal(d.GetState()) {
		return d
	}

	kb, _, _ := strings.Cut(strings.TrimPrefix(name, "knowledgeBases/"), "/")
	stream, err := c.Events.WatchEvents(ctx, &granaryv1.WatchEventsRequest{KnowledgeBase: kb, FromStart: true})
	if err != nil {
		t.Fatalf("watch %s: %v", kb, err)
	}
	defer func() { _ = stream.Close() }()

	for !Terminal(d.GetState()) {
		next, err := stream.Receive()
		if err != nil {
			t.Fatalf("watch %s: %v", kb, err)
		}
		if next.GetEvent().GetRevision() > d.GetRevision() {
			d = get()
		}
	}
	return d
}
