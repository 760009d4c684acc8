package ratelimit

import "granary.dev/granary/internal/domain/tenant"

// A priority says how much of a window a caller must leave for others.
type priority uint8

const (
	priorityFull       priority = iota // may use every token
	priorityEndUser                    // leaves a share for editors and admins
	priorityBackground                 // leaves a larger share for requests
	priorities
)

// hasHeadroom reports whether more tokens remain than a caller of priority p must leave.
func (a *Account) hasHeadroom(p priority) bool {
	reserve := tenant.AdminReserve(a.base.Load())
	switch p {
	case priorityFull:
		return true
	case priorityBackground:
		reserve = a.base.Load() / tenant.SearchShare
	}
	return a.remaining.Load()+a.left.Load() > reserve
}

// isReserved reports whether the rest of the current window is reserved against end users, as of the
// last lease.
func (a *Account) isReserved(p priority, now int64) bool {
	return p == priorityEndUser && now < a.ends.Load() && !a.hasHeadroom(p)
}
