package reload

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
)

// Set holds the credentials with which a node calls other services. Each use checks their files, because a service may
// reject the previous credential at once. The zero value is an empty set.
type Set struct {
	logger atomic.Pointer[slog.Logger]

	mu      sync.Mutex
	members []interface{ Refused() bool }
	secrets []Secret
}

// SetLogger says where reloads are logged. A configuration is read before its logger exists.
func (s *Set) SetLogger(logger *slog.Logger) { s.logger.Store(logger) }

func (s *Set) log() *slog.Logger { return cmp.Or(s.logger.Load(), slog.New(slog.DiscardHandler)) }

// Add is [ReadFiles] for a member of a set.
func Add[T any](s *Set, read func() (T, error), names ...string) (*Files[T], error) {
	f := &Files[T]{names: names, read: read, logger: s.log}
	if err := f.load(); err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.members = append(s.members, f)
	return f, nil
}

// Refused reports whether the files of any member have changed and are invalid.
func (s *Set) Refused() bool {
	s.mu.Lock()
	members := slices.Clone(s.members)
	s.mu.Unlock()

	// Ask every member, so that each logs its own problem.
	refused := false
	for _, m := range members {
		refused = m.Refused() || refused
	}
	return refused
}

// Values returns the current value of each [Secret], for redaction. A nil set has none.
func (s *Set) Values() (values []string) {
	if s == nil {
		return nil
	}

	s.mu.Lock()
	secrets := slices.Clone(s.secrets)
	s.mu.Unlock()

	for _, secret := range secrets {
		values = append(values, secret.Current())
	}
	return values
}
