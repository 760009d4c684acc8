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

// Secrets derives the signing secrets of webhooks.
type Secrets struct{ key []byte }

// NewSecrets returns the secrets derived from a key that all nodes share.
func NewSecrets(key []byte) Secrets { return Secrets{key} }

func (s Secrets) derive(tenant, id string, salt []byte) []byte {
	h := hmac.New(sha256.New, s.key)
	for _, part := range []string{"granary webhook v1", tenant, id} {
		h.Write([]byte(part))
		h.Write([]byte{0})
	}
	h.Write(salt)
	return h.Sum(nil)
}

// Text returns a secret in the form that the webhook's owner receives.
func (s Secrets) Text(tenant, id string, salt []byte) string {
	return secretPrefix + base64.StdEncoding.EncodeToString(s.derive(tenant, id, salt))
}

// A Message is one request to a webhook endpoint.
type Message struct {
	Tenant, Webhook string
	Salts           [][]byte // one for each valid secret
	URL             string
	ID              string // the same on every attempt; contains no period
	Body            []byte // JSON
}

// A Response is the endpoint's answer to a message.
type Response = fetch.PostResponse

// HTTPSender is the [Sender] that signs messages and posts them over HTTP.
type HTTPSender struct {
	Secrets
	poster *fetch.Poster
	now    func() time.Time
}

// NewHTTPSender returns a sender that posts with poster.
func NewHTTPSender(s Secrets, poster *fetch.Poster) *HTTPSender {
	return &HTTPSender{Secrets: s, poster: poster, now: time.Now}
}

// Check implements [Sender].
func (s *HTTPSender) Check(url string) error { return s.poster.Check(url) }

// Send implements [Sender]. It signs the time of this attempt, so that a receiver can reject replays.
func (s *HTTPSender) Send(ctx context.Context, m Message) (Response, error) {
	at := strconv.FormatInt(s.now().Unix(), 10)
	signatures := make([]string, len(m.Salts))
	for i, salt := range m.Salts {
		h := hmac.New(sha256.New, s.derive(m.Tenant, m.Webhook, salt))
		h.Write([]byte(m.ID + "." + at + "."))
		h.Write(m.Body)
		signatures[i] = "v1," + base64.StdEncoding.EncodeToString(h.Sum(nil))
	}
	return s.poster.Post(ctx, m.URL, http.Header{
		"Content-Type":      {"application/json"},
		"Webhook-Id":        {m.ID},
		"Webhook-Timestamp": {at},
		"Webhook-Signature": {strings.Join(signatures, " ")},
	}, m.Body)
}
