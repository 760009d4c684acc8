package auth

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/tenant"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxKid = 256
	// maxDate is the last second of the year 9999; later times are invalid.
	maxDate = 253402300799
)

// issuer checks the tokens of one issuer, by its own keys only.
type issuer struct {
	IssuerConfig
	keys *keySet
	now  func() time.Time
	// operators are the audiences of operators' tokens, which no tenant's token has.
	operators map[string]bool
	// provider is set for a tenant's own.
	provider *v1.IdentityProvider
}

// checked holds the claims of a fully verified token.
type checked struct {
	claims     map[string]any
	audiences  []string
	expires    time.Time
	generation uint64 // of the keys
}

// check verifies a token that names this issuer. Cheap checks precede the key lookup. Errors are [ErrToken], a
// context's, or of code UNAVAILABLE.
func (i *issuer) check(ctx context.Context, t parsed) (checked, error) {
	alg, kid, err := i.header(t.header)
	if err != nil {
		return checked{}, err
	}
	out := checked{claims: t.claims}
	if out.audiences, err = i.audience(t.claims); err != nil {
		return checked{}, err
	}
	if out.expires, err = i.times(t.claims); err != nil {
		return checked{}, err
	}
	keys, generation, err := i.keys.candidates(ctx, alg, kid)
	if err != nil {
		if !errors.Is(err, errNoKey) {
			return checked{}, err
		}
		return checked{}, refused(err)
	}
	for _, k := range keys {
		if methods[alg].Verify(t.signed, t.sig, k.key) == nil {
			out.generation = generation
			return out, nil
		}
	}
	return checked{}, errShape("signature")
}

// header returns the algorithm and the key id. It rejects a header that names or embeds a key (jku, jwk, x5u, x5c), or
// needs unsupported features (crit, zip, b64, enc, cty). kid only selects among the issuer's keys. Other parameters are
// ignored, as RFC 7515 requires.
func (i *issuer) header(h map[string]any) (alg, kid string, err error) {
	for name, v := range h {
		text, isText := v.(string)
		switch name {
		case "alg":
			alg = text
		case "kid":
			if kid = text; !isText || len(kid) > maxKid || kid == "" {
				return "", "", errShape("kid")
			}
		case "typ":
			if t := strings.TrimPrefix(strings.ToLower(text), "application/"); t != "jwt" && t != "at+jwt" {
				return "", "", errShape("typ")
			}
		case "jku", "jwk", "x5u", "x5c", "crit", "zip", "b64", "enc", "cty":
			return "", "", errShape("header")
		}
	}
	if !slices.Contains(i.Algorithms, alg) {
		return "", "", errShape("alg")
	}
	return alg, kid, nil
}

// audience requires a configured audience in aud, or in the fallback claim if aud is missing. An operators' audience is
// not valid for tenants.
func (i *issuer) audience(claims map[string]any) ([]string, error) {
	aud, there := claims["aud"]
	if !there && i.Claims.Audience != "" {
		aud, _ = claim(claims, i.Claims.Audience)
	}
	list, ok := texts(aud)
	if !ok || !slices.ContainsFunc(list, func(a string) bool { return slices.Contains(i.Audiences, a) }) {
		return nil, errShape("aud")
	}
	if !i.Operator && slices.ContainsFunc(list, func(a string) bool { return i.operators[a] }) {
		return nil, errShape("aud of operators")
	}
	return list, nil
}

// times checks the required exp, and nbf and iat, and returns the expiry.
func (i *issuer) times(claims map[string]any) (time.Time, error) {
	now := i.now()
	exp, ok := date(claims["exp"])
	if !ok {
		return time.Time{}, errShape("no exp")
	}
	if !now.Before(exp.Add(*i.Leeway)) {
		return time.Time{}, errShape("exp")
	}
	for _, name := range []string{"nbf", "iat"} {
		if claim, there := claims[name]; there {
			if at, ok := date(claim); !ok || at.Add(-*i.Leeway).After(now) {
				return time.Time{}, errShape(name)
			}
		}
	}
	return exp, nil
}

func date(claim any) (time.Time, bool) {
	n, ok := claim.(json.Number)
	if !ok {
		return time.Time{}, false
	}
	seconds, err := strconv.ParseFloat(n.String(), 64)
	if err != nil || seconds < 0 || seconds > maxDate {
		return time.Time{}, false
	}
	return time.Unix(int64(seconds), 0), true
}

