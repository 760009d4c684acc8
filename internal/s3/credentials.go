package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// The kinds of credentials that an operator can choose.
const (
	KindKeys = "keys" // an access key
	KindAWS  = "aws"  // the IAM role of the pod, task or instance
)

const (
	roleTimeout = 10 * time.Second
	// renewalPause is how long credentials that are still valid are used after their renewal has failed.
	renewalPause = 30 * time.Second
)

// ErrNoKey means that a part of the access key is missing.
var ErrNoKey = errors.New("an access key is required")

// A CredentialSource is called for each request, so that credentials can rotate.
type CredentialSource func(context.Context) (Credentials, error)

// FixedKey returns the source of an access key that does not change.
func FixedKey(id, secret string) CredentialSource {
	return func(context.Context) (Credentials, error) {
		return Credentials{AccessKeyID: id, SecretAccessKey: secret}, nil
	}
}

// NewCredentialSource returns the source of a kind, which defaults to [KindKeys]. id and secret return the current access
// key. The kind must never come from a tenant, who would get the rights of the server's machine.
func NewCredentialSource(kind string, id, secret func() string) (CredentialSource, error) {
	switch {
	case kind == KindAWS && id()+secret() != "":
		return nil, errors.New("the credentials aws cannot be combined with an access key")
	case kind == KindAWS:
		return newRole(&http.Transport{Proxy: proxyForSTS, DisableKeepAlives: true}).current, nil
	case kind != KindKeys && kind != "":
		return nil, errors.New("credentials must be keys or aws")
	case id() == "" || secret() == "":
		return nil, ErrNoKey
	}

	return func(context.Context) (Credentials, error) {
		return Credentials{AccessKeyID: id(), SecretAccessKey: secret()}, nil
	}, nil
}

// proxyForSTS reaches metadata services directly, which use plain HTTP. A proxy would answer with its own role.
func proxyForSTS(req *http.Request) (*url.URL, error) {
	if req.URL.Scheme != "https" {
		return nil, nil
	}
	return http.ProxyFromEnvironment(req)
}

// role caches the temporary credentials of an IAM role. The library finds it through a web identity token, a
// container's endpoint or the instance metadata, in this order.
type role struct {
	lock     chan struct{} // a mutex whose waiters can be canceled
	provider credentials.IAM
	cached   Credentials
	expires  time.Time
	failedAt time.Time
}

func newRole(transport http.RoundTripper) *role {
	return &role{
		lock:     make(chan struct{}, 1),
		provider: credentials.IAM{Client: &http.Client{Transport: transport, Timeout: roleTimeout}},
	}
}

func (r *role) current(ctx context.Context) (Credentials, error) {
	select {
	case r.lock <- struct{}{}:
		defer func() { <-r.lock }()
	case <-ctx.Done():
		return Credentials{}, ctx.Err()
	}

	// The provider calls credentials expired well before they are, which leaves time for a renewal to fail.
	isDue := r.provider.IsExpired() && time.Since(r.failedAt) >= renewalPause
	if !isDue && time.Now().Before(r.expires) {
		return r.cached, nil
	}

	if err := r.renew(ctx); err != nil {
		r.failedAt = time.Now()
		if !r.failedAt.Before(r.expires) {
			return Credentials{}, fmt.Errorf("cannot get the credentials of an IAM role: %w", err)
		}
	}
	return r.cached, nil
}

func (r *role) renew(ctx context.Context) error {
	value, err := r.provider.RetrieveWithCredContext(&credentials.CredContext{Context: ctx})
	if err != nil {
		return err
	}
	if value.AccessKeyID == "" || value.SecretAccessKey == "" {
		return errors.New("the response has no access key")
	}

	r.cached = Credentials{value.AccessKeyID, value.SecretAccessKey, value.SessionToken}
	r.expires = value.Expiration
	return nil
}
