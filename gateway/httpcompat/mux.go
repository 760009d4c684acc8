package httpcompat

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/domain/kb"
)

// Config is what a [Mux] needs.
type Config struct {
	// PublicURL is as in [inprocess.BaseURL].
	PublicURL string
	// Encode gives an error the form that the API's errors have.
	Encode func(*kb.Error) *connect.Error
	// Reading says that a client is sending: it gets time for one more pause.
	Reading func(context.Context)
}

// Mux is a mux for the handlers of RPCs, and answers for what there is not.
type Mux struct {
	*http.ServeMux
	// Forms serves forms with files, by the paths of methods. [Mux.Adapter] is to be mounted there.
	Forms *http.ServeMux

	cfg    Config
	specs  map[string]connect.Spec // by the paths of methods
	paths  []string                // of the methods that Nearest may name
	errors *connecthttp.ErrorWriter
}

// NewMux makes a mux for the methods of servers.
func NewMux(cfg Config, servers ...*connect.Server) *Mux {
	m := &Mux{ServeMux: http.NewServeMux(), Forms: http.NewServeMux(), cfg: cfg, specs: map[string]connect.Spec{}, errors: connecthttp.NewErrorWriter()}
	for _, s := range servers {
		maps.Insert(m.specs, byPath(s.Specs()))
	}
	for path := range m.specs {
		if strings.HasPrefix(path, ownPrefix) {
			m.paths = append(m.paths, path)
		}
	}
	slices.Sort(m.paths)
	m.HandleFunc("/", m.nothing)
	return m
}

func byPath(specs iter.Seq[connect.Spec]) iter.Seq2[string, connect.Spec] {
	return func(yield func(string, connect.Spec) bool) {
		for s := range specs {
			if !yield(s.Procedure, s) {
				return
			}
		}
	}
}

// Handle implements connecthttp.ServeMux: next serves a method, or all that a service has not.
func (m *Mux) Handle(pattern string, next http.Handler) {
	spec, known := m.specs[pattern]
	m.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost:
			m.post(w, r, spec, next)
		case known && r.Method == http.MethodGet && readable(r, spec):
			next.ServeHTTP(w, r)
		case known:
			m.wrongMethod(w, r, spec)
		default:
			m.nothing(w, r)
		}
	})
}

// post passes a message on, as a type that is taken. spec is empty if there is no such method.
func (m *Mux) post(w http.ResponseWriter, r *http.Request, spec connect.Spec, next http.Handler) {
	kind := mediaType(r)
	stream := spec.StreamType != connect.StreamTypeUnary
	switch {
	case !stream && (kind == "application/json" || kind == "application/proto"):
		whole(w, r, next)
	case taken(kind, stream) || spec.Procedure == "" && taken(kind, true):
		next.ServeHTTP(w, r)
	case spec.StreamType == connect.StreamTypeBidi && r.ProtoMajor < 2:
		m.refuse(w, r, http.StatusHTTPVersionNotSupported, "This method requires HTTP/2.")
	case kind == "multipart/form-data" && takesForms(spec.Procedure):
		m.Forms.ServeHTTP(w, r)
	case !maybeJSON(kind):
		m.wrongType(w, r, kind, spec)
	case stream:
		m.lines(w, r, spec, next)
	default:
		r.Header.Set("Content-Type", "application/json")
		whole(w, r, next)
	}
}

// mediaType is that of a request's body, in small letters and without parameters.
func mediaType(r *http.Request) string {
	kind, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	return strings.ToLower(strings.TrimSpace(kind))
}

// taken tells whether a protocol of the API has a type.
func taken(kind string, stream bool) bool {
	switch kind {
	case "application/json", "application/proto":
		return !stream
	case "application/connect+json", "application/connect+proto":
		return stream
	}
	return strings.HasPrefix(kind, "application/grpc")
}

// maybeJSON tells whether a body may be JSON although its type is not application/json: of
// tools that send texts without asking what they are, and of those that have names of their own.
func maybeJSON(kind string) bool {
	switch kind {
	case "", "application/x-www-form-urlencoded", "text/plain", "application/json", "text/json", "application/x-json",
		"application/x-ndjson", "application/jsonl", "application/ndjson":
		return true
	}
	return strings.HasSuffix(kind, "+json") && !strings.HasPrefix(kind, "application/connect")
}

// readable tells whether a GET has all that a method needs to be called so.
func readable(r *http.Request, spec connect.Spec) bool {
	if spec.IdempotencyLevel != connect.IdempotencyNoSideEffects || spec.StreamType != connect.StreamTypeUnary || r.ContentLength > 0 {
		return false
	}
	q := r.URL.Query()
	return q.Has("message") && (q.Get("encoding") == "json" || q.Get("encoding") == "proto")
}

