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

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const headerRequestID = "X-Request-Id"

// RequestID gives every call an id: the client's if it is valid, and otherwise a new one. It is echoed, logged and
// passed to the grains.
func requestID(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		c := &caller.Call{}
		if info, ok := connect.CallInfoForServerContext(ctx); ok {
			c.RequestID = idOf(info.RequestHeader().Values(headerRequestID))
			if protocol, address, _, ok := inprocess.Caller(ctx); ok {
				info.Protocol, info.PeerAddr = protocol, address
			}
			info.ResponseHeader().Set(headerRequestID, c.RequestID)
		}
		return next(caller.WithCall(ctx, c), spec, stream)
	}
}

// idOf returns a request's id, given those that the client sent.
func idOf(sent []string) string {
	if len(sent) == 1 && isValidRequestID(sent[0]) {
		return sent[0]
	}
	return newID()
}

func newID() string {
	id, err := uuid.NewV7()
	if err != nil { // do not fail a request because no random id is available
		return "unknown"
	}
	return id.String()
}

// isValidRequestID accepts short, printable ids that cannot forge a log line or header.
func isValidRequestID(s string) bool {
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
		c := caller.FromContext(ctx)
		g.observe(ctx, spec, c, code, err, took)
		if !g.log.Enabled(ctx, level) {
			return err
		}
		attrs := []slog.Attr{
			slog.String("method", strings.TrimPrefix(spec.Procedure, "/")), slog.String("code", code),
			slog.Duration("duration", took), slog.String("request_id", c.RequestID),
		}
		if c.Principal.Tenant != "" {
			attrs = append(
				attrs,
				slog.String("tenant", c.Principal.Tenant),
				slog.String("subject", c.Principal.Subject),
			)
		}
		if c.AuthFailure != "" {
			attrs = append(attrs, slog.String("auth_failure", c.AuthFailure))
		}
		if c.Operator.Subject != "" {
			attrs = append(attrs, slog.String("operator", c.Operator.Subject))
		}
		if c.Principal.Workspace != "" {
			attrs = append(attrs, slog.String("workspace", c.Principal.Workspace))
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
			limit = rpc.MaxUnaryTime
			if _, ok := ctx.Deadline(); !ok {
				limit = rpc.DefaultUnaryTime
			}
			if isUnaryUpload(ctx, spec) {
				ctx = context.WithValue(ctx, handlerTimeKey{}, limit)
				limit = rpc.MaxUploadTime
			}
		case connect.StreamTypeClient:
			limit = rpc.MaxUploadTime
			switch spec.Procedure {
			case granaryv1connect.ArchiveServiceImportKnowledgeBaseProcedure,
				granaryv1connect.ArchiveServiceImportTenantProcedure,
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

// neverCached keeps responses out of HTTP caches, because a cluster's state changes constantly.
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
	return apierror.Errorf(
		apierror.CodeUnimplemented,
		apierror.ReasonUnknownOperation,
		"Unknown method %s.%s",
		strings.ToValidUTF8(
			strings.TrimPrefix(spec.Procedure, "/"),
			"?",
		),
		g.mux.Suggest(requestOf(ctx), spec.Procedure),
	)
}

// requestOf returns what is known of a call's HTTP request, for links to this server.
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

// boundConnections sets read and write deadlines on every request, which bounds the cost of a stalled client. Stream
// handlers extend them.
func (g *Gateway) boundConnections(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.inFlight.Add(1)
		defer g.inFlight.Add(-1)
		next.ServeHTTP(w, rpc.WithConnection(w, r, g.idle))
	})
}

// maxImportTime is how long an import may take.
const maxImportTime = 6 * time.Hour

// noticeSearches makes the background work of this node yield to searches, also if another node owns their knowledge
// base. Other calls may belong to an import, which only the owner knows.
func (g *Gateway) noticeSearches(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		if strings.HasPrefix(spec.Procedure, "/"+granaryv1connect.SearchServiceName+"/") {
			g.cfg.Gate.Notice(caller.FromContext(ctx).Principal.Tenant)
		}
		return next(ctx, spec, stream)
	}
}
