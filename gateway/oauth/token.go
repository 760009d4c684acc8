package oauth

import (
	"net/http"
	"net/url"

	"connectrpc.com/connect/v2"
	"github.com/zitadel/oidc/v3/pkg/oidc"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const maxFormBytes = 32 << 10

// issueTokens serves the token endpoint.
func (a adapter) issueTokens(w http.ResponseWriter, r *http.Request) {
	form, client, problem := readForm(w, r)
	if problem != nil {
		writeJSON(w, http.StatusBadRequest, problem)
		return
	}

	req := &v1.IssueAppTokensRequest{Client: client}
	if resource := form.Get("resource"); resource != "" {
		knowledgeBase, err := parseResource(inprocess.BaseURL(a.PublicURL, r), resource)
		if err != nil {
			writeJSON(w, http.StatusBadRequest, oidc.ErrInvalidTarget().WithDescription("%v", err))
			return
		}
		req.KnowledgeBase = &knowledgeBase
	}

	switch oidc.GrantType(form.Get("grant_type")) {
	case oidc.GrantTypeCode:
		req.Code = form.Get("code")
		req.CodeVerifier = form.Get("code_verifier")
		req.RedirectUri = form.Get("redirect_uri")
	case oidc.GrantTypeRefreshToken:
		req.RefreshToken = form.Get("refresh_token")
	default:
		writeJSON(w, http.StatusBadRequest,
			oidc.ErrUnsupportedGrantType().WithDescription("grant_type must be authorization_code or refresh_token"))
		return
	}

	tokens, err := a.apps.IssueAppTokens(r.Context(), req)
	if err != nil {
		writeError(w, inprocess.ProblemOf(err))
		return
	}
	writeJSON(w, http.StatusOK, oidc.AccessTokenResponse{
		AccessToken:  tokens.GetAccessToken(),
		TokenType:    oidc.BearerToken,
		ExpiresIn:    uint64(tokens.GetAccessTokenTtl().GetSeconds()),
		RefreshToken: tokens.GetRefreshToken(),
		Scope:        []string{Scope},
	})
}

// revoke serves the revocation endpoint (RFC 7009).
func (a adapter) revoke(w http.ResponseWriter, r *http.Request) {
	form, client, problem := readForm(w, r)
	if problem != nil {
		writeJSON(w, http.StatusBadRequest, problem)
		return
	}

	req := &v1.RevokeAppTokenRequest{Client: client, Token: form.Get("token")}
	if _, err := a.apps.RevokeAppToken(r.Context(), req); err != nil {
		writeError(w, inprocess.ProblemOf(err))
	}
}

// readForm returns a request's parameters and its client's credentials. It ignores the URL, which ends up in logs.
func readForm(w http.ResponseWriter, r *http.Request) (url.Values, *v1.AppCredentials, *oidc.Error) {
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	if r.ParseForm() != nil || len(r.PostForm) == 0 || hasRepeatedParameter(r.PostForm) {
		return nil, nil, oidc.ErrInvalidRequest().
			WithDescription("the body must be a URL-encoded form of at most 32 KiB, without repeated parameters")
	}

	id, secret, hasHeader := r.BasicAuth()
	if !hasHeader {
		client := &v1.AppCredentials{
			ClientId:     r.PostFormValue("client_id"),
			ClientSecret: r.PostFormValue("client_secret"),
		}
		return r.PostForm, client, nil
	}

	// Both parts of the header are form-encoded. An invalid one becomes empty, and fails as such.
	client := &v1.AppCredentials{}
	client.ClientId, _ = url.QueryUnescape(id)
	client.ClientSecret, _ = url.QueryUnescape(secret)
	return r.PostForm, client, nil
}

// writeError reports an error of the API as OAuth's. Clients discard their tokens after invalid_grant, so an error that
// may pass keeps its own status.
func writeError(w http.ResponseWriter, p inprocess.Problem) {
	status, problem := http.StatusBadRequest, oidc.ErrInvalidRequest()
	switch {
	case p.Reason == apierror.ReasonAppClientInvalid:
		w.Header().Set("WWW-Authenticate", `Basic realm="granary"`)
		status, problem = http.StatusUnauthorized, oidc.ErrInvalidClient()
	case p.Reason == apierror.ReasonAppGrantInvalid:
		problem = oidc.ErrInvalidGrant()
	case p.Reason == apierror.ReasonAppResourceInvalid:
		problem = oidc.ErrInvalidTarget()
	case p.Code != connect.CodeInvalidArgument:
		status, problem = p.Status, oidc.ErrServerError()
	}
	writeJSON(w, status, problem.WithDescription("%s", p.Message))
}
