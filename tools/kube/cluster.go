package kube

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
)

// Cluster is a running control plane. It is safe for concurrent use.
type Cluster struct {
	URL        string // https://127.0.0.1:PORT
	Token      string // an administrator's token, which may impersonate others
	CAFile     string // PEM file with the CA of the server's certificate
	Kubeconfig string // kubeconfig file with the three values above

	dir       string
	client    *http.Client
	account   string // the impersonated account, if any
	processes []*process
}

// As returns a client that impersonates an account, such as system:serviceaccount:NAMESPACE:NAME, and has its
// RBAC permissions. The equivalent in client-go is rest.Config.Impersonate.
func (c *Cluster) As(account string) *Cluster {
	return &Cluster{
		URL:        c.URL,
		Token:      c.Token,
		CAFile:     c.CAFile,
		Kubeconfig: c.Kubeconfig,
		client:     c.client,
		account:    account,
	}
}

// Start starts a control plane for a test. If its programs are missing, the test is skipped, or fails if
// EnvRequire is set. Starting takes a few seconds, so the tests of a package may want to share one.
func Start(t testing.TB) *Cluster {
	t.Helper()
	c, err := Begin(t.Context())
	skipWithout(t, err)
	t.Cleanup(func() {
		if err := c.Stop(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// Begin starts a control plane outside a test, for example in TestMain. The caller must stop it.
func Begin(ctx context.Context) (*Cluster, error) {
	paths, err := programs()
	if err != nil {
		return nil, err
	}
	// Retry, because another process may take a free port before ours bind it.
	for range 3 {
		var c *Cluster
		if c, err = start(ctx, paths); err == nil {
			return c, nil
		}
		if err = errors.Join(err, c.Stop()); ctx.Err() != nil {
			break
		}
	}
	return nil, err
}

// start makes one attempt. It returns a Cluster even on an error, which the caller must stop.
func start(ctx context.Context, paths map[string]string) (*Cluster, error) {
	c := &Cluster{Token: rand.Text()}
	var err error
	if c.dir, err = os.MkdirTemp("", "granary-kube-"); err != nil {
		return c, fmt.Errorf("kube: %w", err)
	}
	ports, err := freePorts(ctx, 3)
	if err != nil {
		return c, err
	}
	c.URL = "https://127.0.0.1:" + strconv.Itoa(ports[2])
	c.CAFile = filepath.Join(c.dir, "certs", "apiserver.crt") // written by the server; includes its CA
	c.Kubeconfig = filepath.Join(c.dir, "kubeconfig")
	if err := c.writeFiles(); err != nil {
		return c, err
	}
	store := "http://127.0.0.1:" + strconv.Itoa(ports[0])
	if err := c.startStore(ctx, paths[etcd], store, "http://127.0.0.1:"+strconv.Itoa(ports[1])); err != nil {
		return c, err
	}
	if err := c.startAPI(ctx, paths[apiServer], store, ports[2]); err != nil {
		return c, err
	}
	return c, c.startControllers(ctx, paths[controller])
}

func (c *Cluster) file(name string) string { return filepath.Join(c.dir, name) }

func (c *Cluster) writeFiles() error {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return fmt.Errorf("kube: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return fmt.Errorf("kube: %w", err)
	}
	config := fmt.Sprintf(`apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: admin, user: {token: %q}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
`, c.URL, c.CAFile, c.Token)
	for name, text := range map[string]string{
		"kubeconfig": config,
		"tokens.csv": c.Token + ",admin,1,system:masters\n",
		"sa.key":     string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})),
	} {
		if err := os.WriteFile(c.file(name), []byte(text), 0o600); err != nil {
			return fmt.Errorf("kube: %w", err)
		}
	}
	return nil
}

// run starts a program and waits until it is ready.
func (c *Cluster) run(ctx context.Context, name, path string, ready func(context.Context) bool, args ...string) error {
	p, err := startProcess(name, path, c.dir, args...)
	if err != nil {
		return err
	}
	c.processes = append(c.processes, p)
	return p.await(ctx, ready)
}

func (c *Cluster) startStore(ctx context.Context, path, clients, peers string) error {
	healthy := func(ctx context.Context) bool { return answers(ctx, http.DefaultClient, clients+"/health", "") }
	return c.run(ctx, etcd, path, healthy, "--data-dir", c.file("etcd"), "--unsafe-no-fsync", "--log-level", "warn",
		"--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", peers,
		"--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)
}

func (c *Cluster) startAPI(ctx context.Context, path, store string, port int) error {
	ready := func(ctx context.Context) bool {
		if c.client == nil {
			c.client = c.newClient()
		}
		return c.client != nil && answers(ctx, c.client, c.URL+"/readyz", c.Token)
	}
	return c.run(ctx, apiServer, path, ready, "--etcd-servers="+store, "--cert-dir="+c.file("certs"),
		"--secure-port="+strconv.Itoa(port), "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none", // the reconciler rejects a loopback address
		"--service-cluster-ip-range=10.0.0.0/24", "--service-account-issuer="+c.URL,
		"--service-account-key-file="+c.file("sa.key"), "--service-account-signing-key-file="+c.file("sa.key"),
		"--authorization-mode=RBAC", "--token-auth-file="+c.file("tokens.csv"),
		"--disable-admission-plugins=ServiceAccount") // it would reject pods until their account exists
}

// startControllers starts the controller manager. HorizontalPodAutoscalers sync every second, and do not ignore
// pods that have just started.
func (c *Cluster) startControllers(ctx context.Context, path string) error {
	started := func(ctx context.Context) bool { // it has created the default service account
		return answers(ctx, c.client, c.URL+"/api/v1/namespaces/default/serviceaccounts/default", c.Token)
	}
	return c.run(
		ctx,
		controller,
		path,
		started,
		"--kubeconfig="+c.Kubeconfig,
		"--leader-elect=false",
		"--secure-port=0",
		"--root-ca-file="+c.CAFile,
		"--service-account-private-key-file="+c.file("sa.key"),
		"--horizontal-pod-autoscaler-sync-period=1s",
		"--horizontal-pod-autoscaler-cpu-initialization-period=0s",
		"--horizontal-pod-autoscaler-initial-readiness-delay=0s",
	)
}

// newClient returns nil until the server has written its certificate.
func (c *Cluster) newClient() *http.Client {
	text, err := os.ReadFile(c.CAFile)
	pool := x509.NewCertPool()
	if err != nil || !pool.AppendCertsFromPEM(text) {
		return nil
	}
	return &http.Client{Transport: &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12},
		ForceAttemptHTTP2: true,
	}}
}

func answers(ctx context.Context, client *http.Client, url, token string) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return false
	}
	req.Header.Set("Authorization", "Bearer "+token)
	res, err := client.Do(req)
	if err != nil {
		return false
	}
	return res.Body.Close() == nil && res.StatusCode == http.StatusOK
}

// Stop kills all programs and removes their files. It is idempotent.
func (c *Cluster) Stop() error {
	var errs []error
	for _, p := range slices.Backward(c.processes) {
		errs = append(errs, p.kill()) // their state is discarded anyway
	}
	c.processes = nil
	if c.client != nil {
		c.client.CloseIdleConnections()
	}
	http.DefaultClient.CloseIdleConnections()
	return errors.Join(append(errs, os.RemoveAll(c.dir))...)
}