// texts reads a string or a list of strings.
func texts(claim any) ([]string, bool) {
	if one, isText := claim.(string); isText {
		return []string{one}, true
	}
	list, ok := claim.([]any)
	if !ok {
		return nil, false
	}
	out := make([]string, len(list))
	for i, v := range list {
		if out[i], ok = v.(string); !ok {
			return nil, false
		}
	}
	return out, true
}

// claim finds a claim by its name or JSON pointer.
func claim(claims map[string]any, name string) (any, bool) {
	if !strings.HasPrefix(name, "/") {
		v, ok := claims[name]
		return v, ok
	}
	var at any = claims
	for step := range strings.SplitSeq(name[1:], "/") {
		object, ok := at.(map[string]any)
		if !ok {
			return nil, false
		}
		if at, ok = object[strings.NewReplacer("~1", "/", "~0", "~").Replace(step)]; !ok {
			return nil, false
		}
	}
	return at, true
}

// text finds a string claim. It must not be empty if present, so that an issuer's mistake cannot widen a token.
func text(claims map[string]any, name string) (value string, there, ok bool) {
	v, there := claim(claims, name)
	if !there {
		return "", false, true
	}
	value, ok = v.(string)
	return value, true, ok && value != ""
}

// roles returns a token's mapped roles, without unknown ones.
func (i *issuer) roles(claims map[string]any) ([]string, error) {
	v, there := claim(claims, i.Claims.Roles)
	if !there {
		return nil, nil
	}
	list, ok := texts(v)
	if !ok {
		return nil, errShape("roles")
	}
	var out []string
	for _, r := range list {
		if i.Roles != nil {
			r = i.Roles[r]
		}
		valid := i.Operator && r == caller.RoleOperator || !i.Operator && tenant.ValidRole(tenant.Role(r))
		if valid && !slices.Contains(out, r) {
			out = append(out, r)
		}
	}
	return out, nil
}

// principal returns the principal of a verified token.
func (i *issuer) principal(c checked) (caller.Principal, error) {
	tenant, named, ok := text(c.claims, i.Claims.Tenant)
	subject, _, ok2 := text(c.claims, i.Claims.Subject)
	workspace, _, ok3 := text(c.claims, i.Claims.Workspace)
	if !ok || !ok2 || !ok3 {
		return caller.Principal{}, errShape("tenant, subject or workspace")
	}
	if i.TenantNames != nil && named {
		if tenant = i.TenantNames[tenant]; tenant == "" {
			return caller.Principal{}, errShape("not a tenant of the issuer")
		}
	}
	switch {
	case i.Tenant != "" && named && tenant != i.Tenant, i.Tenants != nil && !slices.Contains(i.Tenants, tenant):
		return caller.Principal{}, errShape("not a tenant of the issuer")
	case i.Tenant != "":
		tenant = i.Tenant
	}
	roles, err := i.roles(c.claims)
	if err != nil {
		return caller.Principal{}, err
	}
	if err := i.checkSubject(c.claims, subject); err != nil {
		return caller.Principal{}, err
	}
	p := caller.Principal{Tenant: tenant, Roles: roles, Workspace: workspace, Expires: c.expires.Add(*i.Leeway)}
	if subject != "" {
		p.Subject = i.SubjectPrefix + subject
	}
	p.Groups, p.GroupsIncomplete = i.groups(c.claims)
	p.Aliases = i.aliases(c.claims, subject)
	p.VerifiedEmail = i.verifiedEmail(c.claims)
	if !p.Valid() {
		return caller.Principal{}, errShape("tenant or subject")
	}

	p.Identity = i.identity(c, p)
	if !i.admitsDomain(c.claims, p.VerifiedEmail) {
		return caller.Principal{}, errShape("domain")
	}
	return p, nil
}

// operator returns the operator of a verified token. A token that also names a tenant is rejected, whoever signed it.
func (i *issuer) operator(c checked) (caller.Operator, error) {
	if _, tenant := claim(c.claims, i.Claims.Tenant); tenant || len(c.audiences) != 1 {
		return caller.Operator{}, errShape("audience or tenant")
	}
	subject, _, ok := text(c.claims, i.Claims.Subject)
	roles, err := i.roles(c.claims)
	if err != nil || !ok || len(roles) == 0 {
		return caller.Operator{}, errShape("subject or roles")
	}
	if err := i.checkSubject(c.claims, subject); err != nil {
		return caller.Operator{}, err
	}
	o := caller.Operator{Roles: roles, Expires: c.expires.Add(*i.Leeway)}
	if subject != "" {
		o.Subject = i.SubjectPrefix + subject
	}
	if !o.Valid() {
		return caller.Operator{}, errShape("subject")
	}
	return o, nil
}
