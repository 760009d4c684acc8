package gateway_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// INV5: each RPC that changes a tenant or its access accepts a request id in the message or in the header.
// The grain gets the same call either way.
func TestINV5_TenantWritesCarryTheirIdempotencyKey(t *testing.T) {
	env := start(t)
	env.grains.fail(apierror.Errorf(apierror.CodeAborted, "REACHED", "the grain was reached"))
	bodies, checked := unaryMethods(t), 0
	for _, m := range publicMethods(t) {
		service := string(m.Parent().Name())
		procedure := "/" + string(m.Parent().FullName()) + "/" + string(m.Name())
		if m.IsStreamingClient() || !strings.HasPrefix(service, "Tenant") && service != "AccessService" ||
			isReadOnly(m) {
			continue
		}
		if m.Name() == "CreateScopedToken" {
			continue // it stores nothing
		}
		if m.Input().Fields().ByName("request_id") == nil {
			t.Errorf("%s has no request_id", m.FullName())
			continue
		}
		checked++
		token := env.token("admin")
		if isOperatorMethod(procedure) {
			token = env.operatorToken()
		}
		in := bodies[procedure]
		in = strings.Replace(in, "{", `{"requestId":"key-1",`, 1)
		in = strings.Replace(in, ",}", "}", 1)
		env.post(token, procedure, in)
		first := env.grains.last(t)
		env.post(token, procedure, bodies[procedure], "Idempotency-Key", "key-1")
		second := env.grains.last(t)
		for _, a := range []grainCall{first, second} {
			if h := headerOf(a.msg); h.GetIdempotencyKey() != "key-1" || h.GetMethod() != procedure[1:] {
				t.Errorf("%s travels under %q of %q", m.Name(), h.GetIdempotencyKey(), h.GetMethod())
			}
			call := a.msg.(*nodev1.TenantCall)
			call.Header = nil
			if k := call.GetCreateKey(); k != nil {
				k.Id, k.Mac = "", nil
			}
			if k := call.GetCreatePublicKey(); k != nil {
				k.Id = ""
			}
		}
		if !proto.Equal(first.msg, second.msg) {
			t.Errorf("%s asks %v with the field and %v with the header", m.Name(), first.msg, second.msg)
		}
		if res, _ := env.post(token, procedure, in, "Idempotency-Key", "key-2"); res.StatusCode != 400 {
			t.Errorf("%s with two keys: %d", m.Name(), res.StatusCode)
		}
	}
	if checked != 16 {
		t.Errorf("%d RPCs change tenants", checked)
	}
}

// isReadOnly reports whether a method declares that it has no side effects.
func isReadOnly(m protoreflect.MethodDescriptor) bool {
	return strings.Contains(fmt.Sprint(m.Options()), "NO_SIDE_EFFECTS")
}

// INV5: a repeated request creates no second API key, and names the one that it created.
func TestINV5_RepeatedCreateAPIKeyNamesTheFirstKey(t *testing.T) {
	env := start(t)
	const create, body = "/granary.v1.AccessService/CreateApiKey", `{"grants":[{"role":"viewer"}],"requestId":"r"}`
	var first string
	env.grains.setScript(func(_ context.Context, a grainCall) (proto.Message, error) {
		if first == "" {
			first = a.msg.(*nodev1.TenantCall).GetCreateKey().GetId()
		}
		return &nodev1.TenantReply{Result: &nodev1.TenantReply_Key{Key: &v1.ApiKey{Name: "apiKeys/" + first}}}, nil
	})
	if res, out := env.post(
		env.token("admin"),
		create,
		body,
	); res.StatusCode != 200 || !strings.Contains(out, `"secret"`) ||
		res.Header.Get("Cache-Control") != "no-store" {
		t.Fatalf("%d %s", res.StatusCode, out)
	}
	res, out := env.post(env.token("admin"), create, body)
	if res.StatusCode != 409 || !strings.Contains(out, apierror.ReasonKeyExists) ||
		!strings.Contains(out, `"api_key":"apiKeys/`+first+`"`) ||
		strings.Contains(out, "secret") {
		t.Errorf("again: %d %s", res.StatusCode, out)
	}
}

// B4: an operator can recount an existing tenant.
func TestB4_OperatorsRecountATenant(t *testing.T) {
	env := start(t)
	env.grains.setScript(func(_ context.Context, a grainCall) (proto.Message, error) {
		switch a.msg.(*nodev1.TenantCall).GetOperation().(type) {
		case *nodev1.TenantCall_DescribeTenant:
			if a.tenant != "acme" {
				return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonTenantNotFound, "no")
			}
			return &nodev1.TenantReply{Result: &nodev1.TenantReply_Tenant{Tenant: &v1.Tenant{}}}, nil
		case *nodev1.TenantCall_RecountUsage:
			return &nodev1.TenantReply{
				Result: &nodev1.TenantReply_Recount{
					Recount: &v1.RecountUsageResponse{Recounts: []*v1.Recount{{Metric: "storage_bytes", Counter: 7}}},
				},
			}, nil
		}
		return nil, fmt.Errorf("asked %v", a.msg)
	})
	const recount = tenantAdminService + "RecountTenantUsage"
	if res, out := env.post(
		env.operatorToken(),
		recount,
		`{"name":"tenants/acme"}`,
	); res.StatusCode != 200 ||
		!strings.Contains(out, `"counter":"7"`) {
		t.Errorf("%d %s", res.StatusCode, out)
	}
	n := len(env.grains.all())
	if res, out := env.post(
		env.operatorToken(),
		recount,
		`{"name":"umbrella"}`,
	); res.StatusCode != 404 || !strings.Contains(out, apierror.ReasonTenantNotFound) ||
		len(env.grains.all()) != n+1 {
		t.Errorf("%d %s", res.StatusCode, out)
	}
}
