// Package webhook speaks Standard Webhooks (https://www.standardwebhooks.com): it signs
// messages and posts them.
//
// Secrets are not stored. Each is made from a key that all nodes share and a salt that is kept
// with the webhook, so that neither the journal nor who exports the audit has them.
package webhook

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline/fetch"
)

const secretPrefix = "whsec_"

// Secrets makes the secrets of webhooks.
type Secrets struct{ key []byte }

// NewSecrets takes the key that all nodes share.
func NewSecrets(key []byte) Secrets { return Secrets{key} }

func (s Secrets) of(tenant, id string, salt []byte) []byte {
	h := hmac.New(sha256.New, s.key)
	for _, part := range []string{"granary webhook v1", tenant, id} {
		h.Write([]byte(part))
		h.Write([]byte{0})
	}
	h.Write(salt)
	return h.Sum(nil)
}

// Text is a secret as its owner gets it.
func (s Secrets) Text(tenant, id string, salt []byte) string {
	return secretPrefix + base64.StdEncoding.EncodeToString(s.of(tenant, id, salt))
}

// Letter is a message to a webhook.
type Letter struct {
	Tenant, Webhook string
	Salts           [][]byte // of the secrets that are good
	URL             string
	ID              string // the same each time the message is sent; has no full stop
	Body            []byte // JSON
}

// Answer is what the address says to a letter.
type Answer = fetch.Answer

// Sender signs letters and posts them.
type Sender struct {
	Secrets
	poster *fetch.Poster
	now    func() time.Time
}

// NewSender makes a sender that posts by poster.
func NewSender(s Secrets, poster *fetch.Poster) *Sender {
	return &Sender{Secrets: s, poster: poster, now: time.Now}
}

// Check refuses an address that can never be posted to. Errors are *pipeline.Error.
func (s *Sender) Check(url string) error { return s.poster.Check(url) }

// Send posts a letter. The time that is signed is that of this try, so that a receiver can
// refuse what somebody recorded and sends again. Errors are *pipeline.Error, or wrap the
// context's.
func (s *Sender) Send(ctx context.Context, l Letter) (Answer, error) {
	at := strconv.FormatInt(s.now().Unix(), 10)
	signatures := make([]string, len(l.Salts))
	for i, salt := range l.Salts {
		h := hmac.New(sha256.New, s.of(l.Tenant, l.Webhook, salt))
		h.Write([]byte(l.ID + "." + at + "."))
		h.Write(l.Body)
		signatures[i] = "v1," + base64.StdEncoding.EncodeToString(h.Sum(nil))
	}
	return s.poster.Post(ctx, l.URL, http.Header{
		"Content-Type":      {"application/json"},
		"Webhook-Id":        {l.ID},
		"Webhook-Timestamp": {at},
		"Webhook-Signature": {strings.Join(signatures, " ")},
	}, l.Body)
}
