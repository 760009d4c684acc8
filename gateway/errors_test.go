package gateway_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// details decodes the details of err by type.
type details struct {
	info  *errdetails.ErrorInfo
	bad   *errdetails.BadRequest
	retry *errdetails.RetryInfo
	quota *errdetails.QuotaFailure
}

func detailsOf(t *testing.T, err error) (d details) {
	t.Helper()
	e, ok := errors.AsType[*connect.Error](err)
	if !ok {
		t.Fatalf("%v is no connect error", err)
	}
	for _, detail := range e.Details() {
		m, err := connectproto.UnmarshalErrorDetail(detail)
		if err != nil {
			t.Fatal(err)
		}
		switch m := m.(type) {
		case *errdetails.ErrorInfo:
			d.info = m
		case *errdetails.BadRequest:
			d.bad = m
		case *errdetails.RetryInfo:
			d.retry = m
		case *errdetails.QuotaFailure:
			d.quota = m
		default:
			t.Errorf("unexpected detail %T", m)
		}
	}
	return d
}

func (env *testEnv) get(ctx context.Context) error {
	c := granaryv1connect.NewKnowledgeBaseServiceClient(env.client(env.token("viewer")))
	_, err := c.GetKnowledgeBase(ctx, &v1.GetKnowledgeBaseRequest{Name: "handbook"})
	return err
}

func TestGrainErrorsReachTheClientUnchanged_E2(t *testing.T) {
	env := start(t)
	env.grains.answer(&nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Error{Error: &nodev1.Error{
		Code: 8, Reason: apierror.ReasonDocumentLimit, Message: "1,000 documents are the most.",
		Metadata:   map[string]string{"limit": "1000"},
		Fields:     []*nodev1.FieldViolation{{Field: "spec", Description: "one too many"}},
		RetryAfter: durationpb.New(1500 * time.Millisecond),
	}}})
	ctx, info := connect.NewClientContext(t.Context())
	err := env.get(ctx)
	d := detailsOf(t, err)
	if connect.CodeOf(err) != connect.CodeResourceExhausted || !strings.Contains(err.Error(), "1,000 documents") {
		t.Errorf("error %v", err)
	}
	if d.info.GetReason() != apierror.ReasonDocumentLimit || d.info.GetDomain() != "granary.dev" ||
		d.info.GetMetadata()["limit"] != "1000" {
		t.Errorf("info %v", d.info)
	}
	if v := d.bad.GetFieldViolations(); len(v) != 1 || v[0].GetField() != "spec" {
		t.Errorf("bad request %v", d.bad)
	}
	if d.retry.GetRetryDelay().AsDuration() != 1500*time.Millisecond ||
		info.ResponseHeader().Get("Retry-After") != "2" {
		t.Errorf("retry %v, header %q", d.retry, info.ResponseHeader().Get("Retry-After"))
	}
	if v := d.quota.GetViolations(); len(v) != 1 || v[0].GetSubject() != "tenants/acme" {
		t.Errorf("quota %v", d.quota)
	}
}

func TestEveryCodeOfTheDomainHasItsCodeOnTheWire(t *testing.T) {
	env := start(t)
	for code, want := range map[apierror.Code]connect.Code{
		apierror.CodeInvalidArgument:    connect.CodeInvalidArgument,
		apierror.CodeDeadlineExceeded:   connect.CodeDeadlineExceeded,
		apierror.CodeNotFound:           connect.CodeNotFound,
		apierror.CodeAlreadyExists:      connect.CodeAlreadyExists,
		apierror.CodePermissionDenied:   connect.CodePermissionDenied,
		apierror.CodeResourceExhausted:  connect.CodeResourceExhausted,
		apierror.CodeFailedPrecondition: connect.CodeFailedPrecondition,
		apierror.CodeAborted:            connect.CodeAborted,
		apierror.CodeUnimplemented:      connect.CodeUnimplemented,
		apierror.CodeInternal:           connect.CodeInternal,
		apierror.CodeUnavailable:        connect.CodeUnavailable,
		apierror.CodeUnauthenticated:    connect.CodeUnauthenticated,
	} {
		env.grains.fail(fmt.Errorf("delivery: %w", apierror.Errorf(code, "SOME_REASON", "said so")))
		err := env.get(t.Context())
		if d := detailsOf(t, err); connect.CodeOf(err) != want || d.info.GetReason() != "SOME_REASON" ||
			d.quota != nil {
			t.Errorf("%d: %v %v", code, err, d)
		}
	}
}

