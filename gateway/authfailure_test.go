package gateway_test

import (
	"crypto/ed25519"
	"encoding/json"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/apikey"
	"granary.dev/granary/gateway/auth"
)

// signedToken is a valid token of the server's own issuer with one claim replaced.
func signedToken(t *testing.T, key ed25519.PrivateKey, claim string, value any) string {
	t.Helper()
	now := time.Now().Unix()
	claims := jwt.MapClaims{
		"iss":    auth.Issuer,
		"aud":    auth.Audience,
		"sub":    "ada",
		"tenant": "acme",
		"nbf":    now - 7200,
		"exp":    now + 7200,
	}
	claims[claim] = value
	token, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// rejectedCredentials returns a credential for each cause that the access log names.
func rejectedCredentials(t *testing.T, key ed25519.PrivateKey, r *fakeRegistry) map[string]string {
	t.Helper()
	unknown, err := apikey.New("acme", []byte("the pepper of another server"))
	if err != nil {
		t.Fatal(err)
	}
	revoked, expired, forged := r.key(t, "acme"), r.key(t, "acme"), r.key(t, "acme")
	r.set(func() {
		delete(r.keys, "acme/"+revoked.ID)
		r.keys["acme/"+expired.ID].ExpireTime = timestamppb.New(time.Now().Add(-time.Second))
		r.keys["acme/"+forged.ID].Mac[0] ^= 1
	})
	otherKey := ed25519.NewKeyFromSeed([]byte(strings.Repeat("o", ed25519.SeedSize)))
	return map[string]string{
		"":               "missing",
		"nonsense":       "malformed",
		"two words":      "malformed",
		unknown.Reveal(): "unknown_api_key",
		forged.Reveal():  "unknown_api_key",
		revoked.Reveal(): "revoked_api_key",
		expired.Reveal(): "expired",

		signedToken(t, key, "exp", time.Now().Unix()-3600): "expired",
		signedToken(t, key, "nbf", time.Now().Unix()+3600): "not_yet_valid",
		signedToken(t, key, "iss", "somebody"):             "wrong_issuer",
		signedToken(t, key, "aud", "somebody"):             "wrong_audience",
		signedToken(t, key, "tenant", "../"):               "invalid_claims",
		signedToken(t, otherKey, "sub", "ada"):             "bad_signature",
	}
}

// The caller gets one answer for every cause. The operator's log names the cause in the
// call's only line, without the credential.
func TestTheAccessLogNamesWhyAuthenticationFailed_B1(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	authority, err := auth.New(key)
	if err != nil {
		t.Fatal(err)
	}
	log := &syncBuffer{written: make(chan struct{}, 1)}
	env := start(t, peppered, func(c *gateway.Config) {
		c.Verifier, c.Logger = authority, slog.New(slog.NewJSONHandler(log, nil))
	})
	r := newFakeRegistry(env)
	env.grains.setScript(r.script)
	answers := map[string]bool{}
	for credential, want := range rejectedCredentials(t, key, r) {
		before := len(log.String())
		headers := []string{"Content-Type", "application/json"}
		if credential != "" {
			headers = append(headers, "Authorization", "Bearer "+credential)
		}
		answers[answerOf(env.do(http.MethodPost, getHandbook, nameHandbook, headers...))] = true
		text := log.String()[before:]
		var line map[string]any
		if err := json.Unmarshal([]byte(text), &line); err != nil || line["msg"] != "call" ||
			line["auth_failure"] != want {
			t.Errorf("want one line with auth_failure %s, got %s", want, text)
		}
		if credential != "" && strings.Contains(text, credential[len(credential)-8:]) {
			t.Errorf("%s: the log has the credential: %s", want, text)
		}
	}
	if len(answers) != 1 {
		t.Errorf("callers can tell the causes apart: %v", answers)
	}
	before := len(log.String())
	env.post(signedToken(t, key, "roles", []string{"viewer"}), getHandbook, nameHandbook)
	log.await(t, `"code":"ok"`, 10*time.Second)
	if text := log.String()[before:]; strings.Contains(text, "auth_failure") {
		t.Errorf("a valid token: %s", text)
	}
}
