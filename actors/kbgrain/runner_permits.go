package kbgrain

import (
	"errors"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

// backlogRuns is how many runs of a tenant keep a node's CPUs busy while some of them wait for the store.
const backlogRuns = 12

// permitLostMsg reports that a run's permit has expired because the tenant was unreachable for too long.
type permitLostMsg struct {
	document string
	child    *child
}

// acquirePermit returns a permit for a run that begins with the given stage, or nil. lost must stop the run.
func (r *runner) acquirePermit(n kb.PendingStage, lost func()) *sched.Permit {
	return r.cfg.Permits.TryAcquire(r.permitKey(), sched.Requester{KB: r.ID().ID}, n, r.settings.maxRuns(), lost)
}

// setDemand tells the pool how many documents wait for a permit. Permits that are no longer wanted go to others.
func (r *runner) setDemand(demand sched.Demand) {
	waiting, limit := demand.Sum() > 0, 0
	if !waiting && !r.wantsPermit {
		return
	}
	if waiting {
		limit = r.settings.maxRuns()
	}
	r.wantsPermit = waiting
	r.cfg.Permits.SetDemand(r.permitKey(), sched.Requester{KB: r.ID().ID}, limit, demand, func() { r.Tell(&wakeMsg{}) })
}

// isWaitingForPermit reports whether a document is held up by the tenant's concurrency limit.
func (r *runner) isWaitingForPermit(d *kb.Document) bool {
	return r.wantsPermit && r.queue.Has(d.ID) && !d.RetryAt.After(r.cfg.Now()) && r.cfg.Permits.HasLease(r.permitKey())
}

// pauseWithoutPermit pauses a run that has lost its permit. It continues when it gets a new one.
func (r *runner) pauseWithoutPermit(ctx actor.Context, m *permitLostMsg) {
	if r.children[m.document] != m.child || !r.CanDecide() {
		return
	}
	r.stop(ctx, m.document)
	if d := r.kb.Document(m.document); d != nil && d.Running {
		r.host.record([]kb.Event{&kb.DocumentPaused{ID: d.ID, Version: d.Version}}, nil)
	}
}

// isBacklogged reports whether so many runs are active that their writes may be delayed for batching.
func (r *runner) isBacklogged() bool {
	return len(r.children) > 0 && r.cfg.Permits.Running(r.permitKey()) >= backlogRuns
}

// isSmallUpload reports whether a document's processing counts as a request: it is small, and no part of a backlog.
func (r *runner) isSmallUpload(d *kb.Document) bool {
	const maxBytes = 256 << 10

	return d.Source.Size <= maxBytes && r.countUrgent() < longQueue &&
		r.cfg.Permits.Running(r.permitKey()) < backlogRuns
}

// outagePoll is the interval between checks whether a service has recovered. A check is free, because the
// service's client probes once for the whole node.
const outagePoll = 2 * time.Second

// outages is the availability of the services that documents depend on.
type outages struct {
	embedder service.Outage
	vectors  service.Outage // of the external vector store, if one is used
}

func (b *base) outages() (out outages) {
	d := b.cfg.Models.Of(b.kb).Ingest()
	if d.Outage != nil {
		out.embedder = d.Outage()
	}
	if b.cfg.Vectors != nil && b.kb.Generations.Serving().Vectors != "" {
		out.vectors = service.Outage(b.cfg.Vectors.Outage())
	}
	return out
}

// blocking returns the outage that a document waits for. While only the vector store is unavailable, documents
// are embedded first and wait afterwards.
func (o outages) blocking(d *kb.Document) service.Outage {
	if needsOnlyVectorWrite(d) {
		return o.vectors
	}
	if needsOnlyVectors(d) {
		return o.embedder
	}
	return service.Outage{}
}

// hasRecoveredFor reports whether the service that failed a document has recovered since. The document can then
// skip the rest of its backoff.
func (o outages) hasRecoveredFor(d *kb.Document) bool {
	outage := o.vectors
	if !needsOnlyVectorWrite(d) {
		if outage = o.embedder; d.Error == nil || d.Error.Stage != "embed" {
			return false
		}
	}
	return outage.Err == nil && outage.RecoveredAt.After(d.Updated)
}

// needsOnlyVectors reports whether a document is chunked and only has to be embedded.
func needsOnlyVectors(d *kb.Document) bool { return d.Chunked > 0 && !d.Refetch }

// needsOnlyVectorWrite reports whether a document is embedded, but could not be written to the vector store.
func needsOnlyVectorWrite(d *kb.Document) bool {
	return needsOnlyVectors(d) && d.Error != nil && strings.HasPrefix(d.Error.Reason, storeapi.VectorStoreReasons)
}

// outageOf returns the reason and the time of the next probe if a document waits for an unavailable service.
func (b *base) outageOf(d *kb.Document) (reason string, until time.Time) {
	o := b.outages().blocking(d)
	if o.Err == nil || d.State != kb.StateQueued {
		return "", time.Time{}
	}
	if v, ok := errors.AsType[*storeapi.VectorStoreError](o.Err); ok {
		return v.Reason, o.RetryAt
	}
	return pipeline.ReasonOf(o.Err), o.RetryAt
}
