package tenant

import (
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

// Meter is a rate-limited quantity, counted in fixed windows that are aligned to UTC.
type Meter string

// The meters (requirement B4).
//
// A call is an authenticated request to the tenants' API, whatever becomes of it; a stream
// counts once, when it opens. A vector operation is one search by vectors (vector or hybrid
// mode), or one batch of up to 20 chunks of a document that is embedded and stored.
const (
	MeterCalls   Meter = "calls"
	MeterVectors Meter = "vector-operations"
)

// MeterCredential is the kind of the meters that [CredentialMeter] returns.
const MeterCredential Meter = "credential"

// CredentialMeter returns the meter of the calls of one API key or scoped token. The name includes
// the limit, because a tenant stores nothing about its scoped tokens.
func CredentialMeter(id string, callsPerMinute int32) Meter {
	return MeterCredential + Meter("/"+strconv.Itoa(int(callsPerMinute))+"/"+id)
}

// Kind returns the meter's name without the credential or user that it counts for.
func (m Meter) Kind() Meter {
	kind, _, _ := strings.Cut(string(m), "/")
	return Meter(kind)
}

// Period returns the length of the meter's windows, or 0 for an unknown meter.
func (m Meter) Period() time.Duration {
	switch m.Kind() {
	case MeterChatBudget:
		return 24 * time.Hour
	case MeterCalls, MeterUserCalls, MeterVisitorCalls:
		return time.Hour
	case MeterVectors, MeterUserVectors, MeterCredential:
		return time.Minute
	}
	return 0
}

// Base is the meter's limit in one window, before any burst.
func (m Meter) Base(l settings.Limits) int64 {
	switch m.Kind() {
	case MeterCredential:
		limit, _, _ := strings.Cut(strings.TrimPrefix(string(m), string(MeterCredential)+"/"), "/")
		n, _ := strconv.ParseInt(limit, 10, 32) // a malformed name admits nothing
		return max(0, n)
	case MeterCalls:
		return max(0, l.APICallsPerHour)
	case MeterVectors:
		return max(0, l.VectorOperationsPerMinute)
	case MeterUserCalls:
		return UserShare(l.APICallsPerHour)
	case MeterVisitorCalls:
		return visitorShare(l.APICallsPerHour)
	case MeterUserVectors:
		return UserShare(l.VectorOperationsPerMinute)
	}
	return 0
}

// Reason returns the error reason for exceeding the limit.
func (m Meter) Reason() string {
	if m == MeterVectors || m.Kind() == MeterUserVectors {
		return apierror.ReasonVectorLimit
	}
	return apierror.ReasonCallLimit
}

// window returns the number of the window a time lies in.
func (m Meter) window(t time.Time) int64 {
	n, p := t.UnixNano(), int64(m.Period())
	if n < 0 {
		return 0
	}
	return n / p
}

const (
	// burstShare caps the bank of burst tokens at 1/burstShare of the limit (B5).
	burstShare = 2
	// bankShare sends 1/bankShare of a window's unused tokens to the bank. The bank thus takes two
	// idle windows to fill, and a new tenant has no burst.
	bankShare = 4
	// leaseShare caps a lease at 1/leaseShare of the limit, which bounds the tokens lost with a node.
	leaseShare = 64
	// reserveShare caps the durable reservation ahead at 1/reserveShare of the limit. It is lost
	// if the tenant's owner crashes.
	reserveShare = 32
	// SearchShare reserves 1/SearchShare of a window for searches; ingestion cannot use it.
	SearchShare = 5
	// AdminShare reserves 1/AdminShare of a window for editors and admins; end users cannot use it.
	AdminShare = 10
	// maxSkewWindows is how many windows the clock may lag behind the stored window, because the
	// previous owner's clock may have been ahead. Beyond that, the previous clock is assumed
	// wrong.
	maxSkewWindows = 10
	// maxLease caps a lease when the limit is effectively unlimited.
	maxLease = 1 << 16
	// scarceRetry is the retry delay when other nodes hold unused tokens that they may return.
	scarceRetry = 2 * time.Second
)

// AdminReserve returns how many tokens of a window end users must leave. It is at least one, unless
// that is the only token.
func AdminReserve(base int64) int64 { return max(base/AdminShare, min(1, base-1), 0) }

// RateRecord is the state of a meter that must be durable before tokens are granted.
type RateRecord struct {
	Window   int64
	Reserved int64 // tokens that may have been handed out in this window
	Bank     int64 // what the window may use beyond the limit
}

// Rate is the owner's state for one meter of one tenant. It leases blocks of the current window's
// tokens to nodes. It never grants more than is durably reserved, and never reserves more than the
// limit plus the bank, so the bound holds across crashes. It is not safe for concurrent use.
//
//	used ≤ granted ≤ reserved (durable) ≤ limit + bank ≤ 1.5 × limit
type Rate struct {
	meter     Meter
	window    int64
	bank      int64
	durable   int64 // reserved, as committed
	reserving int64 // reserved, including the commit in flight
	granted   int64
	dirty     bool // the window has no durable record yet
	began     bool // a window has started
	holders   map[string]*tokenHolder
}

// tokenHolder is one node's share of the current window.
type tokenHolder struct {
	seq    int64
	held   int64
	used   int64
	credit int64 // cumulative credit charged
	known  bool  // has contacted this owner before
}

// NewRate restores a meter from its stored record, which may be nil.
func NewRate(m Meter, rec *RateRecord) *Rate {
	r := &Rate{meter: m, dirty: true}
	if rec != nil {
		// Leases are not durable, so all reserved tokens count as used.
		*r = Rate{
			meter:     m,
			window:    rec.Window,
			bank:      rec.Bank,
			durable:   rec.Reserved,
			reserving: rec.Reserved,
			granted:   rec.Reserved,
			began:     true,
		}
	}
	return r
}

// Roll moves on to the window of now. base is the limit as it is now.
func (r *Rate) Roll(now time.Time, base int64) {
	w := r.meter.window(now)
	switch {
	case !r.began, w > r.window && r.meter.Kind() == MeterChatBudget: // a budget has neither burst nor debt
		r.startWindow(w, 0, 0)
	case w > r.window:
		r.startWindow(w, r.nextBank(w, base), max(0, r.granted-r.total(base)))
	case w < r.window-maxSkewWindows:
		// Usage under the wrong clock carries over to this window.
		r.startWindow(w, r.bank, r.granted)
	}
}

// startWindow starts a window with the debt carried over.
func (r *Rate) startWindow(window, bank, owed int64) {
	r.window, r.bank, r.began, r.dirty = window, bank, true, true
	r.granted, r.durable, r.reserving = owed, owed, owed
	// Holders cannot return tokens of an earlier window, so they can be forgotten. This also drops
	// dead nodes.
	r.holders = nil
}

// nextBank is the bank at the beginning of window w.
func (r *Rate) nextBank(w, base int64) int64 {
	idle := min(w-r.window-1, 2*bankShare/burstShare)
	bank := max(0, min(r.bank, base/burstShare)-max(0, r.granted-base))
	bank += max(0, base-r.granted)/bankShare + idle*(base/bankShare)
	return min(bank, base/burstShare)
}

// total is what the window may use.
func (r *Rate) total(base int64) int64 { return base + min(r.bank, base/burstShare) }

// remaining returns the tokens available to a request. Debt makes it negative.
func (r *Rate) remaining(base int64, background bool) int64 {
	room := r.total(base) - r.granted
	if background {
		room -= base / SearchShare
	}
	return room
}

// TokenRequest is a node's report of the tokens that it holds for one meter. Its values are
// absolute, so a lost, duplicated or delayed request neither leaks nor doubles tokens.
type TokenRequest struct {
	Holder string // a node incarnation
	// Known means that the holder has had a reply from this owner. Only then may it return tokens:
	// a message sent before the takeover may predate the previous owner's last grant.
	Known bool
	Seq   int64 // rises with each request of the holder
	// The holder uses at most Held tokens of Window until it receives the reply, and has used Used of them.
	Window, Held, Used int64
	Want               int64 // additional tokens requested
	Background         bool  // background work, which cannot use the share reserved for searches
	// Credit is the cumulative number of calls that the holder admitted without a token while no
	// owner was reachable. Charged is how many of them it knows to be charged.
	Credit, Charged int64
}

// TokenLease answers a [TokenRequest].
type TokenLease struct {
	Seq       int64
	Window    int64
	Left      time.Duration // until the window ends
	Held      int64         // tokens of the window that the holder may use in all
	Base      int64         // the limit
	Remaining int64         // left to grant to anybody, burst included
	Charged   int64         // cumulative credit charged
	// RetryAfter is when there may be tokens again, if none was left for this request.
	RetryAfter time.Duration
}

// Lease answers a request in the current window. If it returns a record instead, nothing was
// granted: commit the record and repeat the request.
func (r *Rate) Lease(q TokenRequest, now time.Time, base int64) (TokenLease, *RateRecord) {
	h := r.holder(q)
	if h.known && q.Seq <= h.seq {
		return r.replayLease(h, q, now, base), nil
	}
	held, used := q.heldIn(r.window)
	back, owed := int64(0), max(0, q.Credit-max(h.credit, q.Charged))
	if q.Known && h.known {
		back = max(0, h.held-held)
	}
	want := int64(0)
	if q.Want > 0 {
		want = min(q.Want, r.leaseSize(base, back-owed, q.Background))
	}
	if need := r.granted - back + owed + want; need > r.durable {
		return TokenLease{}, r.reserve(need, base)
	}
	r.granted += owed - back + want
	*h = tokenHolder{seq: q.Seq, known: true, held: held + want, used: used, credit: max(h.credit, q.Credit, q.Charged)}
	out := r.lease(h, q, now, base)
	if q.Want > 0 && want == 0 {
		if out.RetryAfter = out.Left; r.unused() > 0 {
			out.RetryAfter = min(out.Left, scarceRetry)
		}
	}
	return out, nil
}

// replayLease answers a duplicate or superseded request.
func (r *Rate) replayLease(h *tokenHolder, q TokenRequest, now time.Time, base int64) TokenLease {
	out := r.lease(h, q, now, base)
	if q.Seq < h.seq {
		out.Held, _ = q.heldIn(r.window) // the holder ignores this reply
	}
	return out
}

func (r *Rate) lease(h *tokenHolder, q TokenRequest, now time.Time, base int64) TokenLease {
	return TokenLease{
		Seq:       q.Seq,
		Window:    r.window,
		Left:      r.left(now),
		Held:      h.held,
		Base:      base,
		Remaining: max(0, r.remaining(base, false)),
		Charged:   h.credit,
	}
}

// heldIn returns the holder's tokens in a window.
func (q TokenRequest) heldIn(window int64) (held, used int64) {
	if q.Window != window {
		return 0, 0
	}
	return max(0, q.Held), max(0, q.Used)
}

// holder returns the requester's state, creating it if needed.
func (r *Rate) holder(q TokenRequest) *tokenHolder {
	if r.holders == nil {
		r.holders = make(map[string]*tokenHolder)
	}
	h := r.holders[q.Holder]
	if h == nil {
		h = &tokenHolder{credit: q.Charged}
		r.holders[q.Holder] = h
	}
	return h
}

// leaseSize caps a lease at a small fraction of the limit. Leases shrink near the limit, so that
// the last tokens are available through any node.
func (r *Rate) leaseSize(base, back int64, background bool) int64 {
	room := r.remaining(base, background) + back
	if room <= 0 {
		return 0
	}
	return max(1, min(base/leaseShare, maxLease, room/int64(2*len(r.holders)+2)))
}

// reserve is what to commit so that need tokens can be granted.
func (r *Rate) reserve(need, base int64) *RateRecord {
	ahead := min(base/reserveShare, max(0, r.total(base)-need)/8)
	rec := &RateRecord{Window: r.window, Reserved: max(need+ahead, r.reserving), Bank: r.bank}
	r.reserving = rec.Reserved
	return rec
}

// Committed records that rec is durable.
func (r *Rate) Committed(rec RateRecord) {
	if rec.Window == r.window {
		r.durable, r.dirty = max(r.durable, rec.Reserved), false
	}
}

// ReleaseUnused releases the tokens that are reserved but not granted. It returns the record to commit, or
// nil if there are none. Further grants need a new reservation.
func (r *Rate) ReleaseUnused(now time.Time) *RateRecord {
	if r.dirty || r.durable <= r.granted || r.meter.window(now) > r.window {
		return nil
	}
	r.durable, r.reserving = r.granted, r.granted
	return &RateRecord{Window: r.window, Reserved: r.granted, Bank: r.bank}
}

// TokenState is what a node knows of a meter after a request.
type TokenState struct {
	Base      int64         // the limit in a window; 0: not known
	Remaining int64         // at this node and, as last reported, at the owner, including burst
	Reset     time.Duration // until the window ends
}

func (r *Rate) left(now time.Time) time.Duration {
	return time.Unix(0, (r.window+1)*int64(r.meter.Period())).Sub(now)
}

// unused returns the tokens that nodes last reported as held but unused.
func (r *Rate) unused() int64 {
	n := int64(0)
	for _, h := range r.holders {
		n += max(0, h.held-h.used)
	}
	return n
}

// RateUsage is the current usage of a meter.
type RateUsage struct {
	Base, Bank    int64 // the limit, and what the window may use beyond it
	Used          int64 // tokens of lost nodes count as used
	GrantedUnused int64 // held by nodes, as last reported
	Remaining     int64 // left to grant
	BurstLeft     int64 // of the bank
	Start, Reset  time.Time
}

// Usage returns the usage of the current window.
func (r *Rate) Usage(base int64) RateUsage {
	start := time.Unix(0, r.window*int64(r.meter.Period())).UTC()
	unused := min(r.unused(), r.granted)
	bank := r.total(base) - base
	return RateUsage{
		Base:          base,
		Bank:          bank,
		Used:          r.granted - unused,
		GrantedUnused: unused,
		Remaining:     max(0, r.remaining(base, false)),
		BurstLeft:     max(0, bank-max(0, r.granted-base)),
		Start:         start,
		Reset:         start.Add(r.meter.Period()),
	}
}
