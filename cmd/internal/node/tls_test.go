package node_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
)

// certificate makes a self-signed certificate for 127.0.0.1.
func certificate(t *testing.T, dir string) (certFile, keyFile string, pool *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	tmpl := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().Add(time.Hour),
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA:                  true,
		BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certFile, keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if err := errors.Join(os.WriteFile(certFile, cert, 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw}), 0o600)); err != nil {
		t.Fatal(err)
	}
	pool = x509.NewCertPool()
	pool.AppendCertsFromPEM(cert)
	return certFile, keyFile, pool
}

// Off loopback, plaintext requires the operator to declare that TLS ends elsewhere.
func TestPlainTextIsForLoopbackOnly(t *testing.T) {
	for name, c := range map[string]struct {
		cfg node.Config
		ok  bool
	}{
		"loopback":         {node.Config{Listen: "127.0.0.1:1", Auth: node.AuthConfig{KeyFile: "k"}}, true},
		"everywhere":       {node.Config{Listen: ":1", Auth: node.AuthConfig{KeyFile: "k"}}, false},
		"behind a proxy":   {node.Config{Listen: ":1", Auth: node.AuthConfig{KeyFile: "k"}, TLS: node.TLSConfig{Upstream: true}}, true},
		"certificate":      {node.Config{Listen: ":1", Auth: node.AuthConfig{KeyFile: "k"}, TLS: node.TLSConfig{CertFile: "c", KeyFile: "k"}}, true},
		"half":             {node.Config{Auth: node.AuthConfig{KeyFile: "k"}, TLS: node.TLSConfig{CertFile: "c"}}, false},
		"dev everywhere":   {node.Config{Dev: true, Listen: ":1", TLS: node.TLSConfig{Upstream: true}}, false},
		"no way to log in": {node.Config{Listen: "127.0.0.1:1"}, false},
	} {
		if _, err := c.cfg.Complete(); (err == nil) != c.ok || err != nil && !errors.Is(err, node.ErrConfig) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestServesTLSWithHTTP2(t *testing.T) {
	dir := t.TempDir()
	certFile, keyFile, pool := certificate(t, dir)
	cfg, err := node.Config{
		Data:   filepath.Join(dir, "data"),
		Listen: "127.0.0.1:0",
		Auth:   node.AuthConfig{KeyFile: filepath.Join(dir, "key")},
		TLS:    node.TLSConfig{CertFile: certFile, KeyFile: keyFile},
	}.Complete()
	if err != nil {
		t.Fatal(err)
	}
	n, err := node.Start(t.Context(), cfg, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	tr := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}, ForceAttemptHTTP2: true}
	defer tr.CloseIdleConnections()
	r, err := (&http.Client{Transport: tr}).Get(n.URL() + "/ready")
	if err != nil {
		t.Fatal(err)
	}
	_ = r.Body.Close()
	if r.StatusCode != http.StatusOK || r.ProtoMajor != 2 {
		t.Errorf("%s over HTTP/%d", r.Status, r.ProtoMajor)
	}
	if r, err := http.Get("http://" + n.Addr().String() + "/ready"); err == nil {
		_ = r.Body.Close()
		if r.StatusCode == http.StatusOK {
			t.Error("plain text is answered")
		}
	}
}

// New connections get a replaced certificate, and open ones stay. An invalid key pair is logged and
// ignored.
func TestCertificateIsReloadedWithoutARestart_I2(t *testing.T) {
	dir := t.TempDir()
	certFile, keyFile, first := certificate(t, dir)
	cfg, err := node.Config{
		Data:    filepath.Join(dir, "data"),
		Listen:  "127.0.0.1:0",
		Auth:    node.AuthConfig{KeyFile: filepath.Join(dir, "signing-key")},
		TLS:     node.TLSConfig{CertFile: certFile, KeyFile: keyFile},
		Metrics: node.MetricsConfig{Listen: "127.0.0.1:0"},
	}.Complete()
	if err != nil {
		t.Fatal(err)
	}
	n, err := node.Start(t.Context(), cfg, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	open := clientTrusting(first)
	defer open.CloseIdleConnections()
	if _, err := get(open, n.URL()+"/health"); err != nil {
		t.Fatal(err)
	}
	_, _, second := certificate(t, dir)
	nodetest.Await(t, "the new certificate is shown", func() bool { return handshakeSucceeds(second, n.URL()) })
	if handshakeSucceeds(first, n.URL()) {
		t.Error("the old certificate is shown, too")
	}
	if _, err := get(open, n.URL()+"/health"); err != nil {
		t.Errorf("over a connection from before: %v", err)
	}

	refused := func(text string) bool {
		c := clientTrusting(second)
		defer c.CloseIdleConnections()
		body, err := get(c, "https://"+n.MetricsAddr().String()+"/metrics")
		return err == nil && strings.Contains(body, "granary_changed_files_refused{files=\"api\"} "+text)
	}
	if !refused("0") {
		t.Error("files that are good are refused")
	}
	if err := os.WriteFile(keyFile, []byte("no key"), 0o600); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the metrics say that the pair cannot be used", func() bool { return refused("1") })
	if !handshakeSucceeds(second, n.URL()) {
		t.Error("the last good certificate is not shown any more")
	}
	_, _, third := certificate(t, dir)
	nodetest.Await(t, "a good pair ends that", func() bool { return handshakeSucceeds(third, n.URL()) })
}

// clientTrusting returns a client that trusts only the certificates in pool.
func clientTrusting(pool *x509.CertPool) *http.Client {
	return &http.Client{Transport: &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: pool},
		ForceAttemptHTTP2: true,
	}}
}

// handshakeSucceeds reports whether a new connection gets a certificate from pool.
func handshakeSucceeds(pool *x509.CertPool, url string) bool {
	c := clientTrusting(pool)
	defer c.CloseIdleConnections()
	_, err := get(c, url+"/health")
	return err == nil
}

func get(c *http.Client, url string) (string, error) {
	r, err := c.Get(url)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	return string(body), err
}
