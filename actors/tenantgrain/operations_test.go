package tenantgrain

import (
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/actors/grain"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// callsByField returns an empty call for each member of the oneof, by the member's name.
func callsByField() map[protoreflect.Name]*nodev1.TenantCall {
	fields := (&nodev1.TenantCall{}).ProtoReflect().Descriptor().Oneofs().ByName("operation").Fields()
	calls := make(map[protoreflect.Name]*nodev1.TenantCall, fields.Len())
	for i := range fields.Len() {
		call := &nodev1.TenantCall{}
		call.ProtoReflect().Mutable(fields.Get(i))
		calls[fields.Get(i).Name()] = call
	}
	return calls
}

// INV5, INV6: no operation can skip the idempotency check or the read lease by omission.
func TestOperationsCoverTheOneofExactly(t *testing.T) {
	entries := make(map[reflect.Type]int)
	for _, op := range operations {
		entries[op.request]++
		if !slices.Contains([]operationKind{kindRead, kindWrite, kindLeasedWrite, kindUnleased}, op.kind) {
			t.Errorf("%v has no kind", op.request)
		}
	}
	for name, call := range callsByField() {
		request := reflect.TypeOf(call.GetOperation())
		if entries[request] != 1 || operationOf(call).request != request {
			t.Errorf("%s has %d entries, and resolves to %v", name, entries[request], operationOf(call).request)
		}
		delete(entries, request)
	}
	for request := range entries {
		t.Errorf("%v is not a member of the oneof", request)
	}
}

// Both lists are security decisions, so changing one takes a second edit here.
func TestExceptionsAreTheReviewedOnes(t *testing.T) {
	var unleased, operatorOnly []protoreflect.Name
	for name, call := range callsByField() {
		op := operationOf(call)
		if op.kind == kindUnleased {
			unleased = append(unleased, name)
		}
		if !op.allows(&nodev1.Header{}) {
			operatorOnly = append(operatorOnly, name)
		}
	}
	slices.Sort(unleased)
	slices.Sort(operatorOnly)
	want := []protoreflect.Name{
		"claim_name", "lease_storage", "lease_tokens", "recount_usage", "register", "report_events", "report_key_use",
		"unregister", "wake",
	}
	if !slices.Equal(unleased, want) {
		t.Errorf("without lease or idempotency key: %v, want %v", unleased, want)
	}
	want = []protoreflect.Name{
		"begin_recheck",
		"begin_sign_in",
		"connect_app",
		"create_tenant",
		"delete_tenant",
		"describe_tenant",
		"end_session",
		"finish_recheck",
		"list_audiences",
		"onboard_tenant",
		"record_identity",
		"record_storage",
		"refund_sign_in",
		"renew_session",
		"repeat_member_revocation",
		"report_accounts",
		"resolve_llm",
		"restore_tenant",
		"resume_tenant",
		"rotate_app_token",
		"start_session",
		"start_sso_session",
		"suspend_tenant",
		"undelete_tenant",
		"update_tenant",
	}
	if !slices.Equal(operatorOnly, want) {
		t.Errorf("for operators only: %v, want %v", operatorOnly, want)
	}
}

// INV5: only kindWrite looks up idempotency keys.
func TestResendPoliciesFitTheKinds(t *testing.T) {
	for _, op := range operations {
		if op.resend == grain.ResendWithKey && op.kind != kindWrite {
			t.Errorf("%v is resent with a key that it ignores", op.request)
		}
		if op.resend == grain.ResendRead && (op.kind == kindWrite || op.kind == kindLeasedWrite) {
			t.Errorf("%v is resent as a read", op.request)
		}
	}
}

// A node decodes an operation of a later release as an empty oneof.
func TestAnEmptyOneofIsUnknown(t *testing.T) {
	if op := operationOf(&nodev1.TenantCall{}); op != unknownOperation {
		t.Errorf("resolves to %v", op.request)
	}
}

func TestLookupDoesNotAllocate(t *testing.T) {
	call := callsByField()["lease_tokens"]
	if n := testing.AllocsPerRun(100, func() { operationOf(call) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