func (m *Mux) wrongMethod(w http.ResponseWriter, r *http.Request, spec connect.Spec) {
	address := m.base(r) + spec.Procedure
	if r.Method != http.MethodGet || spec.IdempotencyLevel != connect.IdempotencyNoSideEffects || spec.StreamType != connect.StreamTypeUnary {
		w.Header().Set("Allow", http.MethodPost)
		m.refuse(w, r, http.StatusMethodNotAllowed, "This method requires POST, not %s: curl -d '{…}' %s.%s", r.Method, address, m.Help(r, spec.Procedure))
		return
	}
	status := http.StatusBadRequest
	if r.URL.Query().Has("encoding") && r.URL.Query().Has("message") {
		status = http.StatusUnsupportedMediaType
	}
	m.refuse(w, r, status, "A GET request must carry its message in the query string: curl -G -d encoding=json --data-urlencode "+
		"'message={…}' %s. Or use POST: curl -d '{…}' %s.%s", address, address, m.Help(r, spec.Procedure))
}

func (m *Mux) wrongType(w http.ResponseWriter, r *http.Request, kind string, spec connect.Spec) {
	w.Header().Set("Accept-Post", "application/json")
	text := fmt.Sprintf("This method requires JSON, not %.100q: curl -H 'Content-Type: application/json' -d '{…}' %s.", kind, m.base(r)+r.URL.Path)
	if spec.Procedure == "" || spec.Procedure == filesGoTo || takesForms(spec.Procedure) || kind == "multipart/form-data" {
		text += fmt.Sprintf(" Upload files as a multipart form: curl -F knowledgeBase=… -F file=@… %s.", m.base(r)+filesGoTo)
	}
	m.refuse(w, r, http.StatusUnsupportedMediaType, "%s%s", text, m.Help(r, spec.Procedure))
}

// nothing answers where there is nothing, or nothing for the HTTP method.
func (m *Mux) nothing(w http.ResponseWriter, r *http.Request) {
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		probe := &http.Request{Method: method, URL: r.URL, Host: r.Host}
		if _, pattern := m.Handler(probe); strings.HasPrefix(pattern, method+" ") {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) > 0 {
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		m.refuse(w, r, http.StatusMethodNotAllowed, "This endpoint accepts %s, not %s.", strings.Join(allowed, " and "), r.Method)
		return
	}
	// Without the address: it may have a credential that somebody put into it.
	e := kb.Errorf(kb.CodeUnimplemented, kb.ReasonUnknownOperation, "Endpoint not found.%s", m.Suggest(r, r.URL.Path))
	m.write(w, r, http.StatusNotFound, e)
}

// Suggest names the method that a path may have meant, and where all are described.
func (m *Mux) Suggest(r *http.Request, path string) string {
	meant := ""
	if near := nearest(m.paths, path); near != "" {
		meant = fmt.Sprintf(" Did you mean %s%s?", m.base(r), near)
	}
	return fmt.Sprintf("%s See %s/docs for the API reference.", meant, m.base(r))
}

// Help says where a method is described.
func (m *Mux) Help(r *http.Request, procedure string) string {
	rest, ok := strings.CutPrefix(procedure, ownPrefix)
	if !ok {
		return ""
	}
	return fmt.Sprintf(" See %s/docs/%s for an example.", m.base(r), strings.Replace(rest, "/", "#", 1))
}

func (m *Mux) base(r *http.Request) string { return inprocess.BaseURL(m.cfg.PublicURL, r) }

// refuse answers a request that is not as it must be.
func (m *Mux) refuse(w http.ResponseWriter, r *http.Request, status int, format string, args ...any) {
	m.write(w, r, status, kb.Errorf(kb.CodeInvalidArgument, kb.ReasonRequestInvalid, format, args...))
}

func (m *Mux) write(w http.ResponseWriter, r *http.Request, status int, e *kb.Error) {
	// 404 and others may be cached by default (RFC 9111 §4.2.2).
	w.Header().Set("Cache-Control", "no-store")
	_ = m.errors.Write(&withStatus{w, status}, r, m.cfg.Encode(e)) // the client has gone
}

// withStatus has a status of its own for errors. Those of gRPC have status 200 and keep it.
type withStatus struct {
	http.ResponseWriter
	status int
}

// WriteHeader implements http.ResponseWriter.
func (w *withStatus) WriteHeader(status int) {
	if status >= http.StatusBadRequest {
		status = w.status
	}
	w.ResponseWriter.WriteHeader(status)
}
