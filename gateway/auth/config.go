package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/tenant"
)

// MaxLeeway is the largest clock skew that may be configured.
const MaxLeeway = 60 * time.Second

// ErrIssuer is the error for an invalid issuer configuration.
var ErrIssuer = errors.New("auth: issuer")

// IssuerConfig configures a trusted token issuer.
type IssuerConfig struct {
	// Issuer is the exact value of the claim iss.
	Issuer string `yaml:"issuer"`
	// Audiences lists the accepted values of the claim aud.
	Audiences []string `yaml:"audiences"`
	// Algorithms lists the accepted signature algorithms, such as RS256, ES256 and EdDSA. A token's header only chooses
	// among them. Symmetric algorithms are not allowed.
	Algorithms []string `yaml:"algorithms"`

	// The source of the issuer's keys is one of a JWKS URL, a JWKS file, or OpenID Connect discovery at Issuer.
	URL       string `yaml:"jwks_url"`
	File      string `yaml:"jwks_file"`
	Discovery bool   `yaml:"discovery"`

	Claims ClaimNames `yaml:"claims"`
	// Roles maps the issuer's role names to Granary's. If it is set, other names are ignored. Default: viewer, editor
	// and admin map to themselves.
	Roles map[string]string `yaml:"roles"`
	// TenantNames maps the issuer's tenant names to tenant ids. If it is set, other names are not accepted. Default:
	// the names are tenant ids.
	TenantNames map[string]string `yaml:"tenant_names"`
	// Tenants limits the tenants that the issuer may authenticate. Default: any.
	Tenants []string `yaml:"tenants"`
	// Tenant is the tenant of all its tokens, which then need not name one.
	Tenant string `yaml:"tenant"`
	// SubjectPrefix is prepended to the subjects of its tokens, to separate users of different issuers.
	SubjectPrefix string `yaml:"subject_prefix"`
	// TrustEmail treats an address as verified unless the token says that it is not.
	TrustEmail bool `yaml:"trust_email"`
	// Leeway is the tolerated clock skew, at most [MaxLeeway]. Default [Leeway].
	Leeway *time.Duration `yaml:"leeway"`
	// Scopes are the OAuth scopes that clients must request to get a token for this server. They are public.
	Scopes []string `yaml:"scopes"`
	// Console enables sign-in to the web console through this issuer. It may be nil.
	Console *ConsoleClient `yaml:"console"`
	// Operator makes its tokens valid only for operators. They need the role operator (see Roles), one audience and no
	// tenant.
	Operator bool `yaml:"operator"`
}

// ClaimNames names claims, each by a top-level name or by a JSON pointer such as /realm_access/roles.
type ClaimNames struct {
	Tenant    string `yaml:"tenant"`
	Roles     string `yaml:"roles"`
	Workspace string `yaml:"workspace"`
	Subject   string `yaml:"subject"`
	// Groups lists the ids of the subject's groups. They get SubjectPrefix, like the subject.
	Groups string `yaml:"groups"`
	// Email holds an address that the user also matches in access rules, without SubjectPrefix. Default: none.
	Email string `yaml:"email"`
	// Audience is the fallback for aud in tokens that have none. Default: no fallback.
	Audience string `yaml:"audience"`
}

func (c IssuerConfig) withDefaults() IssuerConfig {
	for name, to := range map[string]*string{"tenant": &c.Claims.Tenant, "roles": &c.Claims.Roles,
		"workspace": &c.Claims.Workspace, "sub": &c.Claims.Subject, "groups": &c.Claims.Groups} {
		if *to == "" {
			*to = name
		}
	}
	if c.Leeway == nil {
		c.Leeway = new(Leeway)
	}
	return c
}

// complete validates an issuer's configuration and applies its defaults.
func (c IssuerConfig) complete() (IssuerConfig, error) {
	c = c.withDefaults()
	for _, check := range []func(*IssuerConfig) error{(*IssuerConfig).checkTrust, (*IssuerConfig).checkSource, (*IssuerConfig).checkMeaning, (*IssuerConfig).checkConsole} {
		if err := check(&c); err != nil {
			return c, fmt.Errorf("%w %q: %w", ErrIssuer, c.Issuer, err)
		}
	}
	return c, nil
}

