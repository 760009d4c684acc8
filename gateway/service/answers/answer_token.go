package answers

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/kb"
)

// An answer token is a signed [answerlog.Record]. It lets a user share an answer of which the server has kept nothing,
// and proves to reviewers that the answer and its sources are real. It has only what its caller may read.

const answerTokenTTL = 24 * time.Hour

// tokenMAC binds a token to its caller. The first words keep it from passing for an upload token, which has the same key.
func (b *base) tokenMAC(ctx context.Context, body []byte) []byte {
	p := caller.FromContext(ctx).Principal
	mac := hmac.New(sha256.New, b.UploadKey)
	mac.Write(fmt.Appendf(nil, "answer token %q %q ", p.Tenant, p.Subject))
	mac.Write(body)
	return mac.Sum(nil)
}

// signToken returns the token of a record, or "" if the record could not be stored.
func (a *answerStream) signToken(ctx context.Context, r answerlog.Record) (string, error) {
	// A user who shares an answer of one knowledge base means its editors, whatever the earlier turns were.
	if len(a.req.GetKnowledgeBases()) == 0 {
		r.Audience = min(r.Audience, answerlog.Unrestricted)
	}

	body, err := json.Marshal(r)
	fits := len(r.Answer) > 0 && sha256.Size+len(body) <= answerlog.MaxBytes
	if err != nil || !fits || !a.answers.Allows(kb.FeatureReview) {
		return "", err
	}
	return base64.RawURLEncoding.EncodeToString(append(a.answers.tokenMAC(ctx, body), body...)), nil
}

// OpenToken implements search.Answers.
func (s ForSearch) OpenToken(ctx context.Context, token string) *answerlog.Record {
	data, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(data) < sha256.Size || s.cfg.Conversations == nil {
		return nil
	}

	var r answerlog.Record
	mac, body := data[:sha256.Size], data[sha256.Size:]
	if !hmac.Equal(mac, s.tokenMAC(ctx, body)) || json.Unmarshal(body, &r) != nil {
		return nil
	}
	if time.Since(r.Asked) > answerTokenTTL {
		return nil
	}
	return &r
}

// Attach implements search.Answers.
func (s ForSearch) Attach(ctx context.Context, r answerlog.Record, knowledgeBase, feedbackID string) error {
	return answers(s).keepRecord(ctx, knowledgeBase, answerlog.Attached, feedbackID, r)
}
