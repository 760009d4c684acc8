package kbgrain

import (
	"reflect"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// callsByOperation returns an empty call for each case of the oneof, as the descriptor lists them.
func callsByOperation() map[protoreflect.Name]*nodev1.KnowledgeBaseCall {
	calls := make(map[protoreflect.Name]*nodev1.KnowledgeBaseCall)
	fields := new(nodev1.KnowledgeBaseCall).ProtoReflect().Descriptor().Oneofs().ByName("operation").Fields()
	for i := range fields.Len() {
		field, m := fields.Get(i), new(nodev1.KnowledgeBaseCall)
		m.ProtoReflect().Set(field, m.ProtoReflect().NewField(field))
		calls[field.Name()] = m
	}
	return calls
}

func TestOperationsCoverTheOneofExactly(t *testing.T) {
	inProto := make(map[reflect.Type]bool)
	for name, m := range callsByOperation() {
		inProto[reflect.TypeOf(m.GetOperation())] = true
		if operations.lookUp(m) == operations[nil] {
			t.Errorf("operation %s has no entry in the table", name)
		}
	}
	for wrapper := range operations {
		if wrapper != nil && !inProto[wrapper] {
			t.Errorf("the table has an entry for %v, which is not an operation", wrapper)
		}
	}
}

func TestEveryOperationHasAKindAndAHandler(t *testing.T) {
	for wrapper, op := range operations {
		switch op.kind {
		case kindRead, kindWrite, kindSearch, kindSignal:
		default:
			t.Errorf("%v has no kind", wrapper)
		}
		if op.handle == nil {
			t.Errorf("%v has no handler", wrapper)
		}
	}
}

func TestChecksOfOneDocumentKnowItsName(t *testing.T) {
	is := func(a, b callerCheck) bool { return reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer() }
	for wrapper, op := range operations {
		needsName := is(op.restricted, ifVisible) || is(op.scoped, ifSearchable)
		if hasName := op.document != nil; hasName != needsName {
			t.Errorf("%v: needs a document's name: %t, has one: %t", wrapper, needsName, hasName)
		}
	}
}

func TestNoWriteIsResentAsARead_INV5(t *testing.T) {
	for wrapper, op := range operations {
		mayChangeState := op.kind == kindWrite || op.kind == kindSignal
		if mayChangeState && op.resend == grain.ResendRead {
			t.Errorf("%v is resent as a read", wrapper)
		}
	}
}

func TestUnknownOperationIsRefusedLikeAWrite(t *testing.T) {
	m := new(nodev1.KnowledgeBaseCall)
	if op := operations.lookUp(m); op != operations[nil] || op.kind != kindWrite || op.countsAsUse {
		t.Errorf("a call without an operation maps to %+v", op)
	}
	if _, err := refuseUnknown(nil, m); !apierror.Is(err, apierror.ReasonUnknownOperation) {
		t.Errorf("got %v, want reason %s", err, apierror.ReasonUnknownOperation)
	}
}

func TestOperationLookupDoesNotAllocate(t *testing.T) {
	m := callsByOperation()["search"]
	var op *operation
	if n := testing.AllocsPerRun(100, func() { op = operations.lookUp(m) }); n != 0 || op.kind != kindSearch {
		t.Errorf("got kind %d with %v allocations, want a search with none", op.kind, n)
	}
}
