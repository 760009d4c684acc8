package pgtest

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
)

// scramSecret returns the SCRAM verifier that the server stores for a password. It uses one iteration instead
// of 4,096, which under the race detector would take a seventh of the time of tests that connect often.
func scramSecret(password string) (string, error) {
	salt := []byte("granary")
	salted, err := pbkdf2.Key(sha256.New, password, salt, 1, sha256.Size)
	if err != nil {
		return "", fmt.Errorf("pgtest: derive the password: %w", err)
	}
	mac := func(of string) []byte {
		h := hmac.New(sha256.New, salted)
		h.Write([]byte(of))
		return h.Sum(nil)
	}
	stored := sha256.Sum256(mac("Client Key"))
	text := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$1:%s$%s:%s", text(salt), text(stored[:]), text(mac("Server Key"))), nil
}
