package signin

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/domain/kb"
)

// LinkLife is how long a link can be used.
const LinkLife = 15 * time.Minute

const maxRequestBytes = 1 << 10

// Link signs in whoever can read the terminal of a development server. The zero value accepts
// no code.
type Link struct {
	mu               sync.Mutex
	code             string
	until            time.Time
	tenant, operator auth.Token
}

// Open returns an address below server at which one browser gets the tokens. The code is in
// the fragment, which browsers put into no request line and no Referer.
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

// take uses the link up. A wrong code does not, or anybody could spoil it.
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
	answer(w, http.StatusUnauthorized, map[string]any{"reason": kb.ReasonUnauthenticated, "message": "This sign-in link has expired or has already been used."})
}
