package client

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"github.com/google/uuid"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Client calls a Granary server with one token. It is safe for concurrent use.
type Client struct {
	conn   *connect.Client
	kbs    granaryv1connect.KnowledgeBaseServiceClient
	docs   granaryv1connect.DocumentServiceClient
	search granaryv1connect.SearchServiceClient
	events granaryv1connect.EventServiceClient
}

// Option configures a [Client].
type Option func(*options)

type options struct {
	token     func(context.Context) (string, error)
	http      connecthttp.HTTPClient
	onWarning func(string)
}

// Token authenticates with an access token or API key.
func Token(token string) Option {
	return TokenFunc(func(context.Context) (string, error) { return token, nil })
}

// TokenFunc supplies the token for each call. Use it for tokens that expire or rotate.
func TokenFunc(token func(context.Context) (string, error)) Option {
	return func(o *options) { o.token = token }
}

// HTTP sets the HTTP client. The default client does not follow redirects.
func HTTP(client *http.Client) Option { return func(o *options) { o.http = client } }

// New creates a client for a server URL such as http://127.0.0.1:8080. It does not connect.
func New(server string, choices ...Option) (*Client, error) {
	if !strings.HasPrefix(server, "http://") && !strings.HasPrefix(server, "https://") {
		return nil, errors.New("client: the server address must start with http:// or https://")
	}
	o := options{http: &http.Client{
		// An API does not redirect; following could carry the token elsewhere.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	for _, choose := range choices {
		choose(&o)
	}

	web := responseChecker{next: o.http, onWarning: o.onWarning}
	transport := connecthttp.NewTransport(web, strings.TrimRight(server, "/"))
	conn := connect.NewClient(transport, Retrier{}.RetryTransfers, o.headers)
	return &Client{
		conn:   conn,
		kbs:    granaryv1connect.NewKnowledgeBaseServiceClient(conn),
		docs:   granaryv1connect.NewDocumentServiceClient(conn),
		search: granaryv1connect.NewSearchServiceClient(conn),
		events: granaryv1connect.NewEventServiceClient(conn),
	}, nil
}

// headers adds the token and the idempotency key to every call.
func (o *options) headers(next connect.ClientFunc) connect.ClientFunc {
	return func(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
		info, ok := connect.CallInfoForClientContext(ctx)
		if !ok {
			return next(ctx, spec)
		}
		if key, ok := ctx.Value(callKey{}).(string); ok && key != "" {
			info.RequestHeader().Set("Idempotency-Key", key)
		}
		if o.token != nil {
			token, err := o.token(ctx)
			if err != nil {
				return nil, err
			}
			info.RequestHeader().Set("Authorization", "Bearer "+token)
		}
		return next(ctx, spec)
	}
}

// Conn returns the authenticated connection, for the generated clients in package granaryv1connect.
func (c *Client) Conn() *connect.Client { return c.conn }

// callKey finds the idempotency key of a call in its context.
type callKey struct{}

// Call calls a method of a generated client with an idempotency key, and retries transient errors.
func Call[Req, Res any](ctx context.Context, method func(context.Context, Req) (Res, error), request Req) (Res, error) {
	key := uuid.NewString()
	if r, ok := any(request).(interface{ GetRequestId() string }); ok && r.GetRequestId() != "" {
		key = r.GetRequestId()
	}
	ctx = context.WithValue(ctx, callKey{}, key)
	var answer Res
	err := retry(ctx, func() (err error) {
		answer, err = method(ctx, request)
		return err
	})
	return answer, err
}

// KB returns a handle to a knowledge base. It does not check that the knowledge base exists.
func (c *Client) KB(id string) *KB {
	return &KB{client: c, ID: strings.TrimPrefix(id, "knowledgeBases/")}
}

// CreateKB creates a knowledge base. If it already exists, the error has the reason KNOWLEDGE_BASE_EXISTS,
// and the returned handle is still usable.
func (c *Client) CreateKB(ctx context.Context, id string) (*KB, error) {
	_, err := Call(ctx, c.kbs.CreateKnowledgeBase, &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: id})
	return c.KB(id), err
}
