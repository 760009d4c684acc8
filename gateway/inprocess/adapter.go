package inprocess

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"runtime/debug"
	"slices"
	"sync"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/rpc"
)

// Adapter serves another protocol on top of the API.
type Adapter struct {
	// Protocol is its name in the log, such as mcp.
	Protocol string
	// Routes returns its handlers, by pattern of [http.ServeMux]. They build generated API clients on the given client,
	// and call them with their request's context.
	Routes func(api *connect.Client) map[string]http.Handler
	// Parameters lists, by pattern, the query parameters that a route reads although they look like a restriction.
	Parameters map[string][]string
}

const headerRequestID = "X-Request-Id"

// requestHeaders are the request headers that are copied to each call. Idempotency-Key is not, because a request that
// makes two changes would use it for both. An adapter sets the request_id of one change instead.
var requestHeaders = []string{
	"Authorization", rpc.HeaderMember, "Origin", "Traceparent", "X-Forwarded-For", rpc.HeaderWidening,
}

// responseHeaders are the calls' response headers that are copied to the HTTP response.
var responseHeaders = []string{"RateLimit", "RateLimit-Policy", "Retry-After"}

// Mount adds the routes of adapters to mux. Their calls go to server. id derives request ids from those that clients
// send.
func Mount(
	mux *http.ServeMux,
	server *connect.Server,
	log *slog.Logger,
	id func(sent []string) string,
	adapters ...Adapter,
) {
	client := NewClient(server)
	for _, adapter := range adapters {
		for pattern, handler := range adapter.Routes(client) {
			handler = refuseUnreadRestrictions(handler, adapter.Parameters[pattern])
			mux.Handle(pattern, serve(handler, adapter.Protocol, log, id))
		}
	}
}

type callerKey struct{}

// caller is the sender of the HTTP request being served.
type caller struct {
	protocol, address, id string
	header                http.Header // of the request; read-only

	mu     sync.Mutex
	answer http.Header // of the last call that had any of responseHeaders
}

// Caller returns the protocol, client address and request id of a call that an adapter makes.
func Caller(ctx context.Context) (protocol, address, id string, ok bool) {
	c, ok := ctx.Value(callerKey{}).(*caller)
	if !ok {
		return "", "", "", false
	}
	return c.protocol, c.address, c.id, true
}

type traceKey struct{}

// WithTrace joins calls to a trace that a request names outside its headers.
func WithTrace(ctx context.Context, traceparent string) context.Context {
	return context.WithValue(ctx, traceKey{}, traceparent)
}

// serve runs the handler of an adapter for its caller.
func serve(next http.Handler, protocol string, log *slog.Logger, id func([]string) string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := &caller{
			protocol: protocol,
			address:  r.RemoteAddr,
			id:       id(r.Header.Values(headerRequestID)),
			header:   r.Header.Clone(),
			answer:   http.Header{},
		}
		w.Header().Set(headerRequestID, c.id)
		// Responses depend on the caller, and can change at any time.
		w.Header().Set("Cache-Control", "no-store")
		out := &writer{ResponseWriter: w, ctx: r.Context(), caller: c}
		defer func() {
			v := recover()
			if v == nil {
				return
			}
			if v == http.ErrAbortHandler { //nolint:errorlint // a value that handlers panic with
				panic(v) //nolint:forbidigo // what it is for
			}
			log.ErrorContext(
				r.Context(),
				"internal error",
				slog.String("protocol", protocol),
				slog.String("request_id", c.id),
				slog.String("error", fmt.Sprintf("panic: %v\n%s", v, debug.Stack())),
			)
			if !out.begun {
				http.Error(
					out,
					"Internal error. The server log has details under request id "+c.id+".",
					http.StatusInternalServerError,
				)
			}
		}()
		next.ServeHTTP(out, r.WithContext(context.WithValue(r.Context(), callerKey{}, c)))
	})
}

