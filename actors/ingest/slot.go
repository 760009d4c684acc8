package ingest

import (
	"context"

	"granary.dev/granary/actors/sched"
)

// slot is a processing slot that its holder can give up while it waits for something else.
type slot struct {
	acquire func() (release func(), err error)
	free    func() // nil while the slot is not held
}

// holdSlot waits for a processing slot.
func (j *Job) holdSlot(ctx context.Context, w sched.Work) (s *slot, err error) {
	s = &slot{acquire: func() (func(), error) { return j.acquireSlot(ctx, j.Pipeline.Slots, w) }}
	s.free, err = s.acquire()
	return s, err
}

func (s *slot) release() {
	if s.free != nil {
		s.free()
		s.free = nil
	}
}

// yield frees the slot while wait runs.
func (s *slot) yield(wait func() error) (err error) {
	s.release()
	if err = wait(); err == nil {
		s.free, err = s.acquire()
	}
	return err
}
