package cmdutil

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"github.com/google/uuid"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/login"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	defaultTimeout = 30 * time.Second
	// maxResponse limits the size of one response. A page of 1,000 documents, each with the maximum metadata, is
	// well below it.
	maxResponse = 128 << 20
)

// Session is a connection to a server, as one tenant's principal or as an operator.
type Session struct {
	Server    string // without credentials
	Token     Token
	Timeout   time.Duration
	Transport *Transport
	Consent   *Consent
	Sleep     func(context.Context, time.Duration) error
	// CannotStream is set once the server or a proxy has rejected a streaming upload.
	CannotStream atomic.Bool

	KBs        granaryv1connect.KnowledgeBaseServiceClient
	Docs       granaryv1connect.DocumentServiceClient
	Files      granaryv1connect.FileServiceClient
	Sites      granaryv1connect.SiteServiceClient
	Connectors granaryv1connect.ConnectorServiceClient
	Drafts     granaryv1connect.DraftServiceClient
	Search     granaryv1connect.SearchServiceClient
	Answers    granaryv1connect.AskServiceClient
	LLMs       granaryv1connect.LlmServiceClient
	Providers  granaryv1connect.IdentityProviderServiceClient
	Usage      granaryv1connect.UsageServiceClient
	Quality    granaryv1connect.QualityServiceClient
	events     granaryv1connect.EventServiceClient
	Tenants    granaryv1connect.TenantServiceClient
	Erasure    granaryv1connect.ErasureServiceClient
	Archive    granaryv1connect.ArchiveServiceClient
	Cluster    granaryv1connect.ClusterServiceClient
	Audit      granaryv1connect.AuditServiceClient
	AuditAdmin granaryv1connect.AuditAdminServiceClient
	Keys       granaryv1connect.EncryptionServiceClient
	Access     granaryv1connect.AccessServiceClient
	Apps       granaryv1connect.AppServiceClient
	Rules      granaryv1connect.AccessRuleServiceClient
	Groups     granaryv1connect.GroupServiceClient
	Members    granaryv1connect.MemberServiceClient
	Sessions   granaryv1connect.SessionServiceClient
	Account    granaryv1connect.AccountServiceClient
	Admin      granaryv1connect.TenantAdminServiceClient
	Webhooks   granaryv1connect.WebhookServiceClient
	Backups    granaryv1connect.BackupServiceClient
	Bucket     granaryv1connect.BucketServiceClient
	Doctor     granaryv1connect.DoctorServiceClient
}

// Connect prepares a session; nothing is sent yet.
func (a *App) Connect(from Credential) (*Session, error) {
	server, err := a.ServerURL()
	if err != nil {
		return nil, err
	}
	found, err := a.findToken(from, server)
	if err != nil {
		return nil, err
	}
	return a.NewSession(server, found)
}

// NewSession creates the clients for a server and a token. It sends nothing yet.
func (a *App) NewSession(server *url.URL, found Token) (*Session, error) {
	if a.Flags.timeout <= 0 {
		return nil, Usagef("--timeout must be positive")
	}
	address := AddressOf(server)
	tr := newTransport(address, a.Warnings)

	hc := &http.Client{
		Transport: tr,
		// The API never redirects, and following a redirect could send the token to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	consent := a.newConsent()
	retrier := client.Retrier{Sleep: a.Env.Sleep}
	client := connect.NewClient(
		connecthttp.NewTransport(hc, address, connecthttp.WithReadMaxBytes(maxResponse)),
		retrier.RetryTransfers,
		authorize(found.Text),
		consent.intercept,
	)
	return &Session{
		Server:    strings.TrimRight(server.Redacted(), "/"),
		Token:     found,
		Timeout:   a.Flags.timeout,
		Transport: tr,
		Consent:   consent,
		Sleep:     a.Env.Sleep,

		KBs:        granaryv1connect.NewKnowledgeBaseServiceClient(client),
		Docs:       granaryv1connect.NewDocumentServiceClient(client),
		Sites:      granaryv1connect.NewSiteServiceClient(client),
		Connectors: granaryv1connect.NewConnectorServiceClient(client),
		Drafts:     granaryv1connect.NewDraftServiceClient(client),
		Search:     granaryv1connect.NewSearchServiceClient(client),
		Answers:    granaryv1connect.NewAskServiceClient(client),
		LLMs:       granaryv1connect.NewLlmServiceClient(client),
		Providers:  granaryv1connect.NewIdentityProviderServiceClient(client),
		Usage:      granaryv1connect.NewUsageServiceClient(client),
		Quality:    granaryv1connect.NewQualityServiceClient(client),
		events:     granaryv1connect.NewEventServiceClient(client),
		Tenants:    granaryv1connect.NewTenantServiceClient(client),
		Erasure:    granaryv1connect.NewErasureServiceClient(client),
		Files:      granaryv1connect.NewFileServiceClient(client),
		Archive:    granaryv1connect.NewArchiveServiceClient(client),
		Cluster:    granaryv1connect.NewClusterServiceClient(client),
		Audit:      granaryv1connect.NewAuditServiceClient(client),
		AuditAdmin: granaryv1connect.NewAuditAdminServiceClient(client),
		Keys:       granaryv1connect.NewEncryptionServiceClient(client),
		Access:     granaryv1connect.NewAccessServiceClient(client),
		Apps:       granaryv1connect.NewAppServiceClient(client),
		Rules:      granaryv1connect.NewAccessRuleServiceClient(client),
		Groups:     granaryv1connect.NewGroupServiceClient(client),
		Members:    granaryv1connect.NewMemberServiceClient(client),
		Sessions:   granaryv1connect.NewSessionServiceClient(client),
		Account:    granaryv1connect.NewAccountServiceClient(client),
		Admin:      granaryv1connect.NewTenantAdminServiceClient(client),
		Bucket:     granaryv1connect.NewBucketServiceClient(client),
		Doctor:     granaryv1connect.NewDoctorServiceClient(client),
		Backups:    granaryv1connect.NewBackupServiceClient(client),
		Webhooks:   granaryv1connect.NewWebhookServiceClient(client),
	}, nil
}

// authorize adds the bearer token to every call.
func authorize(token login.Token) connect.ClientInterceptor {
	return func(next connect.ClientFunc) connect.ClientFunc {
		return func(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
			if info, ok := connect.CallInfoForClientContext(ctx); ok && token != "" {
				info.RequestHeader().Set("Authorization", "Bearer "+string(token))
			}
			return next(ctx, spec)
		}
	}
}

// Call makes one unary call within the session's time limit. On a terminal, it asks before the call widens access.
func Call[Req, Res any](
	ctx context.Context,
	s *Session,
	rpc func(context.Context, Req) (Res, error),
	req Req,
) (res Res, err error) {
	err = s.Consent.run(ctx, func() (err error) {
		res, err = CallWithoutAsking(ctx, s, rpc, req)
		return err
	})
	return res, err
}

// CallWithoutAsking is like Call, but fails with ACCESS_WIDENING where that would ask.
func CallWithoutAsking[Req, Res any](
	ctx context.Context,
	s *Session,
	rpc func(context.Context, Req) (Res, error),
	req Req,
) (Res, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	return rpc(ctx, req)
}

// RequestID returns a new idempotency key, which makes a write safe to retry.
func RequestID() string { return uuid.NewString() }
