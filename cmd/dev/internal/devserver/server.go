// Package devserver runs the granary binary as a development server for demos and measurements, and uploads
// documents to it through its API.
package devserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"granary.dev/granary/client"
	"granary.dev/granary/internal/testkit/childproc"
	"granary.dev/granary/internal/testkit/porttest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	startTimeout = 30 * time.Second
	stopTimeout  = 20 * time.Second
)

// Run starts the binary on a free loopback port, calls use with a client of it, and stops it.
// Without dir, the data is in a temporary folder.
func Run(ctx context.Context, binary, dir string, flags []string, use func(*Client) error) (err error) {
	if dir == "" {
		if dir, err = os.MkdirTemp("", "granary-dev-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	binary, absErr := filepath.Abs(binary)
	port, err := porttest.Reserve(ctx, 2)
	defer port.Release()
	if err := errors.Join(absErr, err, os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	url, logPath := "http://"+port.Addr(), filepath.Join(dir, "server.log")
	metrics := fmt.Sprintf("127.0.0.1:%d", port.Port+1)
	_ = os.Remove(logPath) // left by an earlier run, if any
	// Detach from ctx, so that the server is always stopped gracefully.
	cmd := exec.CommandContext(
		context.WithoutCancel(ctx),
		binary,
		"serve",
		"--dev",
		"--data",
		dir,
		"--listen",
		port.Addr(),
		"--metrics",
		metrics,
	)
	cmd.Args = append(cmd.Args, flags...)
	process, err := childproc.Start(cmd, logPath)
	if err != nil {
		return fmt.Errorf("start %s: %w (build it with `make build`)", binary, err)
	}
	// The server prints its URL after it has written its token.
	err = process.Await(ctx, startTimeout, func(context.Context) bool {
		log, _ := os.ReadFile(logPath)
		return strings.Contains(string(log), " on "+url)
	})
	if err != nil {
		process.Kill()
		return err
	}
	defer func() { err = errors.Join(err, process.Stop(context.Background(), os.Interrupt, stopTimeout)) }()
	token, err := os.ReadFile(filepath.Join(dir, "dev-token"))
	if err != nil {
		return fmt.Errorf("read the server's token: %w", err)
	}
	c, err := Dial(url, strings.TrimSpace(string(token)))
	if err != nil {
		return err
	}
	defer c.Close()

	c.PID, c.binary, c.metricsURL = process.PID(), binary, "http://"+metrics+"/metrics"
	c.flags = []string{"--server", url, "--token-file", filepath.Join(dir, "dev-token")}
	return use(c)
}

// Command returns a command of the server's own binary that calls this server. It requires a client from [Run].
func (c *Client) Command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, c.binary, append(args, c.flags...)...)
}

// Client calls the public API as the development tenant.
type Client struct {
	transport *http.Transport
	api       *client.Client
	KBs       granaryv1connect.KnowledgeBaseServiceClient
	Documents granaryv1connect.DocumentServiceClient
	Search    granaryv1connect.SearchServiceClient
	Answers   granaryv1connect.AskServiceClient

	// Of a server that [Run] has started.
	PID        int
	binary     string
	flags      []string
	metricsURL string
}

// Dial returns a client of the server at url. The caller must close it.
func Dial(url, token string) (*Client, error) {
	t := &http.Transport{Protocols: new(http.Protocols)}
	t.Protocols.SetUnencryptedHTTP2(true)
	api, err := client.New(url, client.Token(token), client.HTTP(&http.Client{Transport: t}))
	if err != nil {
		return nil, err
	}
	c := api.Conn()
	return &Client{
		transport: t,
		api:       api,
		KBs:       granaryv1connect.NewKnowledgeBaseServiceClient(c),
		Documents: granaryv1connect.NewDocumentServiceClient(c),
		Search:    granaryv1connect.NewSearchServiceClient(c),
		Answers:   granaryv1connect.NewAskServiceClient(c),
	}, nil
}

// Close frees the connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Wait blocks until some documents of a knowledge base are processed.
func (c *Client) Wait(ctx context.Context, knowledgeBase string, documents []*granaryv1.Document) error {
	return c.api.KB(knowledgeBase).Wait(ctx, documents...)
}
