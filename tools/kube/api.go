package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"testing"
	"time"
)

// Object is any Kubernetes object, as decoded JSON.
type Object = map[string]any

// StatusError is an error response of the API server.
type StatusError struct {
	Code    int
	Reason  string // such as NotFound
	Message string
}

// Error implements error.
func (e *StatusError) Error() string { return fmt.Sprintf("%d %s: %s", e.Code, e.Reason, e.Message) }

// NotFound reports whether err is a 404 response.
func NotFound(err error) bool {
	var e *StatusError
	return errors.As(err, &e) && e.Code == http.StatusNotFound
}

// Do sends in as JSON to a path such as /api/v1/pods, and decodes the response into out. Both may be nil.
func (c *Cluster) Do(ctx context.Context, method, path string, in, out any) error {
	return c.send(ctx, method, path, "application/json", in, out)
}

// Patch applies a JSON merge patch to an object.
func (c *Cluster) Patch(ctx context.Context, path string, in, out any) error {
	return c.send(ctx, http.MethodPatch, path, "application/merge-patch+json", in, out)
}

func (c *Cluster) send(ctx context.Context, method, path, kind string, in, out any) error {
	body := new(bytes.Buffer)
	if in != nil {
		if err := json.NewEncoder(body).Encode(in); err != nil {
			return fmt.Errorf("kube: %w", err)
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, c.URL+path, body)
	if err != nil {
		return fmt.Errorf("kube: %w", err)
	}
	req.Header.Set("Authorization", "Bearer "+c.Token)
	if c.account != "" {
		req.Header.Set("Impersonate-User", c.account)
	}
	req.Header.Set("Content-Type", kind)
	req.Header.Set("Accept", "application/json")
	res, err := c.client.Do(req)
	if err != nil {
		return fmt.Errorf("kube: %w", err)
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return fmt.Errorf("kube: %w", err)
	}
	if res.StatusCode >= http.StatusBadRequest {
		refusal := &StatusError{Code: res.StatusCode}
		if json.Unmarshal(text, refusal) != nil {
			refusal.Message = string(text)
		}
		refusal.Code = res.StatusCode
		return refusal
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(text, out)
}

// Apply creates or updates an object as `kubectl apply --server-side --validate=strict` does. Unknown fields are
// an error.
func (c *Cluster) Apply(ctx context.Context, o Object) error { return c.apply(ctx, o, "") }

// Check is Apply as a server-side dry run.
func (c *Cluster) Check(ctx context.Context, o Object) error { return c.apply(ctx, o, "&dryRun=All") }

func (c *Cluster) apply(ctx context.Context, o Object, how string) error {
	where, err := c.PathOf(ctx, o)
	if err != nil {
		return err
	}
	return c.send(
		ctx,
		http.MethodPatch,
		where+"?fieldManager=test&force=true&fieldValidation=Strict"+how,
		"application/apply-patch+yaml",
		o,
		nil,
	)
}

// PathOf returns the URL path of an object, using API discovery.
func (c *Cluster) PathOf(ctx context.Context, o Object) (string, error) {
	version, _ := o["apiVersion"].(string)
	kind, _ := o["kind"].(string)
	meta, _ := o["metadata"].(Object)
	name, _ := meta["name"].(string)
	namespace, _ := meta["namespace"].(string)
	base := "/apis/" + version
	if version == "v1" {
		base = "/api/v1"
	}
	var list struct {
		Resources []struct {
			Name, Kind string
			Namespaced bool
		}
	}
	if err := c.Do(ctx, http.MethodGet, base, nil, &list); err != nil {
		return "", fmt.Errorf("kube: %s %s: %w", version, kind, err)
	}
	for _, r := range list.Resources {
		if r.Kind != kind || path.Base(r.Name) != r.Name { // a subresource
			continue
		}
		if r.Namespaced {
			if namespace == "" {
				namespace = "default"
			}
			base += "/namespaces/" + url.PathEscape(namespace)
		}
		return base + "/" + r.Name + "/" + url.PathEscape(name), nil
	}
	return "", fmt.Errorf("kube: the API has no %s %s", version, kind)
}

// Await polls until ok returns true, and fails the test on a timeout. It has to poll, because the awaited events
// happen in other processes.
func Await(t testing.TB, what string, ok func(context.Context) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	for !ok(ctx) {
		select {
		case <-ctx.Done():
			t.Fatalf("kube: not in time: %s", what)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