func TestForeignErrorsNeverReachAClient(t *testing.T) {
	env := start(t)
	secret := errors.New("pq: password hunter2 refused by 10.0.0.7")
	for name, script := range map[string]func(context.Context, grainCall) (proto.Message, error){
		"foreign error": func(context.Context, grainCall) (proto.Message, error) { return nil, secret },
		"unknown code": func(context.Context, grainCall) (proto.Message, error) {
			return errorReply(99, "ODD", secret.Error()), nil
		},
		"wrong type":  func(context.Context, grainCall) (proto.Message, error) { return &nodev1.Done{}, nil },
		"no result":   func(context.Context, grainCall) (proto.Message, error) { return &nodev1.KnowledgeBaseReply{}, nil },
		"wrong reply": func(context.Context, grainCall) (proto.Message, error) { return addReply(false), nil },
		"nil":         func(context.Context, grainCall) (proto.Message, error) { return nil, nil },
		"panic":       func(context.Context, grainCall) (proto.Message, error) { panic(secret) },
	} {
		env.grains.setScript(script)
		err := env.get(t.Context())
		d := detailsOf(t, err)
		if connect.CodeOf(err) != connect.CodeInternal || d.info.GetReason() != apierror.ReasonInternal ||
			len(d.info.GetMetadata()["request_id"]) != 36 || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v %v", name, err, d)
		}
		if !strings.Contains(env.log.String(), d.info.GetMetadata()["request_id"]) {
			t.Errorf("%s: the log does not have the request", name)
		}
	}
	if !strings.Contains(env.log.String(), "hunter2") || !strings.Contains(env.log.String(), "errors_test.go") {
		t.Error("the log has not the error and the panic's stack in full")
	}
}

func TestDeadlineAndStorageErrors_E2(t *testing.T) {
	env := start(t)
	env.grains.fail(fmt.Errorf("blob: %w", storeapi.ErrUnavailable))
	err := env.get(t.Context())
	if d := detailsOf(t, err); connect.CodeOf(err) != connect.CodeUnavailable || d.retry == nil {
		t.Errorf("storage down: %v %v", err, d)
	}
	env.grains.fail(fmt.Errorf("blob: %w: no connection: %w", storeapi.ErrUnavailable, context.DeadlineExceeded))
	if err = env.get(t.Context()); connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("a time of the store's own has passed: %v", err)
	}
	env.grains.setScript(
		func(ctx context.Context, _ grainCall) (proto.Message, error) { <-ctx.Done(); return nil, ctx.Err() },
	)
	res, body := env.post(env.token("viewer"), getKB, `{"name":"handbook"}`, "Connect-Timeout-Ms", "50")
	if res.StatusCode != 504 || !strings.Contains(body, apierror.ReasonDeadline) {
		t.Errorf("deadline: %d %s", res.StatusCode, body)
	}
}

func TestAClientsDeadlineIsCapped_E2(t *testing.T) {
	env := start(t)
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	env.post(env.token("viewer"), getKB, `{"name":"handbook"}`, "Connect-Timeout-Ms", "3600000")
	if left := env.grains.last(t).kb().GetHeader().GetRemaining().AsDuration(); left > time.Minute ||
		left < 50*time.Second {
		t.Errorf("remaining %v of an hour asked, want the cap of a minute", left)
	}
}
