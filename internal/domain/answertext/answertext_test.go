package answertext

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// racingEntries calls beforeText just before it writes the text of an answer.
type racingEntries struct {
	values     map[string][]byte
	beforeText func()
}

func (e *racingEntries) PutEntry(_ context.Context, _, key string, value []byte, _ time.Duration) error {
	if strings.HasPrefix(key, textPrefix) {
		e.beforeText()
	}
	e.values[key] = value
	return nil
}

func (e *racingEntries) GetEntry(_ context.Context, _, key string) ([]byte, error) {
	if value, ok := e.values[key]; ok {
		return value, nil
	}
	return nil, storeapi.ErrNotFound
}

func (e *racingEntries) ListEntriesByPrefixes(_ context.Context, _ string, prefixes []string) (keys []string, _ error) {
	for key := range e.values {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func (e *racingEntries) DeleteEntry(_ context.Context, _, key string) error {
	delete(e.values, key)
	return nil
}

func TestAnErasureDuringAWriteLeavesTheAnswerErasable_L8(t *testing.T) {
	all := AnyDocument("knowledgeBases/k")
	entries := &racingEntries{values: make(map[string][]byte)}
	s := Store{Entries: entries}
	erase := func() {
		if err := s.EraseCiting(t.Context(), all); err != nil {
			t.Fatal(err)
		}
	}

	entries.beforeText = erase
	if err := s.Put(t.Context(), "a", "Ten are open.", []string{all + "2026-01-01T00:00:00Z"}, time.Hour); err != nil {
		t.Fatal(err)
	}

	erase()
	if len(entries.values) > 0 {
		t.Errorf("left after the erasure: %q", entries.values)
	}
}
