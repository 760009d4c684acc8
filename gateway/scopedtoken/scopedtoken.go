// Package scopedtoken signs and verifies the text of scoped tokens.
//
// A token reads grns_CLAIMS.MAC: a prefix for secret scanners, the claims as a protobuf message, and an
// HMAC-SHA256 over both, in unpadded base64url. It is neither an API key nor a JWT, so a release that does
// not know scoped tokens rejects it. Expiry and the state of the parent credential are for the caller to check.
package scopedtoken

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strings"

	"google.golang.org/protobuf/proto"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Prefix starts every scoped token, and no other credential.
const Prefix = "grns_"

// ErrInvalid is the error for every text that was not signed with the key.
var ErrInvalid = errors.New("scopedtoken: malformed token or wrong signature")

// Sign returns the token for the claims.
func Sign(claims *nodev1.ScopedTokenClaims, key []byte) (string, error) {
	data, err := proto.Marshal(claims)
	if err != nil {
		return "", err
	}
	body := Prefix + base64.RawURLEncoding.EncodeToString(data)
	return body + "." + mac(body, key), nil
}

// Verify returns the claims of a token. It rejects claims with unknown fields, which could be
// restrictions of a later release.
func Verify(token string, key []byte) (*nodev1.ScopedTokenClaims, error) {
	body, sum, _ := strings.Cut(token, ".")
	if !hmac.Equal([]byte(sum), []byte(mac(body, key))) {
		return nil, ErrInvalid
	}
	claims := &nodev1.ScopedTokenClaims{}
	data, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(body, Prefix))
	if err != nil || proto.Unmarshal(data, claims) != nil || claims.GetScope() == nil ||
		len(claims.ProtoReflect().GetUnknown())+len(claims.GetScope().ProtoReflect().GetUnknown()) > 0 {
		return nil, ErrInvalid
	}
	return claims, nil
}

func mac(body string, key []byte) string {
	h := hmac.New(sha256.New, key)
	h.Write([]byte("granary scoped token 1\x00" + body)) // the label separates the key's other uses
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}
