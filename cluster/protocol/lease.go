package protocol

import (
	"errors"
	"fmt"
	"time"
)

// ErrTiming is wrapped by the errors of [Timing.Validate].
var ErrTiming = errors.New("cluster timing is not valid")

// Timing holds the durations that all nodes of a cluster share.
type Timing struct {
	TTL          time.Duration // a lease lasts this long by the store's clock: 3 s
	RenewEvery   time.Duration // between two renewals: 0.5 s
	CallTimeout  time.Duration // timeout of a renewal or view change: 1 s
	PauseLimit   time.Duration // a longer gap between two steps counts as a process pause: 1 s
	DrainTimeout time.Duration // time that pending hand-offs have after the last round: 10 s
}

// DefaultTiming returns the defaults named above.
func DefaultTiming() Timing {
	return Timing{
		TTL:          3 * time.Second,
		RenewEvery:   500 * time.Millisecond,
		CallTimeout:  time.Second,
		PauseLimit:   time.Second,
		DrainTimeout: 10 * time.Second,
	}
}

// Validate requires that a lease lasts for at least three renewals.
func (t Timing) Validate() error {
	switch {
	case t.RenewEvery <= 0 || t.CallTimeout <= 0 || t.PauseLimit <= 0 || t.DrainTimeout <= 0:
		return fmt.Errorf("%w: all durations must be positive", ErrTiming)
	case t.TTL < 3*t.RenewEvery:
		return fmt.Errorf("%w: a lease of %v is too short for three renewals %v apart", ErrTiming, t.TTL, t.RenewEvery)
	}
	return nil
}

// Usable is how long a lease is valid after its renewal was sent: nine tenths of TTL. The rest covers clock drift.
func (t Timing) Usable() time.Duration { return t.TTL - t.TTL/10 }

// Lease is a node's record of its own lease. Times are by the node's clock, which must keep running during a suspend
// (CLOCK_BOOTTIME), as the store's does.
//
// A term is a period in which the lease never lapsed. Within a term, no other node can have acquired what this node
// owned at its start. After a lapse another may have, and even released it, so each grain must verify its ownership
// again.
type Lease struct {
	Held   bool
	Sent   time.Duration // when the last successful renewal was sent, not when it was answered
	Term   uint64        // increases with each lapse
	Steady time.Duration // since when every renewal succeeded; meaningless unless Held
}

// Valid reports whether the lease is valid at now.
func (l Lease) Valid(now time.Duration, t Timing) bool {
	return l.Held && now >= l.Sent && now-l.Sent < t.Usable()
}

// lapse ends the term.
func (l *Lease) lapse() {
	if l.Held {
		l.Held = false
		l.Term++
	}
}

// renew extends the lease by a renewal that was answered now. It reports false if the answer came after the extension
// had expired.
func (l *Lease) renew(sent, now time.Duration, t Timing) bool {
	if !l.Valid(now, t) {
		l.lapse()
	}
	if now < sent || now-sent >= t.Usable() {
		return false
	}
	if !l.Held {
		l.Held, l.Steady = true, sent
	}
	l.Sent = sent
	return true
}

// ReadPath is how a read may be served.
type ReadPath uint8

// Results of [MayRead].
const (
	ReadVerified ReadPath = iota // only after a [Verify] in the store that began after the read arrived
	ReadLeased                   // from memory
)

// Proof is an activation's evidence of its ownership.
type Proof struct {
	Term  uint64 // of the lease, when it acquired or was last verified
	Valid bool   // the lease was valid both when that was sent and when it was answered
}

// Prove returns the proof of a statement (acquire, append or verify), given the lease when it was sent and when it was
// answered.
func Prove(sent Lease, sentAt time.Duration, answered Lease, now time.Duration, t Timing) Proof {
	ok := sent.Valid(sentAt, t) && answered.Valid(now, t) && sent.Term == answered.Term
	return Proof{Term: answered.Term, Valid: ok}
}

// MayRead decides how a grain that holds its fence may serve a read at now. placedHere says whether the node's own view
// places the grain on it.
//
// A leased read is linearizable: a renewal that the store handled at p returned the view as of p. Another node can
// acquire only one TTL after a view committed after p, or once this lease expires at p+TTL. Leased reads end before
// both.
func MayRead(l Lease, now time.Duration, t Timing, placedHere bool, p Proof) ReadPath {
	if placedHere && p.Valid && p.Term == l.Term && l.Valid(now, t) {
		return ReadLeased
	}
	return ReadVerified
}
