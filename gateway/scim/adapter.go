package scim

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"connectrpc.com/connect/v2"
	scimlib "github.com/elimity-com/scim"
	scimerrors "github.com/elimity-com/scim/errors"
	"github.com/elimity-com/scim/optional"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	basePath = "/scim/v2"
	// maxBodyBytes fits a group with all 10,000 members of a tenant, each with a display name and a reference.
	maxBodyBytes = 4 << 20
)

type adapter struct {
	publicURL string
	api       granaryv1connect.ProvisioningServiceClient
	access    granaryv1connect.AccessServiceClient
	kinds     []*kind
}

// handler returns the body of a response, or nil for none.
type handler func(r *http.Request) (object, error)

// Adapter serves the SCIM endpoints. publicURL is the gateway's.
func Adapter(publicURL string) inprocess.Adapter {
	const pattern = basePath + "/"

	return inprocess.Adapter{
		Protocol:   "scim",
		Parameters: map[string][]string{pattern: {"filter", "attributes"}},
		Routes: func(api *connect.Client) map[string]http.Handler {
			a := adapter{
				publicURL: publicURL,
				api:       granaryv1connect.NewProvisioningServiceClient(api),
				access:    granaryv1connect.NewAccessServiceClient(api),
				kinds:     newKinds(),
			}
			return map[string]http.Handler{pattern: a.authenticate(http.StripPrefix(basePath, a.routes()))}
		},
	}
}

func (a adapter) routes() http.Handler {
	mux := http.NewServeMux()
	for _, k := range a.kinds {
		rs := resources{adapter: a, kind: k}
		mux.Handle("GET "+k.Endpoint, respond(http.StatusOK, a.search(k)))
		mux.Handle("POST "+k.Endpoint+"/.search", respond(http.StatusOK, a.search(k)))
		mux.Handle("POST "+k.Endpoint, respond(http.StatusCreated, rs.create))
		mux.Handle("GET "+k.Endpoint+"/{id}", respond(http.StatusOK, rs.get))
		mux.Handle("PUT "+k.Endpoint+"/{id}", respond(http.StatusOK, rs.replace))
		mux.Handle("PATCH "+k.Endpoint+"/{id}", respond(http.StatusOK, rs.patch))
		mux.Handle("DELETE "+k.Endpoint+"/{id}", respond(http.StatusOK, rs.remove))
	}
	mux.Handle("POST /.search", respond(http.StatusOK, a.search(a.kinds...)))

	for _, path := range []string{"/ServiceProviderConfig", "/ResourceTypes", "/ResourceTypes/", "/Schemas", "/Schemas/"} {
		mux.HandleFunc(path, a.describe)
	}
	mux.Handle("/", respond(http.StatusOK, func(*http.Request) (object, error) {
		return nil, scimerrors.ScimError{Status: http.StatusNotFound, Detail: "This is not a SCIM endpoint."}
	}))
	return mux
}

// authenticate keeps a stranger from having a body read or a filter parsed. Each call checks the role itself.
func (a adapter) authenticate(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := a.access.WhoAmI(r.Context(), &v1.WhoAmIRequest{}); err != nil {
			writeError(w, err)
			return
		}
		http.MaxBytesHandler(next, maxBodyBytes).ServeHTTP(w, r)
	})
}

// describe serves the discovery endpoints (RFC 7644, section 4).
func (a adapter) describe(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet {
		w.Header().Set("Allow", http.MethodGet)
		writeError(
			w,
			scimerrors.ScimError{Status: http.StatusMethodNotAllowed, Detail: "This endpoint can only be read."},
		)
		return
	}

	// The library writes a missing address as "", which strict clients reject.
	reference := optional.NewString(inprocess.BaseURL(a.publicURL, r) + "/docs/ProvisioningService")
	args := &scimlib.ServerArgs{ServiceProviderConfig: &scimlib.ServiceProviderConfig{
		DocumentationURI: reference,
		MaxResults:       maxPage,
		SupportFiltering: true,
		SupportPatch:     true,
		AuthenticationSchemes: []scimlib.AuthenticationScheme{{
			Type:             scimlib.AuthenticationTypeOauthBearerToken,
			Name:             "API key",
			Description:      "An API key that has the role scim, or the admin role in the whole tenant",
			SpecURI:          optional.NewString("https://www.rfc-editor.org/info/rfc6750"),
			DocumentationURI: reference,
			Primary:          true,
		}},
	}}
	for _, k := range a.kinds {
		args.ResourceTypes = append(args.ResourceTypes, k.ResourceType)
	}

	server, err := scimlib.NewServer(args, scimlib.WithBaseURL(a.baseURL(r)))
	if err != nil {
		writeError(w, err)
		return
	}
	r.URL.RawQuery = "" // the standard has no filters here
	server.ServeHTTP(w, r)
}

func (a adapter) baseURL(r *http.Request) string { return inprocess.BaseURL(a.publicURL, r) + basePath }

func respond(status int, handle handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := handle(r)
		if meta, isResource := body["meta"].(object); isResource {
			w.Header().Set("Location", textOf(meta, "location"))
		}

		switch {
		case err != nil:
			writeError(w, err)
		case body == nil:
			w.WriteHeader(http.StatusNoContent)
		default:
			writeJSON(w, status, body)
		}
	})
}

func readJSON(r *http.Request, into any) error {
	err := json.NewDecoder(r.Body).Decode(into)
	if _, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		return scimerrors.ScimError{Status: http.StatusRequestEntityTooLarge, Detail: "A request has at most 4 MiB."}
	}
	if err != nil {
		return scimerrors.ScimErrorInvalidSyntax
	}
	return nil
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/scim+json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has gone
}

func writeError(w http.ResponseWriter, err error) {
	if e, ok := errors.AsType[scimerrors.ScimError](err); ok {
		writeJSON(w, e.Status, e)
		return
	}

	problem := inprocess.ProblemOf(err)
	e := scimerrors.ScimError{Status: problem.Status, Detail: problem.Message}
	switch code := connect.CodeOf(err); {
	case code == connect.CodeUnauthenticated:
		w.Header().Set("WWW-Authenticate", `Bearer realm="granary"`)
	case code == connect.CodeAlreadyExists:
		e.ScimType = scimerrors.ScimTypeUniqueness
	case code == connect.CodeInvalidArgument || problem.Reason == apierror.ReasonTooMany: // a retry would not help
		e.Status, e.ScimType = http.StatusBadRequest, scimerrors.ScimTypeInvalidValue
	}
	writeJSON(w, e.Status, e)
}

// invalid returns one of the standard's errors with a text that names the cause.
func invalid(kind scimerrors.ScimError, format string, args ...any) error {
	kind.Detail = fmt.Sprintf(format, args...)
	return kind
}
