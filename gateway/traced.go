package gateway

import (
	"cmp"
	"context"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/tracing"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// traced creates a span for each call, as a child of the client's. It wraps all interceptors that log. Probes and
// reflection get none, nor do streams other than uploads and answers: a watch would collect spans for days, and an
// import those of thousands of documents.
func (g *Gateway) traced(next connect.ServerFunc) connect.ServerFunc {
	if g.cfg.Tracer == nil {
		return next
	}
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		single := spec.StreamType == connect.StreamTypeUnary ||
			spec.Procedure == granaryv1connect.DocumentServiceUploadDocumentProcedure ||
			spec.Procedure == granaryv1connect.AskServiceAskProcedure
		if !single || !strings.HasPrefix(spec.Procedure, ownProcedures) {
			return next(ctx, spec, stream)
		}
		parent := ""
		info, ok := connect.CallInfoForServerContext(ctx)
		if ok {
			if sent := info.RequestHeader().Values(tracing.Header); len(sent) == 1 {
				parent = sent[0]
			}
		}
		ctx, span := g.cfg.Tracer.Serve(ctx, parent, methodOf(spec))
		err := next(ctx, spec, stream)
		if span.Recorded() {
			if ok {
				span.SetString("rpc.system", info.Protocol)
			}
			describe(span, spec, caller.FromContext(ctx), err)
		}
		return err
	}
}

// methodOf returns the name of a known method. Other names are untrusted input.
func methodOf(spec connect.Spec) string {
	if spec.Schema == nil {
		return "unknown"
	}
	return spec.Procedure[1:]
}

// describe ends a call's span with the fields of its access log line.
func describe(span tracing.Span, spec connect.Spec, c *caller.Call, err error) {
	if service, method, ok := strings.Cut(methodOf(spec), "/"); ok {
		span.SetString("rpc.service", service)
		span.SetString("rpc.method", method)
	}
	span.SetString("request.id", c.RequestID)
	span.SetString("tenant.id", c.Principal.Tenant)
	span.SetString("user.id", c.Principal.Subject+c.Operator.Subject) // one of them is empty
	code, reason, failure := codeText(err), reasonText(err), ""
	switch code {
	case "internal", "unavailable", "unknown", "data_loss", "deadline_exceeded":
		failure = cmp.Or(reason, code) // the server's, not the caller's
	}
	span.SetString("reason", reason)
	span.SetString("rpc.code", code)
	span.End(failure)
}
