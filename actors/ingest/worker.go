package ingest

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
)

// worker is the child actor of one run. It starts the run's goroutine, and cancels it when the knowledge
// base stops the child. A panic in the run crashes the child, which the knowledge base restarts with
// backoff.
type worker struct {
	job    Job
	end    func() // unregisters the child from Runs: it will start no further run
	cancel context.CancelFunc
}

// crashed tells a worker that its run panicked.
type crashed struct{ err error }

// Receive implements actor.Actor.
func (w *worker) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		runCtx, cancel := context.WithCancel(context.Background())
		w.cancel = cancel
		self, root := ctx.Self(), ctx.ActorSystem().Root
		ended := w.job.Pipeline.Runs.Begin(w.job.Scope, w.job.Doc.Attempt)
		go func() {
			defer ended()
			grain.GrowStack(0)
			defer w.job.Permit.Release()
			if w.job.Permit.Acquire(runCtx) != nil {
				return
			}
			w.job.runAndReport(runCtx, func(err error) { root.Send(self, &crashed{err}) })
		}()
	case *actor.Stopped:
		w.end()
	case *crashed:
		panic(m.err) //nolint:forbidigo // the supervisor decides: this is how a child fails
	case *actor.Stopping, *actor.Restarting:
		if w.cancel != nil {
			w.cancel()
		}
	}
}

// Props returns the props of the child actor that runs the job. It registers the run in [Runs]
// immediately.
func (j Job) Props() *actor.Props {
	end := j.Pipeline.Runs.Begin(j.Scope, j.Doc.Attempt)
	return actor.PropsFromProducer(func() actor.Actor { return &worker{job: j, end: end} })
}
