package cli

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/login"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	defaultTimeout = 30 * time.Second
	// maxResponse bounds one message of the server: a page of 1,000 documents
	// with the most metadata allowed each is well below.
	maxResponse = 128 << 20
)

// clientFlags are the flags all client commands share.
type clientFlags struct {
	server    string
	tokenFile string
	dataDir   string
	color     string
	timeout   time.Duration
	json      bool
}

// client gives cmd, and the commands below it, the shared flags.
func (a *app) client(cmd *cobra.Command) *cobra.Command {
	return a.clientWith(cmd, tenantCredential())
}

func (a *app) clientWith(cmd *cobra.Command, from credential) *cobra.Command {
	f := cmd.PersistentFlags()
	f.StringVar(&a.flags.server, "server", "", "server URL (default: $GRANARY_SERVER, then the saved login, then "+DefaultServer+")")
	f.StringVar(&a.flags.tokenFile, "token-file", "", "file with a token or API key (default: $"+from.env+", then the saved login, then DATA/"+from.file+")")
	f.StringVar(&a.flags.dataDir, "data", DefaultDataDir, "data directory of a development server, to read its "+from.file)
	f.DurationVar(&a.flags.timeout, "timeout", defaultTimeout, "timeout for each request")
	f.BoolVar(&a.flags.json, "json", false, "print the API response as JSON")
	f.StringVar(&a.flags.color, "color", "auto", "use colors: auto, always or never")
	return cmd
}

// session is a connection to a server, as one tenant's principal or as an operator.
type session struct {
	server    string // without credentials
	token     foundToken
	timeout   time.Duration
	transport *transport
	sleep     func(context.Context, time.Duration) error
	// cannotStream is set once the way to the server carried no streamed request.
	cannotStream atomic.Bool

	kbs     granaryv1connect.KnowledgeBaseServiceClient
	docs    granaryv1connect.DocumentServiceClient
	files   granaryv1connect.FileServiceClient
	sites   granaryv1connect.SiteServiceClient
	sources granaryv1connect.ConnectorServiceClient
	drafts  granaryv1connect.DraftServiceClient
	search  granaryv1connect.SearchServiceClient
	answers granaryv1connect.AskServiceClient
	quality granaryv1connect.QualityServiceClient
	events  granaryv1connect.EventServiceClient
	tenants granaryv1connect.TenantServiceClient
	erasure granaryv1connect.ErasureServiceClient
	archive granaryv1connect.ArchiveServiceClient
	cluster granaryv1connect.ClusterServiceClient
	audit   granaryv1connect.AuditServiceClient
	audits  granaryv1connect.AuditAdminServiceClient
	keys    granaryv1connect.EncryptionServiceClient
	access  granaryv1connect.AccessServiceClient
	rules   granaryv1connect.AccessRuleServiceClient
	groups  granaryv1connect.GroupServiceClient
	admin   granaryv1connect.TenantAdminServiceClient
	hooks   granaryv1connect.WebhookServiceClient
	backups granaryv1connect.BackupServiceClient
	bucket  granaryv1connect.BucketServiceClient
}

// clientRun is the body of a client command.
type clientRun func(ctx context.Context, s *session, out *output, args []string) error

// run wraps a client command: connect, run, explain what failed.
func (a *app) run(body clientRun) func(*cobra.Command, []string) error {
	return a.runWith(tenantCredential(), body)
}

func (a *app) runWith(from credential, body clientRun) func(*cobra.Command, []string) error {
	return a.local(func(ctx context.Context, out *output, args []string) error {
		s, err := a.connect(from)
		if err != nil {
			return err
		}
		defer s.transport.close()
		return s.explain(ctx, body(ctx, s, out, args))
	})
}

// connect prepares a session; nothing is sent yet.
func (a *app) connect(from credential) (*session, error) {
	server, err := a.server()
	if err != nil {
		return nil, err
	}
	found, err := a.token(from, server)
	if err != nil {
		return nil, err
	}
	return a.session(server, found)
}

// session is a connection to a server with a token.
func (a *app) session(server *url.URL, found foundToken) (*session, error) {
	if a.flags.timeout <= 0 {
		return nil, usagef("--timeout must be positive")
	}
	address := addressOf(server)
	tr := newTransport(address)

	hc := &http.Client{
		Transport: tr,
		// An API does not redirect; following could carry the token elsewhere.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	client := connect.NewClient(
		connecthttp.NewTransport(hc, address, connecthttp.WithReadMaxBytes(maxResponse)), authorize(found.text))
	return &session{
		server:    strings.TrimRight(server.Redacted(), "/"),
		token:     found,
		timeout:   a.flags.timeout,
		transport: tr,
		sleep:     a.env.Sleep,

		kbs:     granaryv1connect.NewKnowledgeBaseServiceClient(client),
		docs:    granaryv1connect.NewDocumentServiceClient(client),
		sites:   granaryv1connect.NewSiteServiceClient(client),
		sources: granaryv1connect.NewConnectorServiceClient(client),
		drafts:  granaryv1connect.NewDraftServiceClient(client),
		search:  granaryv1connect.NewSearchServiceClient(client),
		answers: granaryv1connect.NewAskServiceClient(client),
		quality: granaryv1connect.NewQualityServiceClient(client),
		events:  granaryv1connect.NewEventServiceClient(client),
		tenants: granaryv1connect.NewTenantServiceClient(client),
		erasure: granaryv1connect.NewErasureServiceClient(client),
		files:   granaryv1connect.NewFileServiceClient(client),
		archive: granaryv1connect.NewArchiveServiceClient(client),
		cluster: granaryv1connect.NewClusterServiceClient(client),
		audit:   granaryv1connect.NewAuditServiceClient(client),
		audits:  granaryv1connect.NewAuditAdminServiceClient(client),
		keys:    granaryv1connect.NewEncryptionServiceClient(client),
		access:  granaryv1connect.NewAccessServiceClient(client),
		rules:   granaryv1connect.NewAccessRuleServiceClient(client),
		groups:  granaryv1connect.NewGroupServiceClient(client),
		admin:   granaryv1connect.NewTenantAdminServiceClient(client),
		bucket:  granaryv1connect.NewBucketServiceClient(client),
		backups: granaryv1connect.NewBackupServiceClient(client),
		hooks:   granaryv1connect.NewWebhookServiceClient(client),
	}, nil
}

// authorize puts the token on every call.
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

// call makes one unary call within the session's time limit.
func call[Req, Res any](ctx context.Context, s *session, rpc func(context.Context, Req) (Res, error), req Req) (Res, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return rpc(ctx, req)
}

// requestID makes a change safe to repeat.
func requestID() string { return uuid.NewString() }

// local wraps a command that prints, and connects by itself or not at all.
func (a *app) local(body func(ctx context.Context, out *output, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		out, err := a.output()
		if err != nil {
			return err
		}
		return cmp.Or(body(cmd.Context(), out, args), out.writeErr)
	}
}
