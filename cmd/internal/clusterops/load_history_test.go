package clusterops

import (
	"context"
	"errors"
	"maps"
	"testing"
	"time"

	"granary.dev/granary/cluster/scaling"
	"granary.dev/granary/internal/domain/storeapi"
)

// memoryStore keeps values in memory.
type memoryStore struct {
	values  map[string][]byte
	reads   int
	failure error
}

func (s *memoryStore) PutEntry(_ context.Context, _, key string, value []byte, _ time.Duration) error {
	s.values[key] = value
	return s.failure
}

func (s *memoryStore) GetEntry(_ context.Context, _, key string) ([]byte, error) {
	s.reads++
	v, ok := s.values[key]
	if !ok {
		return nil, errors.Join(s.failure, storeapi.ErrNotFound)
	}
	return v, s.failure
}

// G2: what one node has written, others read, and the next one goes on with it.
func TestHistoryOfTheLoadIsTheClusters_G2(t *testing.T) {
	now := time.Date(2027, 6, 16, 0, 4, 0, 0, time.UTC)
	s := &memoryStore{values: make(map[string][]byte)}
	first, second := newLoadHistory(s), newLoadHistory(s)
	at := func(m int) time.Time { return now.Add(time.Duration(m) * time.Minute) }
	for i, l := range []*loadHistory{first, second, first} {
		if err := l.put(
			t.Context(),
			at(5*i-5),
			map[scaling.Group]scaling.Sample{scaling.API: {Instances: i + 1}},
		); err != nil {
			t.Fatal(err)
		}
	}
	var seen []scaling.Sample
	withHistory := func(l *loadHistory, at time.Time) error {
		return l.withHistory(t.Context(), at, func(h scaling.History, m map[scaling.Group]*scaling.Model) {
			seen = h.Recent(at, scaling.API)
			if len(m) != len(scaling.Groups()) {
				t.Errorf("learned of %d groups", len(m))
			}
		})
	}
	if err := withHistory(second, at(12)); err != nil || len(seen) != 3 || seen[2].Instances != 3 {
		t.Errorf("%v, %v; stored: %v", seen, err, maps.Keys(s.values))
	}
	before := s.reads
	if err := withHistory(second, at(14)); err != nil || s.reads-before > 2 {
		t.Errorf("%d days were read again, %v", s.reads-before, err)
	}
	s.values[loadKey(scaling.DayOf(now))] = []byte("of a later version")
	if err := withHistory(newLoadHistory(s), at(12)); err != nil || len(seen) != 1 {
		t.Errorf("with a day that nobody can read: %v, %v", seen, err)
	}
	s.failure = storeapi.ErrUnavailable
	if err := withHistory(newLoadHistory(s), at(12)); !errors.Is(err, storeapi.ErrUnavailable) {
		t.Errorf("without the store: %v", err)
	}
}
