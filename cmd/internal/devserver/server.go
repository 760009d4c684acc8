// Package devserver runs the real granary binary as a development server for
// programs that show or measure it, and puts documents into it through its API.
package devserver

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"granary.dev/granary/client"
	"granary.dev/granary/internal/childproc"
	"granary.dev/granary/internal/porttest"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	startWithin = 30 * time.Second
	stopWithin  = 20 * time.Second
)

// Server is the granary process.
type Server struct {
	URL     string
	dir     string
	port    *porttest.Reservation
	process *childproc.Process
}

// Start runs the binary on a free port of the loopback address, and waits until it is ready.
func Start(ctx context.Context, binary, dir string, flags ...string) (*Server, error) {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	logPath := filepath.Join(dir, "server.log")
	_ = os.Remove(logPath) // of an earlier run, if any
	port, err := porttest.Reserve(ctx, 1)
	if err != nil {
		return nil, err
	}
	s := &Server{URL: "http://" + port.Addr(), dir: dir, port: port}
	// Without the end of ctx: the server is always stopped in the orderly way.
	cmd := exec.CommandContext(context.WithoutCancel(ctx), binary, "serve", "--dev", "--data", dir, "--listen", port.Addr(), "--metrics", "127.0.0.1:0")
	cmd.Args = append(cmd.Args, flags...)
	if s.process, err = childproc.Start(cmd, logPath); err != nil {
		port.Release()
		return nil, fmt.Errorf("start %s: %w (build it with `make build`)", binary, err)
	}
	// The server prints its URL after it has written its token.
	err = s.process.Await(ctx, startWithin, func(context.Context) bool {
		log, _ := os.ReadFile(logPath)
		return strings.Contains(string(log), " on "+s.URL)
	})
	if err != nil {
		_ = s.Stop() // err has the log already
		return nil, err
	}
	return s, nil
}

// Stop interrupts the server and waits for its end.
func (s *Server) Stop() error {
	defer s.port.Release()
	return s.process.Stop(context.Background(), os.Interrupt, stopWithin)
}

// Client speaks the public API as the development tenant.
type Client struct {
	transport *http.Transport
	api       *client.Client
	KBs       granaryv1connect.KnowledgeBaseServiceClient
	Documents granaryv1connect.DocumentServiceClient
	Search    granaryv1connect.SearchServiceClient
}

// Dial connects to the server; Close ends that.
func (s *Server) Dial() (*Client, error) {
	token, err := os.ReadFile(filepath.Join(s.dir, "dev-token"))
	if err != nil {
		return nil, fmt.Errorf("read the server's token: %w", err)
	}
	return Dial(s.URL, strings.TrimSpace(string(token)))
}

// Dial connects to any server.
func Dial(url, token string) (*Client, error) {
	t := &http.Transport{Protocols: new(http.Protocols)}
	t.Protocols.SetUnencryptedHTTP2(true)
	api, err := client.New(url, client.Token(token), client.HTTP(&http.Client{Transport: t}))
	if err != nil {
		return nil, err
	}
	c := api.Conn()
	return &Client{transport: t, api: api,
		KBs:       granaryv1connect.NewKnowledgeBaseServiceClient(c),
		Documents: granaryv1connect.NewDocumentServiceClient(c),
		Search:    granaryv1connect.NewSearchServiceClient(c),
	}, nil
}

// Close frees the connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }
