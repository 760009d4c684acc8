package node

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"time"

	"granary.dev/granary/cluster"
	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/internal/reload"
)

// serverTLS returns the TLS configuration of the API and metrics ports, or nil without a certificate. The
// certificate is reloaded when its files change.
func (n *Node) serverTLS(protocols ...string) (*tls.Config, error) {
	t := n.cfg.TLS
	if t.CertFile == "" {
		return nil, nil
	}
	if n.certificate == nil {
		var err error
		n.certificate, err = reload.ReadFiles(n.log, keyPairReader(t.CertFile, t.KeyFile), t.CertFile, t.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("tls: %w", err)
		}
	}
	return &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return n.certificate.Current(), nil },
		MinVersion:     tls.VersionTLS12,
		NextProtos:     protocols,
	}, nil
}

// configureClusterTLS sets up mutual TLS between nodes, and gossip encryption. The files are reloaded when
// they change.
func (n *Node) configureClusterTLS(out *cluster.Shared) error {
	k := &n.cfg.Cluster
	if k.CertFile != "" {
		own, err := transport.ReadCredential(k.CAFile, k.CertFile, k.KeyFile, n.log)
		if err != nil {
			return err
		}
		out.ClientTLS, out.ServerTLS = transport.TLSConfigOf(own)
		if err := errors.Join(watchFiles(n.metrics, "nodes", own),
			n.metrics.Certificate("nodes", func() time.Time { return own.Current().Cert.Leaf.NotAfter })); err != nil {
			return err
		}
	}
	if k.GossipKeyFile == "" {
		return nil
	}
	keys, err := reload.ReadFiles(
		n.log,
		func() ([][]byte, error) { return readGossipKeys(k.GossipKeyFile) },
		k.GossipKeyFile,
	)
	if err != nil {
		return err
	}
	out.Gossip.Keys = keys.Current
	return watchFiles(n.metrics, "gossip", keys)
}

// watchFiles exports a metric that shows when changed files were rejected.
func watchFiles[T any](m *metrics.Registry, name string, f *reload.Files[T]) error {
	return m.Files(name, f.Refused)
}

// clientTLS returns the TLS configuration for connecting to a service. Without caFile, the system's roots
// apply. setting names the file in errors.
func clientTLS(setting, caFile string) (*tls.Config, error) {
	out := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile == "" {
		return out, nil
	}
	pem, err := os.ReadFile(caFile)
	if err != nil {
		return nil, configErrorf("%s: %w", setting, err)
	}
	if out.RootCAs = x509.NewCertPool(); !out.RootCAs.AppendCertsFromPEM(pem) {
		return nil, configErrorf("%s: no certificate found in %s", setting, caFile)
	}
	return out, nil
}

// setClientCertificate adds a client certificate to c, which is reloaded when its files change.
func setClientCertificate(files *reload.Set, c *tls.Config, settings, certFile, keyFile string) error {
	if certFile == "" && keyFile == "" {
		return nil
	}
	if certFile == "" || keyFile == "" {
		return configErrorf("%[1]s.cert_file and %[1]s.key_file must be set together", settings)
	}

	own, err := reload.Add(files, keyPairReader(certFile, keyFile), certFile, keyFile)
	if err != nil {
		return configErrorf("%s.cert_file: %w", settings, err)
	}

	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own.Current(), nil }
	return nil
}

func keyPairReader(certFile, keyFile string) func() (*tls.Certificate, error) {
	return func() (*tls.Certificate, error) {
		cert, err := tls.LoadX509KeyPair(certFile, keyFile)
		return &cert, err
	}
}