// asCaller adds the original caller's identity to each call.
func asCaller(next connect.ClientFunc) connect.ClientFunc {
	return func(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
		c, ok := ctx.Value(callerKey{}).(*caller)
		info, hasInfo := connect.CallInfoForClientContext(ctx)
		if ok && hasInfo {
			for _, name := range requestHeaders {
				for _, v := range c.header.Values(name) {
					info.RequestHeader().Add(name, v)
				}
			}
			info.RequestHeader().Set(headerRequestID, c.id)
			if trace, ok := ctx.Value(traceKey{}).(string); ok {
				info.RequestHeader().Set("Traceparent", trace)
			}
		}
		stream, err := next(ctx, spec)
		if err != nil || !ok || !hasInfo {
			return stream, err
		}
		return &callStream{
			ClientStream: stream,
			caller:       c,
			info:         info,
			single:       spec.StreamType == connect.StreamTypeUnary,
		}, nil
	}
}

// callStream records a call's response headers.
type callStream struct {
	connect.ClientStream
	caller *caller
	info   *connect.CallInfo
	single bool // the response is one message
}

// Send implements connect.ClientStream. It does not fail if the call has already ended; Receive reports that.
func (s *callStream) Send(msg any) error {
	if err := s.ClientStream.Send(msg); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// Receive implements connect.ClientStream.
func (s *callStream) Receive(msg any) error {
	err := s.ClientStream.Receive(msg)
	// A stream's handler writes its headers only when it has ended.
	if _, refused := errors.AsType[*connect.Error](err); !s.single && !refused && !errors.Is(err, io.EOF) {
		return err
	}
	s.caller.mu.Lock()
	defer s.caller.mu.Unlock()
	for _, name := range responseHeaders {
		if v := s.info.ResponseHeader().Get(name); v != "" {
			s.caller.answer.Set(name, v)
		}
	}
	for _, warning := range s.info.ResponseHeader().Values(rpc.HeaderWarning) {
		if kept := s.caller.answer[rpc.HeaderWarning]; len(kept) < maxWarnings && !slices.Contains(kept, warning) {
			s.caller.answer.Add(rpc.HeaderWarning, warning)
		}
	}
	return err
}

// maxWarnings bounds the warnings that the calls of one request pass on, because proxies limit the size of headers.
const maxWarnings = 3

// TakeWarnings returns the warnings of the calls that were made with ctx since it was last called. It is for a stream,
// whose own headers are sent before them.
func TakeWarnings(ctx context.Context) (warnings []string) {
	c, ok := ctx.Value(callerKey{}).(*caller)
	if !ok {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, encoded := range c.answer[rpc.HeaderWarning] {
		warning, _ := url.PathUnescape(encoded) // rpc.Warn has encoded it
		warnings = append(warnings, warning)
	}
	c.answer.Del(rpc.HeaderWarning)
	return warnings
}

// writer adds the calls' rate limit headers and warnings to the response.
type writer struct {
	http.ResponseWriter
	caller  *caller
	ctx     context.Context
	begun   bool
	refused bool // the adapter's response is dropped
}

// WriteHeader implements http.ResponseWriter.
func (w *writer) WriteHeader(status int) {
	if !w.begun && status >= 200 {
		w.begun = true
		w.caller.mu.Lock()
		for name, values := range w.caller.answer {
			if w.Header().Get(name) == "" {
				w.Header()[name] = values
			}
		}
		w.caller.mu.Unlock()

		// An adapter takes a body that it could not read for an invalid one, which no client would send again.
		if refusal := admission.Refusal(w.ctx); refusal != nil && status != http.StatusUnauthorized {
			w.refused = true
			writeRefusal(w.ResponseWriter, refusal)
			return
		}
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *writer) Write(p []byte) (int, error) {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	if w.refused {
		return len(p), nil
	}
	return w.ResponseWriter.Write(p)
}

// Flush implements http.Flusher, for libraries that ask for one.
func (w *writer) Flush() {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	// It fails only if flushing is unsupported.
	_ = http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap is for [http.ResponseController].
func (w *writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// BaseURL returns this server's URL without a trailing slash: public if it is set, and otherwise derived from the
// request.
func BaseURL(public string, r *http.Request) string {
	switch {
	case public != "":
		return public
	case r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https":
		return "https://" + r.Host
	}
	return "http://" + r.Host
}