func (c *IssuerConfig) checkTrust() error {
	switch {
	case c.Issuer == "":
		return errors.New("issuer is not set")
	case c.Issuer == Issuer:
		return errors.New("this issuer name is reserved for the server's own tokens")
	case len(c.Audiences) == 0 || slices.Contains(c.Audiences, ""):
		return errors.New("audiences: at least one audience is required")
	case len(c.Algorithms) == 0:
		return errors.New("algorithms: at least one algorithm is required")
	case *c.Leeway < 0 || *c.Leeway > MaxLeeway:
		return fmt.Errorf("leeway must be between 0 and %v", MaxLeeway)
	}
	for _, a := range c.Algorithms {
		if methods[a] == nil {
			return fmt.Errorf("algorithms: %q is not supported; use RS, PS or ES with 256, 384 or 512, or EdDSA", a)
		}
	}
	return nil
}

func (c *IssuerConfig) checkSource() error {
	named := 0
	for _, set := range []bool{c.URL != "", c.File != "", c.Discovery} {
		if set {
			named++
		}
	}
	switch {
	case named != 1:
		return errors.New("set exactly one of jwks_url, jwks_file and discovery")
	case c.URL != "":
		return checkURL(c.URL)
	case c.Discovery:
		return checkURL(c.Issuer)
	}
	return nil
}

func (c *IssuerConfig) checkMeaning() error {
	for name, role := range c.Roles {
		if ok := tenant.ValidRole(tenant.Role(role)); c.Operator && role != caller.RoleOperator || !c.Operator && !ok {
			return fmt.Errorf("roles: cannot map %q to %q", name, role)
		}
	}
	if c.Tenant != "" && (len(c.Tenants) > 0 || c.Operator) || c.Operator && len(c.Tenants) > 0 {
		return errors.New("tenant, tenants and operator are mutually exclusive")
	}
	if c.TenantNames != nil && (c.Tenant != "" || c.Operator) {
		return errors.New("tenant_names cannot be combined with tenant or operator")
	}
	for name, t := range c.TenantNames {
		if !rpc.ValidTenant(t) {
			return fmt.Errorf("tenant_names: cannot map %q to %q, which is not a valid tenant id", name, t)
		}
	}
	for _, t := range append(slices.Clone(c.Tenants), c.Tenant) {
		if t != "" && !rpc.ValidTenant(t) || t == "" && slices.Contains(c.Tenants, "") {
			return fmt.Errorf("%q is not a valid tenant id", t)
		}
	}
	if p := c.SubjectPrefix; p != "" &&
		(!(caller.Operator{Subject: p}).Valid() || strings.HasPrefix(p, "key:") || len(p) > 64) {
		return fmt.Errorf("subject_prefix: %q is not a valid subject prefix", p)
	}
	return checkScopes(c.Scopes)
}

func checkScopes(scopes []string) error {
	for _, scope := range scopes { // they are sent in a header
		if scope == "" ||
			strings.ContainsFunc(scope, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == '"' || r == '\\' }) {
			return fmt.Errorf("scopes: %q is not a valid scope", scope)
		}
	}
	return nil
}

// CheckIssuers validates the issuers together: names must be unique, and no audience may be valid for both tenants and
// operators.
func CheckIssuers(list []IssuerConfig) error {
	_, err := completeAll(list)
	return err
}

func completeAll(list []IssuerConfig) ([]IssuerConfig, error) {
	var errs []error
	names := map[string]bool{}
	audiences := map[string]bool{Audience: false, OperatorAudience: true}
	out := make([]IssuerConfig, len(list))
	for i, c := range list {
		var err error
		if out[i], err = c.complete(); err != nil {
			errs = append(errs, err)
		}
		if names[c.Issuer] {
			errs = append(errs, fmt.Errorf("%w %q is configured twice", ErrIssuer, c.Issuer))
		}
		names[c.Issuer] = true
		for _, a := range c.Audiences {
			if operator, taken := audiences[a]; taken && operator != c.Operator {
				errs = append(errs, fmt.Errorf("%w %q: audience %q cannot be used for both tenants and operators",
					ErrIssuer, c.Issuer, a))
			}
			audiences[a] = c.Operator
		}
	}
	return out, errors.Join(errs...)
}
