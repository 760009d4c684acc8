package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"

	"granary.dev/granary/internal/reload"
)

// NodeName is the DNS name that every node's certificate must have as a subject alternative name. Nodes are
// authenticated by it and by their CA, not by host name, so their addresses may change.
const NodeName = "granary-node"

// TLSConfig creates the mutual TLS configurations for [Config] and [ServerConfig] from PEM files: the cluster's CA, and
// this node's certificate and key. Both sides must present a certificate that the CA signed for [NodeName], with the
// matching key usage. Only TLS 1.3 is allowed.
//
// Changed [Files] are reloaded, which is logged unless logger is nil.
func TLSConfig(caFile, certFile, keyFile string, logger *slog.Logger) (client, server *tls.Config, err error) {
	k, err := ReadCredential(caFile, certFile, keyFile, logger)
	if err != nil {
		return nil, nil, err
	}
	client, server = TLSConfigOf(k)
	return client, server, nil
}

// ReadCredential reads the files for [TLSConfigOf].
func ReadCredential(caFile, certFile, keyFile string, logger *slog.Logger) (*reload.Files[Credential], error) {
	return reload.ReadFiles(
		logger,
		func() (Credential, error) { return readCredential(caFile, certFile, keyFile) },
		caFile,
		certFile,
		keyFile,
	)
}

// TLSConfigOf is [TLSConfig] for files that were read.
func TLSConfigOf(k *reload.Files[Credential]) (client, server *tls.Config) {
	client = &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: []string{"h2"},
		ServerName: NodeName,
		// VerifyConnection verifies instead, against the current CA, which may have been rotated.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			return k.Current().verify(s, x509.ExtKeyUsageServerAuth)
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return k.Current().Cert, nil
		},
	}
	server = &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{"h2"},
		ClientAuth:             tls.RequireAnyClientCert, // verified below
		SessionTicketsDisabled: true,                     // each connection is verified again
		VerifyConnection: func(s tls.ConnectionState) error {
			return k.Current().verify(s, x509.ExtKeyUsageClientAuth)
		},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return k.Current().Cert, nil
		},
	}
	return client, server
}

// Credential holds a node's CA, certificate and key.
type Credential struct {
	roots *x509.CertPool
	Cert  *tls.Certificate
}

// readCredential reads the CA, the certificate and its key.
func readCredential(caFile, certFile, keyFile string) (c Credential, err error) {
	pem, err := os.ReadFile(caFile)
	if err != nil {
		return c, fmt.Errorf("transport: TLS CA: %w", err)
	}
	c.roots = x509.NewCertPool()
	if !c.roots.AppendCertsFromPEM(pem) {
		return c, fmt.Errorf("transport: TLS CA: no certificate found in %s", caFile)
	}
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return c, fmt.Errorf("transport: TLS certificate: %w", err)
	}
	c.Cert = &cert
	return c, nil
}

var errNoCertificate = errors.New("transport: the peer presented no certificate")

// verify checks the peer's certificate.
func (c Credential) verify(s tls.ConnectionState, usage x509.ExtKeyUsage) error {
	if len(s.PeerCertificates) == 0 {
		return errNoCertificate
	}
	between := x509.NewCertPool()
	for _, other := range s.PeerCertificates[1:] {
		between.AddCert(other)
	}
	if _, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots:         c.roots,
		Intermediates: between,
		DNSName:       NodeName,
		KeyUsages:     []x509.ExtKeyUsage{usage},
	}); err != nil {
		return fmt.Errorf("transport: peer certificate: %w", err)
	}
	return nil
}

// IsLoopback reports whether "host:port" is a loopback address. Host names are not resolved; only localhost counts.
func IsLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback()
}
