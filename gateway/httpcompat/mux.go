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
	"granary.dev/granary/internal/domain/apierror"
)

// Config configures a [Mux].
type Config struct {
	// PublicURL is as in [inprocess.BaseURL].
	PublicURL string
	// Encode converts an error to the API's form.
	Encode func(*apierror.Error) *connect.Error
	// Reading extends the idle timeout of a client that is sending.
	Reading func(context.Context)
}

// Mux routes RPCs to their handlers, and answers unknown paths.
type Mux struct {
	*http.ServeMux
	// Forms serves forms with files, by the paths of methods. [Mux.Adapter] is to be mounted there.
	Forms *http.ServeMux

	cfg    Config
	specs  map[string]connect.Spec // by the paths of methods
	paths  []string                // of the methods that may be suggested
	errors *connecthttp.ErrorWriter
}

// NewMux creates a mux for the methods of servers.
func NewMux(cfg Config, servers ...*connect.Server) *Mux {
	m := &Mux{
		ServeMux: http.NewServeMux(),
		Forms:    http.NewServeMux(),
		cfg:      cfg,
		specs:    map[string]connect.Spec{},
		errors:   connecthttp.NewErrorWriter(),
	}
	for _, s := range servers {
		maps.Insert(m.specs, byPath(s.Specs()))
	}
	for path := range m.specs {
		if strings.HasPrefix(path, ownPrefix) {
			m.paths = append(m.paths, path)
		}
	}
	slices.Sort(m.paths)
	m.HandleFunc("/", m.serveUnknown)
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

// Handle implements connecthttp.ServeMux. next serves a method, or a service's unknown methods.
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
			m.serveUnknown(w, r)
		}
	})
}

// post forwards a request with a supported content type. spec is empty for an unknown method.
func (m *Mux) post(w http.ResponseWriter, r *http.Request, spec connect.Spec, next http.Handler) {
	kind := mediaType(r)
	stream := spec.StreamType != connect.StreamTypeUnary
	switch {
	case !stream && (kind == "application/json" || kind == "application/proto"):
		whole(w, r, next)
	case isSupportedType(kind, stream) || spec.Procedure == "" && isSupportedType(kind, true):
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

// mediaType returns a request's media type, in lower case and without parameters.
func mediaType(r *http.Request) string {
	kind, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	return strings.ToLower(strings.TrimSpace(kind))
}

// isSupportedType reports whether one of the API's protocols supports a media type.
func isSupportedType(kind string, stream bool) bool {
	switch kind {
	case "application/json", "application/proto":
		return !stream
	case "application/connect+json", "application/connect+proto":
		return stream
	}
	return strings.HasPrefix(kind, "application/grpc")
}

// maybeJSON reports whether a body may be JSON although its type is not application/json. Some tools send a default
// type, or a vendor type.
func maybeJSON(kind string) bool {
	switch kind {
	case "", "application/x-www-form-urlencoded", "text/plain", "application/json", "text/json", "application/x-json",
		"application/x-ndjson", "application/jsonl", "application/ndjson":
		return true
	}
	return strings.HasSuffix(kind, "+json") && !strings.HasPrefix(kind, "application/connect")
}

// readable reports whether a GET has the parameters that a call by GET requires.
func readable(r *http.Request, spec connect.Spec) bool {
	if spec.IdempotencyLevel != connect.IdempotencyNoSideEffects || spec.StreamType != connect.StreamTypeUnary ||
		r.ContentLength > 0 {
		return false
	}
	q := r.URL.Query()
	return q.Has("message") && (q.Get("encoding") == "json" || q.Get("encoding") == "proto")
}

func (m *Mux) wrongMethod(w http.ResponseWriter, r *http.Request, spec connect.Spec) {
	address := m.base(r) + spec.Procedure
	if r.Method != http.MethodGet || spec.IdempotencyLevel != connect.IdempotencyNoSideEffects ||
		spec.StreamType != connect.StreamTypeUnary {
		w.Header().Set("Allow", http.MethodPost)
		m.refuse(w, r, http.StatusMethodNotAllowed, "This method requires POST, not %s: curl -d '{…}' %s.%s",
			r.Method, address, m.Help(r, spec.Procedure))
		return
	}
	status := http.StatusBadRequest
	if r.URL.Query().Has("encoding") && r.URL.Query().Has("message") {
		status = http.StatusUnsupportedMediaType
	}
	m.refuse(
		w,
		r,
		status,
		"A GET request must carry its message in the query string: curl -G -d encoding=json --data-urlencode "+
			"'message={…}' %s. Or use POST: curl -d '{…}' %s.%s",
		address,
		address,
		m.Help(r, spec.Procedure),
	)
}

func (m *Mux) wrongType(w http.ResponseWriter, r *http.Request, kind string, spec connect.Spec) {
	w.Header().Set("Accept-Post", "application/json")
	text := fmt.Sprintf("This method requires JSON, not %.100q: curl -H 'Content-Type: application/json' -d '{…}' %s.",
		kind, m.base(r)+r.URL.Path)
	if spec.Procedure == "" || spec.Procedure == formProcedure || takesForms(spec.Procedure) ||
		kind == "multipart/form-data" {
		text += fmt.Sprintf(" Upload files as a multipart form: curl -F knowledgeBase=… -F file=@… %s.",
			m.base(r)+formProcedure)
	}
	m.refuse(w, r, http.StatusUnsupportedMediaType, "%s%s", text, m.Help(r, spec.Procedure))
}

// serveUnknown answers an unknown path, or an unsupported HTTP method.
func (m *Mux) serveUnknown(w http.ResponseWriter, r *http.Request) {
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		probe := &http.Request{Method: method, URL: r.URL, Host: r.Host}
		if _, pattern := m.Handler(probe); strings.HasPrefix(pattern, method+" ") {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) > 0 {
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		m.refuse(w, r, http.StatusMethodNotAllowed, "This endpoint accepts %s, not %s.",
			strings.Join(allowed, " and "), r.Method)
		return
	}
	// Omit the URL, which may contain a credential.
	e := apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation, "Endpoint not found.%s",
		m.Suggest(r, r.URL.Path))
	m.write(w, r, http.StatusNotFound, e)
}

// Suggest names the method that a path may have meant, and links to the API reference.
func (m *Mux) Suggest(r *http.Request, path string) string {
	meant := ""
	if near := nearest(m.paths, path); near != "" {
		meant = fmt.Sprintf(" Did you mean %s%s?", m.base(r), near)
	}
	return fmt.Sprintf("%s See %s/docs for the API reference.", meant, m.base(r))
}

// Help links to a method's documentation.
func (m *Mux) Help(r *http.Request, procedure string) string {
	rest, ok := strings.CutPrefix(procedure, ownPrefix)
	if !ok {
		return ""
	}
	return fmt.Sprintf(" See %s/docs/%s for an example.", m.base(r), strings.Replace(rest, "/", "#", 1))
}

func (m *Mux) base(r *http.Request) string { return inprocess.BaseURL(m.cfg.PublicURL, r) }

// refuse answers an invalid request.
func (m *Mux) refuse(w http.ResponseWriter, r *http.Request, status int, format string, args ...any) {
	m.write(w, r, status, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid, format, args...))
}

func (m *Mux) write(w http.ResponseWriter, r *http.Request, status int, e *apierror.Error) {
	// 404 and others may be cached by default (RFC 9111 §4.2.2).
	w.Header().Set("Cache-Control", "no-store")
	_ = m.errors.Write(&withStatus{w, status}, r, m.cfg.Encode(e)) // the client has gone
}

// withStatus overrides the HTTP status of errors. gRPC errors keep their status 200.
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
