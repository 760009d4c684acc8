package kbgrain

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
)

// switcher prepares the events that change every document of a large knowledge base, see [kb.KB.PrepareSwitch].
type switcher struct {
	part
	host recorder

	waiting  []func(error)      // decisions to repeat after the preparation in progress
	prepared *kb.PreparedSwitch // only while they are repeated
}

func (s *switcher) isPreparing() bool { return len(s.waiting) > 0 }

// mustWait reports whether events have to be prepared. If so, it calls decideAgain afterwards.
func (s *switcher) mustWait(events []kb.Event, decideAgain func(error)) bool {
	prepare := s.kb.PrepareSwitch(events, s.prepared)
	if prepare == nil {
		return false
	}
	if s.waiting = append(s.waiting, decideAgain); len(s.waiting) > 1 {
		return true
	}
	var prepared *kb.PreparedSwitch
	s.tasks.run(func(ctx context.Context) error {
		prepared = prepare(ctx)
		return nil
	}, func(error) {
		s.prepared = prepared
		grain.NotifyAll(&s.waiting, nil)
		s.prepared = nil
	})
	return true
}

// record commits events that the knowledge base decides by itself, and reports whether it did. If they have to be
// prepared, it calls decideAgain afterwards.
func (s *switcher) record(events []kb.Event, decideAgain func()) bool {
	if s.isPreparing() || s.mustWait(events, func(err error) {
		if err == nil && s.isOpen() {
			decideAgain()
		}
	}) {
		return false
	}
	s.host.record(events, nil)
	return true
}
