package gateway

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"github.com/google/uuid"

	"granary.dev/granary/gateway/inside"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// call is what is known of the RPC being served. One goroutine at a time uses it.
type call struct {
	requestID string
	principal Principal // of the tenants' API
	operator  Operator  // of the operators' API
	remote    string    // address of the client
	revision  int64     // of the knowledge base, from the last reply of its grain
	bypass    string    // how the call bypassed access rules, for the audit log; see noteBypass

	asUser *v1.EndUser // applies to operations that have no as_user of their own

	failedTargets map[string]*kb.Error // of a search in several knowledge bases, by name; for the audit log

	authFailure string // why the credential was rejected; for the log, never for the caller
}

type callKey struct{}

// callOf returns the call of ctx; an empty one when there is none.
func callOf(ctx context.Context) *call {
	if c, ok := ctx.Value(callKey{}).(*call); ok {
		return c
	}
	return &call{}
}

const headerRequestID = "X-Request-Id"

// requestID gives every call an id: the client's when it is sane, a new one
// otherwise. It is echoed, logged and travels to the grains.
func requestID(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		c := &call{}
		if info, ok := connect.CallInfoForServerContext(ctx); ok {
			c.requestID = idOf(info.RequestHeader().Values(headerRequestID))
			if protocol, address, _, ok := inside.Caller(ctx); ok {
				info.Protocol, info.PeerAddr = protocol, address
			}
			info.ResponseHeader().Set(headerRequestID, c.requestID)
		}
		return next(context.WithValue(ctx, callKey{}, c), spec, stream)
	}
}

// idOf is the id of a request that came with those.
func idOf(sent []string) string {
	if len(sent) == 1 && saneID(sent[0]) {
		return sent[0]
	}
	return newID()
}

func newID() string {
	id, err := uuid.NewV7()
	if err != nil { // no randomness: an id in a log is not worth refusing a request for
		return "unknown"
	}
	return id.String()
}

// saneID keeps ids printable, short and free of what could forge a log line or header.
func saneID(s string) bool {
	if s == "" || len(s) > 64 {
		return false
	}
	for _, r := range s {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '-', r == '_', r == '.':
		default:
			return false
		}
	}
	return true
}

// accessLog writes one line per call: no bodies, no headers, no tokens.
func (g *Gateway) accessLog(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		start := time.Now()
		err := next(ctx, spec, stream)
		took := time.Since(start)
		code, level := codeText(err), slog.LevelInfo
		if code == connect.CodeInternal.String() {
			level = slog.LevelError
		}
		if !strings.HasPrefix(spec.Procedure, "/granary.") && level == slog.LevelInfo {
			level = slog.LevelDebug // probes and reflection
		}
		c := callOf(ctx)
		g.observe(ctx, spec, c, code, err, took)
		if !g.log.Enabled(ctx, level) {
			return err
		}
		attrs := []slog.Attr{
			slog.String("method", strings.TrimPrefix(spec.Procedure, "/")), slog.String("code", code),
			slog.Duration("duration", took), slog.String("request_id", c.requestID),
		}
		if c.principal.Tenant != "" {
			attrs = append(attrs, slog.String("tenant", c.principal.Tenant), slog.String("subject", c.principal.Subject))
		}
		if c.authFailure != "" {
			attrs = append(attrs, slog.String("auth_failure", c.authFailure))
		}
		if c.operator.Subject != "" {
			attrs = append(attrs, slog.String("operator", c.operator.Subject))
		}
		if c.principal.Workspace != "" {
			attrs = append(attrs, slog.String("workspace", c.principal.Workspace))
		}
		if info, ok := connect.CallInfoForServerContext(ctx); ok {
			attrs = append(attrs, slog.String("protocol", info.Protocol))
		}
		g.log.LogAttrs(ctx, level, "call", attrs...)
		return err
	}
}

// panicError carries a panic to the error table; it never reaches a client.
type panicError struct {
	value any
	stack []byte
}

// Error implements error.
func (e *panicError) Error() string { return fmt.Sprintf("panic: %v\n%s", e.value, e.stack) }

// recoverPanics turns a panic into an error, so that it costs one request, not the node.
func recoverPanics(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) (err error) {
		defer func() {
			if v := recover(); v != nil {
				err = &panicError{value: v, stack: debug.Stack()}
			}
		}()
		return next(ctx, spec, stream)
	}
}

// deadline bounds every call but server streams: the client's deadline, or the
// default for unary calls, and never more than the cap.
func (g *Gateway) deadline(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		var limit time.Duration
		switch spec.StreamType {
		case connect.StreamTypeUnary:
			limit = maxUnaryTime
			if _, ok := ctx.Deadline(); !ok {
				limit = defaultUnaryTime
			}
		case connect.StreamTypeClient:
			limit = maxUploadTime
			switch spec.Procedure {
			case granaryv1connect.ArchiveServiceImportKnowledgeBaseProcedure, granaryv1connect.ArchiveServiceImportTenantProcedure,
				granaryv1connect.BackupServiceRestoreBackupProcedure:
				limit = maxImportTime
			}
		default:
			return next(ctx, spec, stream)
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return next(ctx, spec, stream)
	}
}

// neverCached keeps answers out of caches: what is true of a cluster now may not
// be in a second.
func neverCached(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		if info, ok := connect.CallInfoForServerContext(ctx); ok {
			info.ResponseHeader().Set("Cache-Control", "no-store")
		}
		return next(ctx, spec, stream)
	}
}

// unknownMethod answers for methods this version does not have.
func (g *Gateway) unknownMethod(ctx context.Context, spec connect.Spec, _ connect.ServerStream) error {
	return kb.Errorf(kb.CodeUnimplemented, kb.ReasonUnknownOperation, "Unknown method %s.%s",
		strings.ToValidUTF8(strings.TrimPrefix(spec.Procedure, "/"), "?"), g.plain.Suggest(requestOf(ctx), spec.Procedure))
}

// requestOf is what is known of the HTTP request that a call came with, for links to this server.
func requestOf(ctx context.Context) *http.Request {
	r := &http.Request{Header: http.Header{}}
	info, ok := connect.CallInfoForServerContext(ctx)
	if !ok {
		return r
	}
	r.Host = info.RequestHeader().Get("Host")
	r.Header.Set("X-Forwarded-Proto", info.RequestHeader().Get("X-Forwarded-Proto"))
	if over, ok := connecthttp.ServerInfoForContext(ctx); ok {
		r.TLS = over.TLS()
	}
	return r
}
