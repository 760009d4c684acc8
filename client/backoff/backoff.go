// Package backoff computes the delays between retries: exponential backoff, jitter, and the Retry-After header.
//
// The Go client, the command line and the server share it. It imports only the standard library, and it never
// sleeps: each caller keeps its own loop, and decides what to retry and when to give up.
package backoff

import (
	"cmp"
	"math"
	"math/rand/v2"
	"time"
)

// Exponential is a sequence of delays that grow by a factor.
type Exponential struct {
	Initial time.Duration
	Max     time.Duration
	Factor  float64 // 0 means 2
}

// Delay returns Initial × Factorⁿ, but at most Max. n counts the earlier delays, from 0.
func (e Exponential) Delay(n int) time.Duration {
	// A float grows to infinity, where a duration would overflow.
	delay := float64(e.Initial) * math.Pow(cmp.Or(e.Factor, 2), float64(max(n, 0)))
	if delay >= float64(e.Max) {
		return e.Max
	}
	return time.Duration(delay)
}

// FullJitter returns a random delay in [0, d).
func FullJitter(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return rand.N(d)
}

// EqualJitter returns a random delay in [d/2, d).
func EqualJitter(d time.Duration) time.Duration { return d/2 + FullJitter(d/2) }

// CenteredJitter returns a random delay in [d/2, 3d/2), which is d on average.
func CenteredJitter(d time.Duration) time.Duration { return d/2 + FullJitter(d) }
