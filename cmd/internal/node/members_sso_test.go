package node_test

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/golang-jwt/jwt/v5"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// startWithIssuer starts a server that trusts an issuer for the tenant dev. dial signs a token without roles.
func startWithIssuer(t *testing.T) (s *nodetest.Server, dial func(subject string, verified bool) *nodetest.Clients) {
	s, issue := startWithIssuerOfTokens(t)
	return s, func(subject string, verified bool) *nodetest.Clients {
		return nodetest.Dial(t, s.URL, issue(subject, verified))
	}
}

// issueFunc signs a token of ada's address.
type issueFunc func(subject string, verified bool, groups ...string) string

func startWithIssuerOfTokens(t *testing.T) (s *nodetest.Server, issue issueFunc) {
	const issuer = "https://login.example.com"
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public := base64.RawURLEncoding.EncodeToString(key.Public().(ed25519.PublicKey))
	keys := filepath.Join(t.TempDir(), "jwks.json")
	text := fmt.Appendf(nil, `{"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": %q}]}`, public)
	if err := os.WriteFile(keys, text, 0o600); err != nil {
		t.Fatal(err)
	}

	s = nodetest.Start(t, func(c *node.Config) {
		c.Auth.Issuers = []auth.IssuerConfig{{
			Issuer:     issuer,
			Audiences:  []string{"kb"},
			Algorithms: []string{"EdDSA"},
			File:       keys,
			Tenant:     "dev",
		}}
	})

	return s, func(subject string, verified bool, groups ...string) string {
		token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{
			"iss":            issuer,
			"aud":            "kb",
			"exp":            time.Now().Add(time.Hour).Unix(),
			"sub":            subject,
			"email":          "Ada@Example.com",
			"email_verified": verified,
			"groups":         append([]string{}, groups...),
		})
		token.Header["kid"] = "k"
		return ok(token.SignedString(key))(t)
	}
}

func TestAVerifiedAddressMakesATokenTheMemberUntilTheirRemoval_M6(t *testing.T) {
	t.Parallel()
	s, dial := startWithIssuer(t)
	ctx := t.Context()
	s.CreateKB(t, "wiki")
	ok(s.Members.CreateMember(ctx, &v1.CreateMemberRequest{
		Email:  adaAddress,
		Grants: []*v1.AccessGrant{{Role: "admin"}},
		Groups: []string{"hr"},
	}))(t)
	for _, subject := range []string{"u1", "u2"} {
		binding := &v1.RoleBinding{Subject: subject, Grant: &v1.AccessGrant{Role: "viewer"}}
		ok(s.Access.SetRoleBinding(ctx, &v1.SetRoleBindingRequest{Binding: binding}))(t)
	}
	whoAmI := func(c *nodetest.Clients) *v1.WhoAmIResponse { return ok(c.Access.WhoAmI(ctx, &v1.WhoAmIRequest{}))(t) }
	isOnly := func(who *v1.WhoAmIResponse, subject string) bool {
		hasOwnPrincipal := slices.Equal(who.GetPrincipals(), []string{"user:" + subject})
		return who.GetSubject() == subject && len(who.GetGrants()) == 1 && hasOwnPrincipal
	}

	if who := whoAmI(dial("u2", false)); !isOnly(who, "u2") {
		t.Errorf("with an unverified address: %v", who)
	}

	ada := dial("u1", true)
	who, want := whoAmI(ada), []string{"group:hr", "user:" + adaAddress, "user:u1"}
	if who.GetSubject() != adaAddress || len(who.GetGrants()) != 2 || !slices.Equal(who.GetPrincipals(), want) {
		t.Errorf("with a verified address: %v", who)
	}

	// A scoped token has the member's admin role behind it, and so ends with the member.
	scoped := mint(t, s.URL, ada, &v1.TokenScope{KnowledgeBases: []string{"wiki"}, CallsPerMinute: 1_000_000})
	whoAmI(scoped)
	ok(s.Members.DeleteMember(ctx, &v1.DeleteMemberRequest{Name: adaAddress}))(t)
	nodetest.Await(t, "the token is no longer the member", func() bool {
		_, err := scoped.Access.WhoAmI(ctx, &v1.WhoAmIRequest{})
		return connect.CodeOf(err) == connect.CodePermissionDenied && isOnly(whoAmI(ada), "u1")
	})
}
