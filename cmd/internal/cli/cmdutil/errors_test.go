package cmdutil

import (
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"slices"
	"strings"
	"testing"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
)

func TestNotesDoNotRepeatTheMessage(t *testing.T) {
	d := Details{
		fields: []*errdetails.BadRequest_FieldViolation{{Field: "name", Description: "must not be empty"}, {
			Field:       "top_n",
			Description: "is too large",
		}},
		quotas: []*errdetails.QuotaFailure_Violation{{Subject: "tenants/acme", Description: "is too large"}},
	}
	for message, want := range map[string][]string{
		"The request is not valid: name: must not be empty.": {"top_n: is too large", "quota tenants/acme: is too large"},
		"is too large": {"name: must not be empty", "field: top_n", "quota tenants/acme"},
	} {
		if got := d.notes(message); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}
}

func TestInvalidCertificatesNameTheirProblem(t *testing.T) {
	cert := &x509.Certificate{DNSNames: []string{"other.example.com"}}
	for want, cause := range map[string]error{
		"is for another host\n  x509: certificate is valid for other.example.com": x509.HostnameError{
			Certificate: cert,
			Host:        "kb.example.com",
		},
		"is not valid\n  x509: certificate has expired": x509.CertificateInvalidError{
			Cert:   cert,
			Reason: x509.Expired,
		},
	} {
		var text strings.Builder
		err := asTLSError(&url.URL{Host: "kb.example.com"}, &tls.CertificateVerificationError{Err: cause})
		PrintFailure(&text, "", new(Session).Explain(t.Context(), err))
		if !strings.Contains(text.String(), "the TLS certificate of kb.example.com "+want) {
			t.Errorf("got %q, want %q", text.String(), want)
		}
	}
}
