package sched

import (
	"context"
	"time"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/waits"
)

// Slots bound the tasks in progress on a node, and so their memory, or the calls to a service. Tenants share them by the
// time for which they hold them, and so do a tenant's knowledge bases.
type Slots struct {
	*fair.Queue
	perTenant int
	cores     *Queues // nil if the tasks only wait for a service
}

// NewSlots returns slots of which one tenant can hold perTenant. One more is for a tenant that holds none.
func NewSlots(name waits.Resource, perTenant int) *Slots {
	cfg := fair.Config{Name: name, Slots: perTenant, Reserved: 1, Urgent: perTenant}
	return &Slots{Queue: fair.New(cfg), perTenant: perTenant}
}

// ComputeOn makes the holders of slots take their cores from a node's gate. It must precede their use.
func (s *Slots) ComputeOn(cores *Queues) { s.cores = cores }

// PerTenant returns how many tasks of one tenant can run at a time.
func (s *Slots) PerTenant() int { return s.perTenant }

// Priority orders the tasks of a tenant. The first two count as requests.
type Priority int

// The priorities, from the highest.
const (
	PrioritySmallUpload Priority = iota
	PriorityPreview
	PriorityKeywords  // parsing and keyword indexing
	PriorityEmbedding // keyword search finds the document already
	PriorityReindex   // no user is waiting
)

// allowance returns the CPU time for which a task counts as a request.
func (p Priority) allowance() time.Duration {
	switch p {
	case PrioritySmallUpload:
		return 500 * time.Millisecond // a small file that needs more, such as a scan, is no small job
	case PriorityPreview:
		return 30 * time.Second // about as long as a user watches
	default:
		return 0
	}
}

// Work describes a task.
type Work struct {
	Tenant, KB string
	Priority   Priority
	Limit      int // of the tenant's concurrent tasks
	// OnWait, if not nil, is called before each wait for the slot, and its result afterwards.
	OnWait func() (done func())
}

// Slot is the slot of one task, which gives it up while it waits for something else. It belongs to one goroutine.
type Slot struct {
	slots *Slots
	work  Work
	ctx   context.Context
	task  *fair.Task // nil for a call to a service
	turn  *fair.Turn // nil while the slot is not held

	waited time.Duration // for cores, before the slot was last taken
}

// New returns a slot that is not held yet.
func (s *Slots) New(ctx context.Context, w Work) *Slot {
	slot := &Slot{slots: s, work: w, ctx: ctx}
	if s.cores == nil {
		return slot
	}

	slot.task = s.cores.Begin(ctx, w.Tenant, w.Priority.allowance())
	slot.ctx = slot.task
	return slot
}

// Context returns the context under which the task must run, for [fair.Checkpoint].
func (s *Slot) Context() context.Context { return s.ctx }

// Take waits for the slot, unless it is held, and then for a core. After an error, nothing is held.
func (s *Slot) Take() (err error) {
	if s.work.OnWait != nil {
		defer s.work.OnWait()()
	}

	if s.turn == nil {
		err = s.acquire()
	}
	if err == nil && s.task != nil {
		err = fair.Checkpoint(s.task)
	}
	if err != nil {
		s.Release()
	}
	return err
}

func (s *Slot) acquire() (err error) {
	w := &s.work
	if w.Priority <= PriorityPreview && s.task.IsBackground() {
		w.Priority = PriorityKeywords
	}

	s.waited = s.task.Waited()
	if s.turn, err = s.slots.Enter(s.ctx, w.Tenant); err != nil {
		return err
	}
	s.turn.SetOrder(fair.Order{
		Rank:     int(w.Priority),
		Group:    w.KB,
		Limit:    max(1, w.Limit),
		IsUrgent: w.Priority <= PriorityPreview && s.task != nil,
	})
	return s.turn.Acquire(s.ctx)
}

// Release frees the slot and the core, if they are held.
func (s *Slot) Release() {
	var held time.Duration
	if s.turn != nil {
		held, s.turn = s.turn.End(), nil
	}

	if s.task != nil {
		s.task.End()
		s.slots.cores.Usage.Add(s.work.Tenant, s.work.KB, max(0, held-(s.task.Waited()-s.waited)))
	}
}

// Requeue lets those go first whose turn it is.
func (s *Slot) Requeue() error {
	s.Release()
	return s.Take()
}

// Yield frees the slot of a parse while wait runs. The rest of it has no low priority, because others may be waiting
// for its parser.
func (s *Slot) Yield(wait func() error) error {
	s.Release()
	if err := wait(); err != nil {
		return err
	}

	s.work.Priority = min(s.work.Priority, PriorityKeywords)
	return s.Take()
}
