package oauth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
)

// The forms of PKCE's values (RFC 7636).
var (
	challengePattern = regexp.MustCompile(`^[A-Za-z0-9_-]{43}$`)
	verifierPattern  = regexp.MustCompile(`^[A-Za-z0-9._~-]{43,128}$`)
)

// Authorization is a valid authorization request.
type Authorization struct {
	ClientID   string
	ClientName string // chosen by the client
	Publisher  string // the host of the client's metadata document; "" if it registered

	RedirectURI string
	Destination string // the host or the URL scheme of the redirect URI
	IsLocal     bool   // the redirect URI belongs to a program on the member's device

	KnowledgeBase string // "" for all
	Challenge     string

	issuer, state string
}

// ParseAuthorization validates the query of an authorization request to the server at a base URL. It may fetch the
// client's metadata, so only an authenticated caller may cause it.
func (cs Clients) ParseAuthorization(ctx context.Context, base, query string) (Authorization, error) {
	a, err := cs.parseAuthorization(ctx, base, query)
	if err != nil {
		return a, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonAuthorizationInvalid,
			"The app cannot be connected: %v.", err)
	}
	return a, nil
}

func (cs Clients) parseAuthorization(ctx context.Context, base, query string) (Authorization, error) {
	params, err := url.ParseQuery(query)
	if err != nil {
		return Authorization{}, errors.New("its request is not a valid query string")
	}
	if err := checkParameters(params); err != nil {
		return Authorization{}, err
	}

	a := Authorization{
		ClientID:    params.Get("client_id"),
		RedirectURI: params.Get("redirect_uri"),
		Challenge:   params.Get("code_challenge"),
		issuer:      base,
		state:       params.Get("state"),
	}
	if a.KnowledgeBase, err = parseResource(base, params.Get("resource")); err != nil {
		return Authorization{}, err
	}

	c, err := cs.find(ctx, a.ClientID)
	if err != nil {
		return Authorization{}, err
	}
	if a.RedirectURI == "" && len(c.URIs) == 1 {
		a.RedirectURI = c.URIs[0]
	}
	if op.ValidateAuthReqRedirectURI(redirectRules{uris: c.URIs}, a.RedirectURI, oidc.ResponseTypeCode) != nil {
		return Authorization{}, errors.New("its redirect_uri is not one that it has registered")
	}
	if err := checkRedirectURI(a.RedirectURI); err != nil { // a metadata document may list anything
		return Authorization{}, err
	}

	a.Destination, a.IsLocal = describeDestination(a.RedirectURI)
	a.ClientName = cmp.Or(c.Name, a.Destination)
	a.Publisher = c.publisher
	return a, nil
}

// checkParameters accepts only the code flow with PKCE. The scope is ignored, because there is only one.
func checkParameters(params url.Values) error {
	switch {
	case hasRepeatedParameter(params):
		return errors.New("its request repeats a parameter")
	case params.Get("response_type") != string(oidc.ResponseTypeCode):
		return errors.New(`its response_type must be "code"`)
	case cmp.Or(params.Get("response_mode"), "query") != "query":
		return errors.New(`its response_mode must be "query"`)
	case params.Get("code_challenge_method") != string(oidc.CodeChallengeMethodS256),
		!challengePattern.MatchString(params.Get("code_challenge")):
		return errors.New("it must use PKCE with the method S256")
	}
	return nil
}

func hasRepeatedParameter(params url.Values) bool {
	for _, values := range params {
		if len(values) > 1 {
			return true
		}
	}
	return false
}

// parseResource returns the knowledge base of a resource indicator (RFC 8707), or "" if it names none. It must be an MCP
// address of the server at a base URL. Older clients send none, or the base URL.
func parseResource(base, resource string) (knowledgeBase string, err error) {
	resource = strings.TrimSuffix(cmp.Or(resource, base), "/")

	if len(resource) >= len(base) && strings.EqualFold(resource[:len(base)], base) {
		path := resource[len(base):]
		if path == "" || path == "/mcp" {
			return "", nil
		}
		if id, found := strings.CutPrefix(path, "/mcp/"); found && rpc.ValidKnowledgeBase(id) {
			return id, nil
		}
	}
	return "", fmt.Errorf("the resource must be %s/mcp, or that address followed by the id of a knowledge base", base)
}

// describeDestination returns where a redirect URI leads, as a member can check it.
func describeDestination(redirectURI string) (destination string, isLocal bool) {
	if web, isLoopback := op.HTTPLoopbackOrLocalhost(redirectURI); web != nil {
		return web.Hostname(), isLoopback
	}

	scheme, _, _ := strings.Cut(redirectURI, ":")
	return scheme + ":", true
}

// Approve returns the URL that delivers a code to the client.
func (a Authorization) Approve(code string) (string, error) {
	return a.respond(&op.CodeResponseType{Code: code, State: a.state})
}

// Deny returns the URL that tells the client of the member's refusal.
func (a Authorization) Deny() (string, error) {
	denial := oidc.ErrAccessDenied()
	denial.State = a.state
	return a.respond(denial)
}

// respond adds the issuer, with which a client detects that another server has sent it here (RFC 9207).
func (a Authorization) respond(response any) (string, error) {
	return op.AuthResponseURLWithIssuer(
		a.RedirectURI, oidc.ResponseTypeCode, oidc.ResponseModeQuery, response, oidc.NewEncoder(), a.issuer)
}

// VerifyChallenge reports whether a PKCE verifier belongs to a challenge.
func VerifyChallenge(challenge, verifier string) bool {
	return verifierPattern.MatchString(verifier) &&
		oidc.VerifyCodeChallenge(
			&oidc.CodeChallenge{Challenge: challenge, Method: oidc.CodeChallengeMethodS256},
			verifier,
		)
}
