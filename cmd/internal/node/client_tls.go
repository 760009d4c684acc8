package node

import (
	"crypto/tls"
	"crypto/x509"
	"os"
)

// clientTLS encrypts connections to a server. The file that a setting names has the authority
// of its certificate; without one it is one that the machine trusts.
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

// presents has a client show a certificate to servers that ask for one. Its files are read again
// for each connection, so that it can be renewed.
func presents(c *tls.Config, settings, certFile, keyFile string) error {
	if certFile == "" && keyFile == "" {
		return nil
	}
	if certFile == "" || keyFile == "" {
		return configErrorf("%[1]s.cert_file and %[1]s.key_file must be set together", settings)
	}
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		own, err := tls.LoadX509KeyPair(certFile, keyFile)
		return &own, err
	}
	if _, err := c.GetClientCertificate(nil); err != nil {
		return configErrorf("%s.cert_file: %w", settings, err)
	}
	return nil
}
