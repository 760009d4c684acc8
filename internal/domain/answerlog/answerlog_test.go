package answerlog

import (
	"context"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/answertext"
)

// mapEntries expires nothing by itself.
type mapEntries struct {
	answertext.Entries
	values map[string][]byte
}

func (e mapEntries) PutEntry(_ context.Context, _, key string, value []byte, _ time.Duration) error {
	e.values[key] = value
	return nil
}

func (e mapEntries) GetEntry(_ context.Context, _, key string) ([]byte, error) {
	return e.values[key], nil
}

func (e mapEntries) ListEntries(_ context.Context, _, prefix string) (keys []string, _ error) {
	for key := range e.values {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func (e mapEntries) ShortenEntries(_ context.Context, _ string, ttls map[string]time.Duration) error {
	for key, ttl := range ttls {
		if ttl <= 0 {
			delete(e.values, key)
		}
	}
	return nil
}

func TestL10_TheLogIsBoundedInSizeAndAge(t *testing.T) {
	const day = 24 * time.Hour
	entries := mapEntries{values: make(map[string][]byte)}
	log := Store{Entries: entries}
	record := Record{
		Sources:    map[string]int64{"knowledgeBases/k/documents/d": 1},
		ErasedWith: []string{answertext.AnyDocument("knowledgeBases/k")},
	}

	for age := range time.Duration(MaxEntries + 10) {
		key := NewKey("k", Logged, "00", "endUsers/ada", time.Now().Add(-age*time.Hour))
		if err := log.Put(t.Context(), key, record, 365*day); err != nil {
			t.Fatal(err)
		}
	}

	// Each has its text and three citations.
	if err := log.Trim(t.Context(), "k", Logged); err != nil || len(entries.values) != 4*MaxEntries {
		t.Errorf("trimming leaves %d values: %v", len(entries.values), err)
	}

	err := log.Restrict(t.Context(), Policy{Named: true, Days: 1})
	if keys, _ := log.List(t.Context(), "k", Logged); err != nil || len(keys) != 24 {
		t.Errorf("a retention of one day leaves %d entries: %v", len(keys), err)
	}
}
