//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"time"

	granary "granary.dev/granary/client"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// proxyTimeout is how long the soak's load balancer waits for a node's response.
const proxyTimeout = 10 * time.Second

// soakClient is the Go client library with one credential.
type soakClient struct {
	clients
	access     granaryv1connect.AccessServiceClient
	connectors granaryv1connect.ConnectorServiceClient
	backups    granaryv1connect.BackupServiceClient
}

// connectFunc returns a client of some server.
type connectFunc func(token string) soakClient

// connect returns a client whose requests go to a random node that is ready.
func (s *soak) connect(token string) soakClient {
	nodes := s.cluster.members
	return s.newClient(token, func() string { return nodes[s.front.next(rand.IntN(len(nodes)), len(nodes))].api })
}

// connectTo is like connect, for one server.
func (s *soak) connectTo(address string) connectFunc {
	return func(token string) soakClient { return s.newClient(token, func() string { return address }) }
}

func (s *soak) newClient(token string, pick func() string) soakClient {
	web := &http.Client{Transport: soakProxy{s.transport, pick}}
	library, err := granary.New("http://"+pick(), granary.Token(token), granary.HTTP(web))
	must(s.t, err)

	conn := library.Conn()
	return soakClient{
		clients: clients{
			kbs:    granaryv1connect.NewKnowledgeBaseServiceClient(conn),
			docs:   granaryv1connect.NewDocumentServiceClient(conn),
			search: granaryv1connect.NewSearchServiceClient(conn),
		},
		access:     granaryv1connect.NewAccessServiceClient(conn),
		connectors: granaryv1connect.NewConnectorServiceClient(conn),
		backups:    granaryv1connect.NewBackupServiceClient(conn),
	}
}

// soakProxy acts as a load balancer that never retries: if its node does not respond, the client gets a 502.
type soakProxy struct {
	next http.RoundTripper
	pick func() string
}

// RoundTrip implements http.RoundTripper.
func (p soakProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Host, r.Host = p.pick(), ""
	r.GetBody = nil // Go repeats a request with an idempotency key by itself if it can

	res, err := p.next.RoundTrip(r)
	if err != nil {
		res = &http.Response{
			Status:     "502 Bad Gateway",
			StatusCode: http.StatusBadGateway,
			Header:     http.Header{},
			Body:       http.NoBody,
			Request:    r,
		}
	}
	return res, nil
}

// addText adds a document whose text has the word of its id.
func (c soakClient) addText(ctx context.Context, kb, id string) error {
	_, err := granary.Call(ctx, c.docs.CreateDocument, textRequest(kb, id))
	return err
}

func textRequest(kb, id string) *v1.CreateDocumentRequest {
	return &v1.CreateDocumentRequest{
		Spec:   &v1.DocumentSpec{KnowledgeBase: kb, DocumentId: id, DisplayName: id + ".txt"},
		Source: &v1.CreateDocumentRequest_Text{Text: soakText(id)},
	}
}

// soakText returns a new text with the word of an id.
func soakText(id string) string {
	return fmt.Sprintf("The barge %s has brought %d sacks of barley to the silo by the river.", wordOf(id), rand.Int())
}

// finds reports whether a keyword search finds the word of an id. user may be nil.
func (c soakClient) finds(ctx context.Context, kb, id string, user *v1.EndUser) (bool, error) {
	res, err := granary.Call(ctx, c.search.Search, &v1.SearchRequest{
		KnowledgeBase: kb,
		Query:         wordOf(id),
		AsUser:        user,
		Retrieval:     &v1.RetrievalConfig{Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
	})
	return len(res.GetHits()) > 0, err
}

// awaitTrue polls a condition until it holds, fails, or has taken soakPatience.
func awaitTrue(ctx context.Context, condition func() (bool, error)) error {
	end := time.Now().Add(soakPatience)
	for time.Now().Before(end) {
		if ok, err := condition(); ok || err != nil {
			return err
		}
		sleep(ctx, 250*time.Millisecond)
	}
	return errors.New("it has not happened within " + soakPatience.String())
}

// runAsOperator runs a command of the CLI against a server.
func (s *soak) runAsOperator(address string, args ...string) {
	s.t.Helper()
	operator, _ := tokens(s.t, s.keyFile())
	cmd := exec.CommandContext(s.t.Context(), binary, args...)
	cmd.Env = append(os.Environ(),
		"GRANARY_SERVER=http://"+address, "GRANARY_OPERATOR_TOKEN="+operator, "XDG_CONFIG_HOME="+s.cluster.dir)

	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("granary %s %s: %v\n%s", args[0], args[1], err, out)
	}
}
