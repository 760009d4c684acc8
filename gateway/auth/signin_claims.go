package auth

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/zitadel/oidc/v3/pkg/oidc"
	"golang.org/x/oauth2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

const (
	// maxClaimsBytes bounds a response of userinfo, and Microsoft Graph's longest list of 11,000 groups.
	maxClaimsBytes = 512 << 10
	// maxGroups is the number of groups that give one person access. With more, every denial of a group applies.
	maxGroups = 2048
)

// readPerson verifies the ID token of a response, and completes its claims. nonce is "" after a refresh.
func (p *Providers) readPerson(ctx context.Context, i *issuer, tokens *oauth2.Token, nonce string) (SignIn, error) {
	verified, err := i.checkIDToken(ctx, idTokenOf(tokens), nonce)
	if err != nil {
		return SignIn{}, tenant.SSOFailedError("The identity provider's ID token cannot be verified: %.300v.", err)
	}
	out := SignIn{Claims: verified.claims}

	// Going on without userinfo could lose a group that a rule denies. A failed request to Graph cannot, because the
	// token itself says that groups are missing.
	if presetOf(i.provider).usesGraph {
		if err := p.addGraphGroups(ctx, i, out.Claims, tokens); err != nil {
			out.Warnings = append(out.Warnings, fmt.Sprintf(
				"Microsoft Graph has not listed the groups, which needs the permission User.Read: %.300s.",
				p.explain(err),
			))
		}
	} else if err := p.addUserinfo(ctx, i, out.Claims, tokens); err != nil {
		return SignIn{}, tenant.SSOFailedError(
			"The identity provider's userinfo cannot be read: %.300s.",
			p.explain(err),
		)
	}
	i.addAccessTokenClaims(ctx, out.Claims, tokens.AccessToken)

	identity, err := i.identify(verified)
	if err != nil {
		return out, err
	}
	out.Confirmation = p.confirm(identity, tokens)
	out.Warnings = append(out.Warnings, describeGaps(i, out.Confirmation)...)
	return out, nil
}

// checkIDToken follows OpenID Connect Core, section 3.1.3.7. The signature, audience and times are checked like those of
// every other token.
func (i *issuer) checkIDToken(ctx context.Context, token, nonce string) (checked, error) {
	t, err := parse(token)
	switch {
	case err != nil:
		return checked{}, err
	case !isIssuedBy(t, i.provider):
		return checked{}, errShape("iss")
	case i.keys == nil: // the node is stopping
		return checked{}, caller.Unreachable()
	}

	forClient := *i
	forClient.Audiences = []string{i.provider.GetClientId()}
	verified, err := forClient.check(ctx, t)
	if err != nil {
		return checked{}, err
	}

	standard := &oidc.TokenClaims{Audience: verified.audiences}
	standard.Subject, _, _ = text(t.claims, "sub")
	standard.AuthorizedParty, _, _ = text(t.claims, "azp")
	standard.Nonce, _, _ = text(t.claims, "nonce")
	if nonce != "" && oidc.CheckNonce(standard, nonce) != nil {
		return checked{}, errShape("nonce")
	}
	return verified, cmp.Or(oidc.CheckSubject(standard), oidc.CheckAuthorizedParty(standard, i.provider.GetClientId()))
}

// addUserinfo adds the claims that the ID token lacks. Okta states groups and email_verified only there.
func (p *Providers) addUserinfo(ctx context.Context, i *issuer, claims map[string]any, tokens *oauth2.Token) error {
	endpoint := i.provider.GetEndpoints().GetUserinfo()
	if endpoint == "" {
		return nil
	}

	var info map[string]any
	if err := p.callAs(ctx, tokens, endpoint, "", &info); err != nil {
		return err
	}
	if subject, _ := info["sub"].(string); subject != claims["sub"] {
		return errors.New("it describes another subject than the ID token")
	}

	// A verification of one address says nothing about another.
	stated, _ := claims["email"].(string)
	if address, _ := info["email"].(string); stated != "" && address != stated {
		delete(info, "email_verified")
	}
	for name, value := range info {
		if _, isStated := claims[name]; !isStated {
			claims[name] = value
		}
	}
	return nil
}

// readUserinfo returns the groups and roles after a refresh without an ID token, or nil if there is nowhere to ask.
func (p *Providers) readUserinfo(ctx context.Context, i *issuer, tokens *oauth2.Token) (*nodev1.Userinfo, error) {
	endpoint := i.provider.GetEndpoints().GetUserinfo()
	if endpoint == "" {
		return nil, nil
	}

	var claims map[string]any
	if err := p.callAs(ctx, tokens, endpoint, "", &claims); err != nil {
		return nil, err
	}
	if claims != nil && i.keys != nil {
		i.addAccessTokenClaims(ctx, claims, tokens.AccessToken)
	}

	info := &nodev1.Userinfo{Account: i.account(claims)}
	if groups, isIncomplete := i.groups(claims); !isIncomplete && len(groups) <= maxGroups {
		info.Groups = sortedSet(groups)
		_, info.StatesGroups = claim(claims, i.Claims.Groups)
	}
	if roles, err := i.roles(claims); err == nil {
		info.Roles = sortedSet(roles)
		_, info.StatesRoles = claim(claims, i.Claims.Roles)
	}
	return info, nil
}

