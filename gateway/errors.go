package gateway

import (
	"context"
	"math"
	"strconv"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
)

// errorDomain is the domain of every ErrorInfo.
const errorDomain = "granary.dev"

// encodeErrors converts every error of an RPC to its client-facing form.
func (g *Gateway) encodeErrors(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		err := next(ctx, spec, stream)
		if err == nil || connecthttp.IsNotModifiedError(err) {
			return err
		}
		c := caller.FromContext(ctx)
		answer := g.backend.Classify(ctx, spec, err)
		if answer == nil { // the client has gone
			return connect.NewError(connect.CodeCanceled, "the request was cancelled")
		}
		if info, ok := connect.CallInfoForServerContext(ctx); ok {
			setErrorHeaders(info, answer)
		}
		return wireError(answer, c)
	}
}

func setErrorHeaders(info *connect.CallInfo, e *apierror.Error) {
	h := info.ResponseHeader()
	if e.RetryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(int(math.Ceil(e.RetryAfter.Seconds()))))
	}
	// 404 and others may be cached by default (RFC 9111 §4.2.2); errors of a GET must not be.
	h.Set("Cache-Control", "no-store")
}

func wireError(e *apierror.Error, c *caller.Call) *connect.Error {
	e = rpc.BoundError(e)
	out := connect.NewError(rpc.Codes[e.Code], e.Message).WithCause(e)
	details := []proto.Message{&errdetails.ErrorInfo{Reason: e.Reason, Domain: errorDomain, Metadata: e.Metadata}}
	if len(e.Fields) > 0 {
		bad := &errdetails.BadRequest{}
		for _, f := range e.Fields {
			bad.FieldViolations = append(bad.FieldViolations,
				&errdetails.BadRequest_FieldViolation{Field: f.Field, Description: f.Description})
		}
		details = append(details, bad)
	}
	if subject := rpc.QuotaSubject(e, c.Principal.Tenant); subject != "" {
		details = append(details, &errdetails.QuotaFailure{Violations: []*errdetails.QuotaFailure_Violation{{
			Subject:     subject,
			Description: e.Message,
		}}})
	}
	if e.RetryAfter > 0 {
		details = append(details, &errdetails.RetryInfo{RetryDelay: durationpb.New(e.RetryAfter)})
	}
	for _, d := range details {
		// Only invalid UTF-8 in metadata can fail here; the detail is then omitted.
		if detail, err := connectproto.NewErrorDetail(d); err == nil {
			out = out.WithDetail(detail)
		}
	}
	return out
}
