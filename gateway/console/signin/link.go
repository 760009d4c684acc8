package signin

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/domain/apierror"
)

// LinkLife is how long a link is valid.
const LinkLife = 15 * time.Minute

const maxRequestBytes = 1 << 10

// Link is the one-time sign-in link that a development server prints. The zero value accepts no code.
type Link struct {
	mu               sync.Mutex
	code             string
	until            time.Time
	tenant, operator auth.Token
}

// Open returns a URL below server at which one browser gets the tokens. The code is in the fragment, which browsers
// send in neither the request nor the Referer.
func (l *Link) Open(server string, tenant, operator auth.Token) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.code, l.until, l.tenant, l.operator = rand.Text(), time.Now().Add(LinkLife), tenant, operator
	return server + "/console/sign-in#link=" + l.code
}

func (l *Link) waiting() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Now().Before(l.until)
}

// take consumes the link. A wrong code does not, or anyone could invalidate it.
func (l *Link) take(code string) (tokens map[string]string, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !time.Now().Before(l.until) || subtle.ConstantTimeCompare([]byte(code), []byte(l.code)) != 1 {
		return nil, false
	}
	l.until = time.Time{}
	return map[string]string{"tenant": l.tenant.Reveal(), "operator": l.operator.Reveal()}, true
}

func (l *Link) redeem(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Code string `json:"code"`
	}
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&request) == nil {
		if tokens, ok := l.take(request.Code); ok {
			answer(w, http.StatusOK, tokens)
			return
		}
	}
	answer(w, http.StatusUnauthorized, map[string]any{
		"reason":  apierror.ReasonUnauthenticated,
		"message": "This sign-in link has expired or has already been used.",
	})
}
