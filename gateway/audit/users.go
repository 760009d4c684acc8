package audit

import (
	"crypto/hmac"
	"crypto/sha256"

	"granary.dev/granary/internal/domain/storeapi"
)

// userBytes is the length of a user's hash.
const userBytes = 16

// nameUsers adds a keyed hash of the user to the records of answered calls. A user is the subject of an access token or
// a scoped token, or an API key.
func (l *Log) nameUsers(batch []storeapi.Access) {
	if l.cfg.UserKey == nil {
		return
	}
	mac := hmac.New(sha256.New, l.cfg.UserKey)
	for i := range batch {
		a := &batch[i]
		if a.Code != "ok" && a.Code != "not_modified" || a.Principal == "" || a.Credential == "" ||
			a.Credential == "operator" {
			continue
		}
		mac.Reset()
		key := a.KeyID
		if a.Credential == "scoped_token" || a.Credential == "delegated_key" ||
			a.Credential == "app" { // the same user, whichever key or app acts for them
			key = ""
		}
		who := storeapi.AppendField(storeapi.AppendField(nil, a.Tenant), key)
		if key == "" {
			who = storeapi.AppendField(who, a.Principal)
		}
		_, _ = mac.Write(who) // never fails
		a.User = mac.Sum(nil)[:userBytes]
	}
}
