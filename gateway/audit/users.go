package audit

import (
	"crypto/hmac"
	"crypto/sha256"

	"granary.dev/granary/internal/domain/journal"
)

// userBytes is how much of a hash tells two users apart.
const userBytes = 16

// nameUsers says in records who called, as a keyed hash, where that is a user whose call was
// answered: the subject of an access token or a scoped token, or an API key.
func (l *Log) nameUsers(batch []journal.Access) {
	if l.cfg.UserKey == nil {
		return
	}
	mac := hmac.New(sha256.New, l.cfg.UserKey)
	for i := range batch {
		a := &batch[i]
		if a.Code != "ok" && a.Code != "not_modified" || a.Principal == "" || a.Credential == "" || a.Credential == "operator" {
			continue
		}
		mac.Reset()
		key := a.KeyID
		if a.Credential == "scoped_token" { // the same user, whichever key created the token
			key = ""
		}
		who := journal.AppendField(journal.AppendField(nil, a.Tenant), key)
		if key == "" {
			who = journal.AppendField(who, a.Principal)
		}
		_, _ = mac.Write(who) // never fails
		a.User = mac.Sum(nil)[:userBytes]
	}
}
