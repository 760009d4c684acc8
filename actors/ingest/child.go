package ingest

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
)

// Task is the work of one child actor of a knowledge base: a [Job], a [Batch], a [Build] or a [BuildBatch].
type Task struct {
	Lead     *Job     // any of its jobs
	Attempts []string // whose data it may write
	// Run does the work. Its context also ends when the child is stopped.
	Run func(context.Context)
	// Done, if not nil, makes the task one that runs only once. It is called on any goroutine: with nil after Run has
	// returned, or by the supervisor with a [*Crash].
	Done func(crash error)
}

// Crash is the reason with which a child fails when its task panics.
type Crash struct {
	Done func(crash error) // of the task; nil if the supervisor should restart it
	text string
}

// Error implements error.
func (c *Crash) Error() string { return c.text }

// Props returns the props of the child actor that runs the task under ctx. It registers the task in [Runs]
// immediately.
func (t Task) Props(ctx context.Context) *actor.Props {
	end := t.register()
	return actor.PropsFromProducer(func() actor.Actor { return &child{task: t, ctx: ctx, end: end} })
}

func (t Task) register() (end func()) { return t.Lead.Pipeline.Runs.Begin(t.Lead.Scope, t.Attempts...) }

// run runs the task, and returns a panic.
func (t Task) run(ctx context.Context) (crash *Crash) {
	defer func() {
		if p := recover(); p != nil {
			crash = &Crash{Done: t.Done, text: fmt.Sprintf("panic: %v\n%s", p, debug.Stack())}
		}
	}()
	defer t.Lead.Profile.BeginRun(len(t.Attempts))()

	t.Run(ctx)
	return nil
}

// Task returns the job as a task that may be restarted.
func (j Job) Task() Task {
	run := func(ctx context.Context) {
		defer j.Permit.Release()

		// A restart begins with a fresh copy, and has to queue for its permit.
		if fresh := j; j.Permit.Acquire(ctx) == nil {
			fresh.runAndReport(ctx)
		}
	}
	return Task{Lead: &j, Attempts: []string{j.Doc.Attempt}, Run: run}
}

// child is the actor of a task. It starts the task's goroutine, and cancels it when the knowledge base stops the
// child. A panic in the task crashes the child, and the knowledge base's supervisor decides what follows.
type child struct {
	task   Task
	ctx    context.Context
	end    func() // unregisters the child from Runs: it will not start the task again
	cancel context.CancelFunc
}

// finished tells a child that its task has run for the only time.
type finished struct{}

// Receive implements actor.Actor.
func (c *child) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		c.start(ctx.ActorSystem(), ctx.Self())
	case finished:
		ctx.Stop(ctx.Self())
	case *Crash:
		panic(m) //nolint:forbidigo // the supervisor decides: this is how a child fails
	case *actor.Stopping, *actor.Restarting:
		if c.cancel != nil {
			c.cancel()
		}
	case *actor.Stopped:
		c.end()
	}
}

func (c *child) start(system *actor.ActorSystem, self *actor.PID) {
	ctx, cancel := context.WithCancel(c.ctx)
	c.cancel = cancel

	tell := func(message any) {
		if _, isAlive := system.ProcessRegistry.GetLocal(self.GetId()); isAlive {
			system.Root.Send(self, message)
		}
	}

	// The goroutine has its own registration, because it may outlive the child.
	ended := c.task.register()
	go func() {
		defer ended()
		grain.GrowStack(0)

		if crash := c.task.run(ctx); crash != nil {
			tell(crash)
		} else if c.task.Done != nil {
			tell(finished{})
			c.task.Done(nil)
		}
	}()
}
