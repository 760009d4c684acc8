package kb

import "time"

// Bounds of the time without use after which a knowledge base ends.
const (
	MinIdle = time.Minute
	MaxIdle = MaxRetention
)

func checkIdle(d time.Duration) error {
	if d != 0 && (d < MinIdle || d > MaxIdle) {
		return invalidField("expire_after_idle", "must be between 1 minute and 100 years")
	}
	return nil
}

// Idle is after which time without use the knowledge base ends; 0: never.
func (k *KB) Idle() time.Duration { return k.idle }

// LastUse is the last use, when used is the last one that was noted: the time without use
// begins when it is set.
func (k *KB) LastUse(used time.Time) time.Time {
	if used.Before(k.idleFrom) {
		return k.idleFrom
	}
	return used
}

// UseNoted is what is noted of a use: a time that is not before it, and the same for all uses
// of an hour at most. So most uses cost nothing, and none is forgotten when the server dies.
func (k *KB) UseNoted(now time.Time) time.Time {
	step := min(time.Hour, k.idle/60)
	return now.Truncate(step).Add(step)
}

// IdleUntil is when the knowledge base ends unless it is used before; the zero time: never.
func (k *KB) IdleUntil(used time.Time) time.Time {
	if k.phase != PhaseActive || k.idle == 0 {
		return time.Time{}
	}
	return k.LastUse(used).Add(k.idle)
}

// EndIdle decides the end of a knowledge base that nobody used for its time.
func (k *KB) EndIdle(used, now time.Time) []Event {
	if end := k.IdleUntil(used); end.IsZero() || end.After(now) || k.importing != "" {
		return nil
	}
	return []Event{&DeleteRequested{Expired: true}}
}

// setIdle takes a time without use, which counts from when it is set.
func (k *KB) setIdle(d time.Duration, at time.Time) {
	if d != k.idle {
		k.idle, k.idleFrom = d, at
	}
}
