package cmdutil

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/url"
)

// TLSError is a mismatch between the TLS setup of the client and the server. No request was
// delivered, and a retry cannot help.
type TLSError struct{ Failure }

// tlsRequired is the error for an http:// URL that points to a TLS port.
func tlsRequired(server *url.URL) error {
	return &TLSError{Failure{
		Message: server.Host + " expects TLS, but the server URL starts with http://",
		Notes:   []string{"use https://" + server.Host},
	}}
}

// asTLSError explains a failed TLS handshake. It returns other errors unchanged.
func asTLSError(server *url.URL, err error) error {
	if header, ok := errors.AsType[tls.RecordHeaderError](err); ok && string(header.RecordHeader[:]) == "HTTP/" {
		return &TLSError{Failure{
			Message: server.Host + " serves plain HTTP, but the server URL starts with https://",
			Notes:   []string{"use http://" + server.Host + ", or configure TLS on the server"},
			Cause:   err,
		}}
	}

	invalid, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok {
		return err
	}

	problem, remedy := "is not valid", "check the system clock, or ask the operator to renew the certificate"
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		problem, remedy = "is signed by an unknown CA", "add the CA certificate to the system's trust store, or on Linux set SSL_CERT_FILE to its PEM file"
	case errors.As(err, new(x509.HostnameError)):
		problem, remedy = "is for another host", "use a host name that the certificate lists, or ask the operator to add this one"
	}

	return &TLSError{Failure{
		Message: "the TLS certificate of " + server.Host + " " + problem,
		Notes:   []string{invalid.Err.Error(), remedy},
		Cause:   err,
	}}
}
