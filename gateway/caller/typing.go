package caller

import (
	"context"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"connectrpc.com/connect/v2"

	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// A search box sends a search for each key. If each were an API call, a few visitors would use up the tenant's
// quota. So an end user's as_you_type search that is charged also pays for the next keystrokes: small searches whose
// query continues the previous one. The allowance is kept on the node that charged the call. Another node charges a
// call of its own, so no number of nodes gives more keystrokes for a call.

const (
	keystrokesPerCall = 20
	keystrokesTTL     = 30 * time.Second // from the call that paid for them
	// maxKeystrokeLetters is how many letters a query may add to the previous one. A client skips keys on a slow
	// network, and a load balancer may send them to other nodes.
	maxKeystrokeLetters = 8
	maxKeystrokeHits    = 20
	maxKeystrokeBytes   = 256     // of a query
	maxTypists          = 1 << 14 // allowances that a node keeps
)

// typist identifies one end user of one credential.
type typist struct {
	credential accessKey
	user       string
}

// allowance is what is left of the keystrokes that a typist has paid for.
type allowance struct {
	query   string // of the last search
	left    int
	expires time.Time
}

// typists holds the allowances of the end users who are typing. It is safe for concurrent use.
type typists struct {
	mu         sync.Mutex
	allowances map[typist]allowance
}

// grant starts a new allowance.
func (t *typists) grant(who typist, query string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	// Those who lose their allowance pay one call for the next.
	if t.allowances == nil || len(t.allowances) >= maxTypists {
		t.allowances = make(map[typist]allowance)
	}
	t.allowances[who] = allowance{query: query, left: keystrokesPerCall, expires: now.Add(keystrokesTTL)}
}

// take spends a keystroke, if one is left.
func (t *typists) take(who typist, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	a := t.allowances[who]
	if a.left == 0 || !now.Before(a.expires) {
		delete(t.allowances, who)
		return false
	}

	a.left--
	t.allowances[who] = a

	return true
}

// advance records a query if it continues the previous one, and reports whether it does.
func (t *typists) advance(who typist, query string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	a, ok := t.allowances[who]
	if !ok || !continues(a.query, query) {
		return false
	}

	a.query = query
	t.allowances[who] = a

	return true
}

// continues reports whether a few keys turn one query into another: by deleting or adding at its end, or by editing
// at one place inside it.
func continues(previous, query string) bool {
	head := 0
	for head < min(len(previous), len(query)) && previous[head] == query[head] {
		head++
	}

	tail := 0
	for head+tail < min(len(previous), len(query)) && previous[len(previous)-1-tail] == query[len(query)-1-tail] {
		tail++
	}

	added := strings.ToValidUTF8(query[head:len(query)-tail], "")
	return query != previous && head > 0 && utf8.RuneCountInString(added) <= maxKeystrokeLetters
}

// isSmallSearch reports whether a search asks for no more than a search box shows.
func isSmallSearch(req *v1.SearchRequest) bool {
	isPaged := req.GetPageSize() > 0 || req.GetPageToken() != "" || len(req.GetKnowledgeBases()) > 0
	isOfThePast := req.GetAsOfRevision() != 0 || req.GetGeneration() != 0
	readsAround := req.GetNeighbours() > 0 || req.GetContextBytes() > 0
	hasExtras := req.GetExplain() || readsAround || req.GetRetrieval().GetRerank()
	isLarge := req.GetRetrieval().GetTopN() > maxKeystrokeHits || req.GetRetrieval().GetCandidates() > 0 ||
		req.GetCountTotal()

	return !isPaged && !isOfThePast && !hasExtras && !isLarge
}

// typist returns who is typing, and false unless the caller is an end user.
func (c *Call) typist() (typist, bool) {
	user := c.EndUser()
	return typist{c.Principal.callerKey(), user}, user != ""
}

// deferSearchCharge reports whether a call is a search that may be a keystroke. Only its request can tell, so
// [Authenticator.CountSearch] charges it. It spends a keystroke either way, which bounds the requests that are read
// for a caller who is over a limit.
func (auth *Authenticator) deferSearchCharge(c *Call, procedure string) bool {
	if procedure != granaryv1connect.SearchServiceSearchProcedure {
		return false
	}

	who, ok := c.typist()
	c.uncharged = ok && auth.typists.take(who, auth.now())

	return c.uncharged
}

// chargeDeferred charges a search whose charge was deferred, once.
func (auth *Authenticator) chargeDeferred(ctx context.Context) error {
	c := FromContext(ctx)
	info, ok := connect.CallInfoForServerContext(ctx)
	if !c.uncharged || !ok {
		return nil
	}

	c.uncharged = false

	return auth.charge(ctx, info, true, c.EndUser())
}

// CountSearch charges a search that has not been charged yet, unless it is a keystroke that an earlier one has paid
// for. The caller must not rerank a keystroke.
func (auth *Authenticator) CountSearch(ctx context.Context, req *v1.SearchRequest) (keystroke bool, err error) {
	if !req.GetAsYouType() || len(req.GetQuery()) > maxKeystrokeBytes {
		return false, auth.chargeDeferred(ctx)
	}

	c := FromContext(ctx)
	who, isEndUser := c.typist()
	if c.uncharged && isSmallSearch(req) && auth.typists.advance(who, req.GetQuery()) {
		c.uncharged = false
		return true, nil
	}

	if err := auth.chargeDeferred(ctx); err != nil {
		return false, err
	}
	if isEndUser {
		auth.typists.grant(who, req.GetQuery(), auth.now())
	}

	return false, nil
}
