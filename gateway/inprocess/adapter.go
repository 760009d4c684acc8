package inprocess

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectinprocess"
)

// Adapter serves another protocol on top of the API.
type Adapter struct {
	// Protocol is its name in the log, such as mcp.
	Protocol string
	// Routes are its handlers, by pattern of [http.ServeMux]. They make generated clients of
	// the API with the one that they get, and pass it the context of their request.
	Routes func(api *connect.Client) map[string]http.Handler
}

const headerRequestID = "X-Request-Id"

// passedOn are headers of a request that each call has, too. Idempotency-Key is none of
// them: a request that led to two changes would use it for both. Who needs it sets the
// request_id of one of them.
var passedOn = []string{"Authorization", "Origin", "Traceparent", "X-Forwarded-For"}

// passedBack are headers of calls' answers that the request's answer has, too.
var passedBack = []string{"RateLimit", "RateLimit-Policy", "Retry-After"}

// Mount adds the routes of adapters to mux. Their calls go to server. id makes the ids of
// requests from those that were sent.
func Mount(mux *http.ServeMux, server *connect.Server, log *slog.Logger, id func(sent []string) string, adapters ...Adapter) {
	client := connect.NewClient(connectinprocess.New(server), asCaller)
	for _, adapter := range adapters {
		for pattern, handler := range adapter.Routes(client) {
			mux.Handle(pattern, serve(handler, adapter.Protocol, log, id))
		}
	}
}

type callerKey struct{}

// caller is who sent the HTTP request that is being served.
type caller struct {
	protocol, address, id string
	header                http.Header // of the request; nobody changes it

	mu     sync.Mutex
	answer http.Header // of the last call that had any of passedBack
}

// Caller tells by which protocol and from which address a call came that an adapter makes, and
// the id of its request.
func Caller(ctx context.Context) (protocol, address, id string, ok bool) {
	c, ok := ctx.Value(callerKey{}).(*caller)
	if !ok {
		return "", "", "", false
	}
	return c.protocol, c.address, c.id, true
}

type traceKey struct{}

// WithTrace makes calls parts of a trace that a request names elsewhere than in its headers.
func WithTrace(ctx context.Context, traceparent string) context.Context {
	return context.WithValue(ctx, traceKey{}, traceparent)
}

// serve runs the handler of an adapter for its caller.
func serve(next http.Handler, protocol string, log *slog.Logger, id func([]string) string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := &caller{protocol: protocol, address: r.RemoteAddr, id: id(r.Header.Values(headerRequestID)), header: r.Header.Clone(), answer: http.Header{}}
		w.Header().Set(headerRequestID, c.id)
		// Answers depend on the caller, and on what changes any moment.
		w.Header().Set("Cache-Control", "no-store")
		out := &writer{ResponseWriter: w, caller: c}
		defer func() {
			v := recover()
			if v == nil {
				return
			}
			if v == http.ErrAbortHandler { //nolint:errorlint // a value that handlers panic with
				panic(v) //nolint:forbidigo // what it is for
			}
			log.ErrorContext(r.Context(), "internal error", slog.String("protocol", protocol), slog.String("request_id", c.id),
				slog.String("error", fmt.Sprintf("panic: %v\n%s", v, debug.Stack())))
			if !out.begun {
				http.Error(out, "Internal error. The server log has details under request id "+c.id+".", http.StatusInternalServerError)
			}
		}()
		next.ServeHTTP(out, r.WithContext(context.WithValue(r.Context(), callerKey{}, c)))
	})
}

// asCaller gives each call what is known of who caused it.
func asCaller(next connect.ClientFunc) connect.ClientFunc {
	return func(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
		c, ok := ctx.Value(callerKey{}).(*caller)
		info, hasInfo := connect.CallInfoForClientContext(ctx)
		if ok && hasInfo {
			for _, name := range passedOn {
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
		return &callStream{ClientStream: stream, caller: c, info: info, single: spec.StreamType == connect.StreamTypeUnary}, nil
	}
}

// callStream notes the headers of a call's answer.
type callStream struct {
	connect.ClientStream
	caller *caller
	info   *connect.CallInfo
	single bool // one message is the answer
}

// Send implements connect.ClientStream. That a call ended before it took what was sent is no
// error yet: Receive says how it ended.
func (s *callStream) Send(msg any) error {
	if err := s.ClientStream.Send(msg); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// Receive implements connect.ClientStream.
func (s *callStream) Receive(msg any) error {
	err := s.ClientStream.Receive(msg)
	// The headers of a stream are written when it has ended, by who serves it.
	if _, refused := errors.AsType[*connect.Error](err); !s.single && !refused && !errors.Is(err, io.EOF) {
		return err
	}
	s.caller.mu.Lock()
	defer s.caller.mu.Unlock()
	for _, name := range passedBack {
		if v := s.info.ResponseHeader().Get(name); v != "" {
			s.caller.answer.Set(name, v)
		}
	}
	return err
}

// writer adds what calls said of limits to the answer's headers.
type writer struct {
	http.ResponseWriter
	caller *caller
	begun  bool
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
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *writer) Write(p []byte) (int, error) {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(p)
}

// Flush implements http.Flusher, for libraries that ask for one.
func (w *writer) Flush() {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	// Its error says that there is nothing to flush.
	_ = http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap is for [http.ResponseController].
func (w *writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// BaseURL is where the caller reaches this server: public if it is set, else what the
// request says. It has no slash at its end.
func BaseURL(public string, r *http.Request) string {
	switch {
	case public != "":
		return public
	case r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https":
		return "https://" + r.Host
	}
	return "http://" + r.Host
}