// addGraphGroups replaces the pointer that Entra ID sends in place of more than 200 groups. Microsoft advises against
// following the pointer itself, which may name a retired service. Graph is where userinfo is, also in national clouds.
func (p *Providers) addGraphGroups(ctx context.Context, i *issuer, claims map[string]any, tokens *oauth2.Token) error {
	if _, isIncomplete := i.groups(claims); !isIncomplete {
		return nil
	}
	graph, err := url.Parse(i.provider.GetEndpoints().GetUserinfo())
	if err != nil {
		return err
	}
	graph.Path = "/v1.0/me/getMemberObjects"

	var listed struct {
		Value []any `json:"value"`
	}
	if err := p.callAs(ctx, tokens, graph.String(), `{"securityEnabledOnly": false}`, &listed); err != nil {
		return err
	}
	if len(listed.Value) == 0 {
		return errors.New("its list is empty")
	}

	claims[i.Claims.Groups] = listed.Value
	delete(claims, "_claim_names")
	delete(claims, "_claim_sources")
	delete(claims, "hasgroups")
	return nil
}

// callAs calls an endpoint with the person's access token, by POST if there is a body.
func (p *Providers) callAs(ctx context.Context, tokens *oauth2.Token, endpoint, body string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint, strings.NewReader(body))
	if err := cmp.Or(checkURL(endpoint), err); err != nil {
		return err
	}
	if body != "" {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", "application/json")
	}
	tokens.SetAuthHeader(req)

	response, err := send(p.client, req, maxClaimsBytes)
	if err == nil && json.Unmarshal(response, into) != nil {
		return errors.New("the response is not the expected JSON object")
	}
	return err
}

// addAccessTokenClaims adds the roles, groups and workspace that only the access token has, if the provider has signed
// it for the same account. Keycloak puts roles there, and so does a provider that was set up without a preset.
func (i *issuer) addAccessTokenClaims(ctx context.Context, claims map[string]any, token string) {
	t, err := parse(token)
	if err != nil || !isIssuedBy(t, i.provider) || i.permanentID(t.claims) != i.permanentID(claims) {
		return
	}

	// The token came straight from the provider, so its audience does not matter.
	t.claims["aud"] = i.Audiences[0]
	if _, err := i.check(ctx, t); err != nil {
		return
	}

	for _, name := range []string{i.Claims.Roles, i.Claims.Groups, i.Claims.Workspace} {
		if _, isStated := claim(claims, name); isStated {
			continue
		}
		for top, value := range t.claims {
			if _, has := claim(map[string]any{top: value}, name); has {
				claims[top] = value
			}
		}
	}
}

// identify reads the claims of a sign-in as those of a token, and explains a rejection to the person.
func (i *issuer) identify(verified checked) (*nodev1.Identity, error) {
	if !i.admitsDomain(verified.claims, i.verifiedEmail(verified.claims)) {
		if i.verifiedEmail(verified.claims) == "" && !i.provider.GetTrustUnverifiedEmail() {
			return nil, tenant.UnverifiedEmailError()
		}
		return nil, tenant.SSORejectedError(
			"This account does not belong to your organization's domain. Sign in with your work account.",
		)
	}

	delete(verified.claims, i.Claims.Tenant) // as in [Providers.Verify]
	person, err := i.principal(verified)
	if err != nil {
		return nil, tenant.SSORejectedError("The identity provider's claims do not fit the settings: %s.",
			strings.TrimPrefix(err.Error(), ErrToken.Error()+": "))
	}

	identity := person.Identity
	if len(identity.GetGroups()) > maxGroups {
		identity.Groups, identity.GroupsIncomplete = identity.GetGroups()[:maxGroups], true
	}
	return identity, nil
}

// describeGaps names what a provider has not sent, with the consequence.
func describeGaps(i *issuer, c *nodev1.Confirmation) (warnings []string) {
	if c.GetRefreshToken() == "" {
		warnings = append(
			warnings,
			fmt.Sprintf("The provider issues no refresh token, so Granary does not notice when it "+
				"disables somebody, and sessions and apps end after %v. Allow refresh tokens for this client.", c.GetLifetime().AsDuration()),
		)
	}

	switch {
	case c.GetIdentity().GetGroupsIncomplete():
		warnings = append(
			warnings,
			"Some groups are missing, so every rule that denies a group applies to this person.",
		)
	case presetOf(i.provider).usesGraph && slices.ContainsFunc(c.GetIdentity().GetGroups(), isGroupName):
		warnings = append(
			warnings,
			"The token has names of groups. For a person in more than 200 groups, Granary gets "+
				"only object IDs, so a rule that denies a name misses them. Have the claim state group IDs, or deny both.",
		)
	case len(c.GetIdentity().GetGroups()) == 0:
		warnings = append(warnings, fmt.Sprintf(
			"The claim %q has no groups, so only the groups in Granary's directory apply to this person.",
			i.Claims.Groups,
		))
	}
	return warnings
}

var objectID = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// isGroupName reports whether Entra ID has stated a group by anything but its object ID, such as its sAMAccountName.
func isGroupName(group string) bool { return !objectID.MatchString(group) }
