package clusterops

import (
	"context"
	"errors"
	"sync"
	"time"

	"granary.dev/granary/cluster/scaling"
	"granary.dev/granary/internal/domain/storeapi"
)

// loadHistory is the history of the cluster's load, which all nodes read and one writes. It is kept in the TTL
// store, one entry for each day. Losing an entry only weakens a forecast.
type loadHistory struct {
	entries historyStore

	mu      sync.Mutex
	history scaling.History
	read    map[int]time.Time // when each day was last read
	models  map[scaling.Group]*scaling.Model
	learned time.Time
}

// historyStore is the part of a [storeapi.TTLStore] that the history uses.
type historyStore interface {
	PutEntry(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error
	GetEntry(ctx context.Context, tenant, key string) ([]byte, error)
}

const (
	// clusterTenant owns the history's entries. It is not a valid tenant name.
	clusterTenant = ":cluster"
	// historyMaxAge is how long the last two days are cached.
	historyMaxAge = time.Minute
)

func newLoadHistory(entries historyStore) *loadHistory {
	return &loadHistory{entries: entries, history: make(scaling.History), read: make(map[int]time.Time)}
}

func loadKey(day int) string {
	return "load/" + time.Unix(int64(day)*24*3600, 0).UTC().Format(time.DateOnly)
}

// refresh reads a day unless it is cached. Only the last two days can still change.
func (l *loadHistory) refresh(ctx context.Context, day int, now time.Time) error {
	was, known := l.read[day]
	if known && (day < scaling.DayOf(now)-1 || now.Sub(was) < historyMaxAge) {
		return nil
	}
	raw, err := l.entries.GetEntry(ctx, clusterTenant, loadKey(day))
	switch {
	case errors.Is(err, storeapi.ErrNotFound):
		delete(l.history, day)
	case err != nil:
		return err
	default:
		d, err := scaling.DecodeDay(raw)
		if err != nil {
			d = nil // written by another version: treat it as missing
		}
		l.history[day] = d
	}
	l.read[day] = now
	return nil
}

// withHistory calls f with the history, and the forecast models that were fitted to it.
func (l *loadHistory) withHistory(
	ctx context.Context,
	now time.Time,
	f func(scaling.History, map[scaling.Group]*scaling.Model),
) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, day := range scaling.DaysNeeded(now) {
		if err := l.refresh(ctx, day, now); err != nil {
			return err
		}
	}
	if l.models == nil || now.Sub(l.learned) >= scaling.LearnEvery {
		l.models, l.learned = make(map[scaling.Group]*scaling.Model), now
		for _, g := range scaling.Groups() {
			l.models[g] = scaling.Learn(l.history, g, now)
		}
	}
	f(l.history, l.models)
	return nil
}

// put stores one sample for each group.
func (l *loadHistory) put(ctx context.Context, at time.Time, samples map[scaling.Group]scaling.Sample) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	day := scaling.DayOf(at)
	delete(l.read, day) // another node may have written meanwhile
	if err := l.refresh(ctx, day, at); err != nil {
		return err
	}
	for g, s := range samples {
		l.history.Put(at, g, s)
	}
	if l.history[day] == nil {
		return nil
	}
	return l.entries.PutEntry(ctx, clusterTenant, loadKey(day), l.history[day].Encode(), scaling.DaysKept*24*time.Hour)
}
