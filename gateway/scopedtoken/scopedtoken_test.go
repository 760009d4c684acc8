package scopedtoken_test

import (
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/scopedtoken"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const key = "0123456789abcdef0123456789abcdef"

func claims() *nodev1.ScopedTokenClaims {
	return &nodev1.ScopedTokenClaims{
		Id:     "a",
		Tenant: "acme",
		Scope:  &v1.TokenScope{KnowledgeBases: []string{"handbook"}, User: "u17"},
	}
}

func sign(t testing.TB, c *nodev1.ScopedTokenClaims) string {
	t.Helper()
	token, err := scopedtoken.Sign(c, []byte(key))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func TestOnlyAnUnchangedTokenVerifies_M2(t *testing.T) {
	token := sign(t, claims())
	if got, err := scopedtoken.Verify(token, []byte(key)); err != nil || !proto.Equal(got, claims()) {
		t.Fatal(got, err)
	}
	if _, err := scopedtoken.Verify(token, []byte(key+"2")); err == nil {
		t.Error("the token verifies with another key")
	}
	for i := range len(token) {
		for _, changed := range []string{token[:i], token[:i] + string(token[i]^1) + token[i+1:]} {
			if _, err := scopedtoken.Verify(changed, []byte(key)); err == nil {
				t.Errorf("%s verifies", changed)
			}
		}
	}
}

func TestRestrictionsOfALaterReleaseAreNotIgnored_M2(t *testing.T) {
	c := claims()
	c.GetScope().ProtoReflect().SetUnknown(
		protowire.AppendVarint(protowire.AppendTag(nil, 999, protowire.VarintType), 1),
	)
	if _, err := scopedtoken.Verify(sign(t, c), []byte(key)); err == nil {
		t.Error("a token with an unknown restriction verifies")
	}
}

func FuzzVerify(f *testing.F) {
	token := sign(f, claims())
	f.Add(token)
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := scopedtoken.Verify(text, []byte(key)); (err == nil) != (text == token) {
			t.Errorf("%q: %v", text, err)
		}
	})
}
