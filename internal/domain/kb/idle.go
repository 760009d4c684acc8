package kb

import (
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// Bounds of the idle time after which a knowledge base is deleted.
const (
	MinIdle = time.Minute
	MaxIdle = MaxRetention
)

func checkIdle(d time.Duration) error {
	if d != 0 && (d < MinIdle || d > MaxIdle) {
		return apierror.InvalidField("expire_after_idle", "must be between 1 minute and 100 years")
	}
	return nil
}

// Idle returns the idle time after which the knowledge base is deleted; 0 means never.
func (k *KB) Idle() time.Duration { return k.idle }

// LastUse returns the start of the idle period: the last recorded use, or the time at which the
// setting changed if that is later.
func (k *KB) LastUse(used time.Time) time.Time {
	if used.Before(k.idleFrom) {
		return k.idleFrom
	}
	return used
}

// RoundUseTime returns the time to record for a use, rounded up by at most an hour. Most uses
// therefore need no write, and a crash loses none.
func (k *KB) RoundUseTime(now time.Time) time.Time {
	step := min(time.Hour, k.idle/60)
	return now.Truncate(step).Add(step)
}

// IdleUntil returns when the knowledge base expires unless it is used; zero means never.
func (k *KB) IdleUntil(used time.Time) time.Time {
	if k.phase != PhaseActive || k.idle == 0 {
		return time.Time{}
	}
	return k.LastUse(used).Add(k.idle)
}

// EndIdle decides the deletion of a knowledge base whose idle time has passed.
func (k *KB) EndIdle(used, now time.Time) []Event {
	if end := k.IdleUntil(used); end.IsZero() || end.After(now) || k.importing != "" {
		return nil
	}
	return []Event{&DeleteRequested{Expired: true}}
}

// setIdle sets the idle time. A change restarts the idle period.
func (k *KB) setIdle(d time.Duration, at time.Time) {
	if d != k.idle {
		k.idle, k.idleFrom = d, at
	}
}
