package auth

import (
	"context"
	"errors"
	"net"
	"net/http"
	"testing"
)

// B1: URLs that keys must not be fetched from are rejected before any dial. The dialer only records, so
// that nothing leaves the machine if the check fails.
func TestB1_KeysAreFetchedInPlaintextOnlyFromLoopback(t *testing.T) {
	var dialled []string
	client := newClient()
	transport := client.Transport.(*http.Transport)
	transport.Proxy = nil
	transport.DialContext = func(_ context.Context, _, address string) (net.Conn, error) {
		dialled = append(dialled, address)
		return nil, errors.New("recorded, not dialled")
	}
	for _, from := range []string{"http://192.0.2.1/keys", "http://idp.example/keys", "http://localhost.example/keys", "http://169.254.169.254/", "file:///etc/passwd", "https://u:p@idp.example/keys", "https:///keys", "https://idp.example/#keys"} {
		if _, err := get(t.Context(), client, from, maxSetBytes); err == nil || len(dialled) > 0 {
			t.Errorf("%s: %v, dialled %v", from, err, dialled)
		}
		dialled = nil
	}
	if _, err := get(
		t.Context(),
		client,
		"https://idp.example/keys",
		maxSetBytes,
	); err == nil || len(dialled) != 1 ||
		dialled[0] != "idp.example:443" {
		t.Errorf("https is asked: %v, dialled %v", err, dialled)
	}
}
