package oauth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/zitadel/oidc/v3/pkg/oidc"
)

// fetchTimeout is short, because a member waits on the consent page.
const fetchTimeout = 5 * time.Second

// metadataDocument is a Client ID Metadata Document: what a client publishes at the URL that is its id.
type metadataDocument struct {
	ClientID     string            `json:"client_id"`
	ClientName   string            `json:"client_name"`
	RedirectURIs []string          `json:"redirect_uris"`
	AuthMethod   oidc.AuthMethod   `json:"token_endpoint_auth_method"`
	AuthMethods  []oidc.AuthMethod `json:"token_endpoint_auth_methods_supported"`
}

// isMetadataURL reports whether a client id has the form that a metadata document requires.
func isMetadataURL(id string) bool {
	u, err := url.Parse(id)
	if err != nil || u.Scheme != "https" || u.Host == "" || u.User != nil || !isPlainASCII(id) {
		return false
	}

	segments := strings.Split(u.Path, "/")
	hasDotSegment := slices.Contains(segments, ".") || slices.Contains(segments, "..")
	return len(u.Path) > 1 && !hasDotSegment && !strings.Contains(id, "#") && len(id) <= maxClientIDBytes
}

// fetchClient returns the client that a metadata document describes.
func fetchClient(ctx context.Context, web http.RoundTripper, id string) (client, error) {
	data, err := download(ctx, web, id)
	if err != nil {
		return client{}, err
	}

	var document metadataDocument
	if json.Unmarshal(data, &document) != nil || document.ClientID != id {
		return client{}, errors.New("its client_id is not the URL of a JSON document with the same client_id")
	}

	// Treating a client as public when it expects to authenticate would silently drop that protection.
	isPublic := document.AuthMethod == "" || document.AuthMethod == oidc.AuthMethodNone
	if !isPublic && !slices.Contains(document.AuthMethods, oidc.AuthMethodNone) {
		return client{}, errors.New("its metadata must allow the token_endpoint_auth_method none")
	}

	u, _ := url.Parse(id) // isMetadataURL has parsed it
	return client{Name: cleanName(document.ClientName), URIs: document.RedirectURIs, publisher: u.Host}, nil
}

func download(ctx context.Context, web http.RoundTripper, address string) ([]byte, error) {
	// The cause is left out, because it would describe the server's network to the member.
	unreachable := errors.New("its metadata could not be fetched. " +
		"If the server cannot reach the internet, its operator must set auth.apps.registration_only")

	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, unreachable
	}
	req.Header.Set("Accept", "application/json")
	req.Close = true // members consent rarely, so an idle connection would only have to be closed at shutdown

	// A transport follows no redirect, with which another host could speak for the one that members are shown.
	res, err := web.RoundTrip(req)
	if err != nil {
		return nil, unreachable
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the URL of its metadata answered with the status %d", res.StatusCode)
	}

	data, err := io.ReadAll(io.LimitReader(res.Body, maxMetadataBytes+1))
	if err != nil {
		return nil, unreachable
	}
	if len(data) > maxMetadataBytes {
		return nil, errors.New("its metadata is larger than 16 KiB")
	}
	return data, nil
}
